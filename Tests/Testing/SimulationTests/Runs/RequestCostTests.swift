import Foundation
import Simulation
import Testing

/// The tables of docs/concepts/costs.md are budgets. A change may lower a row, and must not raise one.
@Suite struct RequestCostTests {
    @Test(arguments: Array(CostSurvey.Layout.allCases.enumerated()))
    func theManualHasTheCostOfEachRequest(column: Int, layout: CostSurvey.Layout) throws {
        let root = #filePath.split(separator: "/").dropLast(5).joined(separator: "/")
        let page = try String(contentsOfFile: "/\(root)/docs/concepts/costs.md", encoding: .utf8)
        let rows = page.split(separator: "\n").map {
            $0.split(separator: "|").map { $0.split(separator: " ").joined(separator: " ") }
        }
        let costs = try CostSurvey(layout).costs()
        for kind in SampleRequest.allCases {
            let cost = try #require(costs[kind])
            let cells = rows.filter { $0.first?.lowercased() == kind.rawValue.lowercased() }.flatMap { $0.dropFirst() }
            let numbers = cells.compactMap { Int($0.filter { $0 != "," }) }.dropFirst(3 * column)
            let budget = Array(numbers.prefix(3)) + [-1, -1, -1]
            #expect(
                [cost.roundTripCount, cost.syncCount] == Array(budget[0...1]), "\(layout) \(kind.rawValue): \(cost)")
            // The manual rounds up.
            #expect(
                (budget[2] * 8 / 10 - 50...max(0, budget[2])).contains(cost.byteCount),
                "\(layout) \(kind.rawValue): \(cost)")
        }
    }
}
