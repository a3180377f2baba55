import CQL
import DataModel
import Driver
import Primitives
import TestSupport
import Testing

@testable import Bench
@testable import LoadGeneration

@Suite struct RowLayoutProbeTests {
    /// A profile's table in memory. The partition key is k, and clustering columns start with c.
    private struct Table {
        let types: [(name: String, type: CQLType)]
        var specification: String
        var stored: [ProfileRows.Row: ProfileRows.Row] = [:]

        func plan(_ numbers: ClosedRange<UInt64>) throws -> BenchPlan {
            let range: String = "seq=\(numbers.lowerBound)..\(numbers.upperBound)"
            return try StressPlan(["user", "profile=p", "ops(insert=1)", "n=1", "-pop", range]) { _ in
                Array("keyspace: k\ntable: t\ncolumnspec: [\(specification)]\n".utf8)
            }.plan
        }

        func rows(_ plan: BenchPlan, _ layout: RowLayout) -> ProfileRows {
            let columns: [TableColumn] = types.map { name, type in
                let kind: String = name == "k" ? "partition_key" : name.hasPrefix("c") ? "clustering" : "regular"
                return TableColumn(name: name, kind: kind, position: 0, type: type == .counter ? "counter" : "")
            }
            let workload = ProfileWorkload(plan.profiles[0], plan, columns: columns, hasLegacyLayout: layout == .legacy)
            let selected: [Substring] = workload.rowSelection.split { !$0.isLetter }
            return ProfileRows(
                workload,
                columns: types.filter { selected.contains($0.name[...]) }.map {
                    ColumnSpecification(keyspace: "k", table: "t", name: $0.name, type: $0.type)
                })
        }

        mutating func write(_ numbers: ClosedRange<UInt64>, _ layout: RowLayout, oneRowIn step: UInt64 = 1) throws {
            let rows: ProfileRows = rows(try plan(numbers), layout)
            for number in numbers {
                for rowIndex in 0..<rows.workload.shape.rowCount(of: number)
                where scattered(number << 8 + rowIndex) % step == 0 {
                    let row: ProfileRows.Row = rows.row(number, rowIndex: rowIndex)
                    stored[Array(row.prefix(rows.keyColumnCount))] = row
                }
            }
        }

        func verdict(_ numbers: ClosedRange<UInt64>, missing: ProfileRows.Row? = []) async throws
            -> RowLayoutProbe.Verdict
        {
            let plan: BenchPlan = try plan(numbers)
            return try await RowLayoutProbe(current: rows(plan, .current), legacy: rows(plan, .legacy), plan) {
                stored[$0] ?? missing
            }.verdict()
        }
    }

    private static let sequence: String = "{name: c, cluster: fixed(5), population: seq(1..50)}"
    private static let sharedKeys: String = "{name: k, population: uniform(1..10)}, {name: c, cluster: uniform(1..5)}"

    @Test(arguments: seeds(40, long: 300, from: 0)) func aCurrentTableIsNeverTakenForLegacy(seed: UInt64) async throws {
        var random: SplitMix64 = SplitMix64(state: seed)
        func any<Value>(_ values: Value...) -> Value { values[Int(random.next() % UInt64(values.count))] }
        var types: [(name: String, type: CQLType)] = [
            ("k", any(.boolean, .tinyint, .tinyint, .smallint, .text, .bigint))
        ]
        let keys: String = any("fixed(1)", "uniform(1..10)", "exp(1..300)", "uniform(1..1M)", "uniform(1..100B)")
        var specification: String = "{name: k, size: fixed(\(any(1, 1, 8))), population: \(keys)}"
        for name in any(["c"], ["c"], ["c", "cc"]) {
            types.append((name, any(.int, .int, .text, .boolean)))
            let population: String = any("seq(1..4)", "seq(1..10)", "seq(1..50)", "uniform(1..9)", "uniform(1..1B)")
            specification +=
                ", {name: \(name), cluster: \(any("fixed(1)", "fixed(4)", "uniform(1..5)")), population: \(population)}"
        }
        if let type: CQLType = any(nil, .counter, .boolean, .int, .text) { types.append(("v", type)) }
        specification += ", {name: v, population: uniform(1..\(any("3", "100", "1B")))}"
        var table: Table = Table(types: types, specification: specification)
        let first: UInt64 = any(0, 1, 1, 500)
        let last: UInt64 = first + any(0, 5, 60, 400)
        try table.write(first...last, .current, oneRowIn: any(1, 1, 2, 10))

        for numbers in [first...last, (last + 1)...(last + any(1, 4, 100)), 1...1_000] {
            #expect(try await table.verdict(numbers) != .legacy, "\(types) \(specification) \(numbers)")
        }
    }

    @Test func collisionsWithDistantNumbersAreNoEvidence() async throws {
        var table: Table = Table(types: [("k", .boolean), ("c", .int)], specification: Self.sequence)
        try table.write(5_000_000_000...5_000_000_400, .current)
        #expect(try await table.verdict(1...100) == .inconclusive)
    }

    @Test(arguments: [sequence, sharedKeys], [nil, CQLType.counter, .boolean, .text])
    func aLegacyTableIsDetected(specification: String, value: CQLType?) async throws {
        var table: Table = Table(
            types: [("k", .bigint), ("c", .int)] + (value.map { [("v", $0)] } ?? []), specification: specification)
        try table.write(1...60, .legacy)
        #expect(try await table.verdict(1...60) == .legacy)
        if specification == Self.sequence { #expect(try await table.verdict(1...120) == .legacy) }
        table.stored = [:]
        #expect(try await table.verdict(1...60, missing: nil) == .current)
    }

    @Test func rareValuesAreEvidenceDespiteCollidingKeys() async throws {
        var table: Table = Table(types: [("k", .tinyint), ("c", .int), ("v", .text)], specification: Self.sequence)
        try table.write(1...2, .legacy)
        #expect(try await table.verdict(1...2) == .legacy)
    }

    @Test(arguments: [sequence, sharedKeys]) func anAddedColumnDoesNotHideTheLayout(specification: String) async throws
    {
        for layout in [RowLayout.legacy, .current] {
            var table: Table = Table(
                types: [("k", .bigint), ("c", .int), ("v", .text), ("w", .text)], specification: specification)
            try table.write(1...60, layout)
            table.stored = table.stored.mapValues { $0.dropLast() + [[]] }
            #expect(try await table.verdict(1...60) == (layout == .legacy ? .legacy : .current))
        }
    }

    @Test(arguments: [UInt64(1), 20]) func gapsThatFitTheLegacyLayoutAreNoticed(count: UInt64) async throws {
        for layout in [RowLayout.legacy, .current] {
            var table: Table = Table(
                types: [("k", .bigint), ("c", .int)],
                specification: "{name: c, cluster: fixed(200), population: seq(1..200)}")
            try table.write(1...count, layout, oneRowIn: layout == .legacy ? 1 : 2)
            #expect(try await table.verdict(1...count) == (layout == .legacy ? .legacy : .current))
        }
    }

    @Test func aTableWithBothLayoutsGetsTheOneThatFindsMoreRows() async throws {
        var table: Table = Table(types: [("k", .bigint), ("c", .int), ("v", .text)], specification: Self.sequence)
        try table.write(1...20, .legacy)
        try table.write(21...100, .current)
        #expect(try await table.verdict(1...25) == .legacy)
        #expect(try await table.verdict(1...100) == .current)
    }

    @Test(arguments: [RowLayout.legacy, .current]) func onlyThePartitionsOfTheRunCount(layout: RowLayout) async throws {
        var table: Table = Table(types: [("k", .bigint), ("c", .int), ("v", .text)], specification: Self.sequence)
        try table.write(0...19, layout)
        try table.write(20...99, layout == .legacy ? .current : .legacy)
        var plan: BenchPlan = try table.plan(0...19)
        (plan.population, plan.rows) = (nil, 100)
        let probe: RowLayoutProbe = RowLayoutProbe(
            current: table.rows(plan, .current), legacy: table.rows(plan, .legacy), plan
        ) { table.stored[$0] ?? [] }
        #expect(try await probe.verdict() == (layout == .legacy ? .legacy : .current))
    }

    @Test(arguments: [CQLType.text, .counter]) func aWiderPopulationDoesNotMakeATableLegacy(type: CQLType) async throws
    {
        var table: Table = Table(
            types: [("k", .bigint), ("cc", .int), ("c", .int), ("v", type)],
            specification: "{name: c, cluster: fixed(200), population: seq(1..200)}")
        try table.write(1...60, .current)
        table.specification = "{name: c, cluster: fixed(200), population: seq(1..400)}"
        #expect(try await table.verdict(1...60) == .current)
    }
}
