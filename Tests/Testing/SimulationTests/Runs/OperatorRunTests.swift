import Simulation
import TestSupport
import Testing

extension RunTests {
    /// A short operator run.
    struct OperatorCase: Sendable, CustomTestStringConvertible {
        let layout: OperatorLayout
        let actions: [OperatorAction]
        var seed: UInt64 = 1

        var testDescription: String {
            "--layout \(layout.rawValue) --actions \(actions.map(\.rawValue).joined(separator: ",")) --seed \(seed)"
        }

        func report() throws -> RunReport {
            var options = OperatorOptions()
            options.layout = layout
            options.actions = actions
            return try OperatorRun(seed: seed, options: options).report()
        }
    }

    static let operatorCases: [OperatorCase] = cases(
        [
            OperatorCase(layout: .plain, actions: [.types, .restore, .decommission]),
            OperatorCase(layout: .single, actions: [.replication, .addDatacenter], seed: 2),
            OperatorCase(layout: .plain, actions: [.loseFiles], seed: 3),
        ],
        long: [
            OperatorCase(layout: .uneven, actions: [.remove, .removeDatacenter]),
            OperatorCase(layout: .spread, actions: [.replace, .loseVoters], seed: 2),
            OperatorCase(layout: .plain, actions: [.recreate, .grace, .nonDurable], seed: 3),
            OperatorCase(layout: .pair, actions: [.expiry], seed: 2),
            OperatorCase(layout: .many, actions: [.abort, .unstreamed]),
        ])

    @Test(arguments: operatorCases) func noOperationLosesARowOrBringsOneBack(run: OperatorCase) throws {
        let report: RunReport = try run.report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
        #expect(!report.journal.contains { $0.contains("skipped") }, "\(report.journal)")
    }

    @Test func anOperatorRunFollowsFromItsSeed() throws {
        let run = OperatorCase(layout: .plain, actions: [.types])
        #expect(try run.report().journal == run.report().journal)
    }
}
