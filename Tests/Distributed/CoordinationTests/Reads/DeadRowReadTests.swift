import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

/// Reads of several replicas that want what is alive, in a partition with long runs of dead rows.
@Suite struct DeadRowReadTests {
    private static let key = Array("queue".utf8)

    private struct Row {
        var number: Int
        /// Nil for a deletion.
        var value: UInt8?
    }

    private static func clustering(_ number: Int) -> [UInt8] { [1, UInt8(number >> 8), UInt8(number & 0xFF)] }

    /// A write to some rows, ascending, and to the static row; a deletion of all rows between two.
    private static func mutation(
        _ rows: [Row], fixed: UInt8? = nil, covering covered: Range<Int>? = nil, at timestamp: Int64
    ) -> [UInt8] {
        var writer = ByteWriter()
        var mutation = MutationWriter(
            table: ReplicaWorld.table, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
        if let fixed {
            let start = mutation.beginStaticRow(&writer)
            var body = RowWriter(marker: nil, baseTimestamp: timestamp, deletion: .none, to: &writer)
            body.live(column: ReplicaWorld.column, timestamp: timestamp, value: [fixed].span.bytes, to: &writer)
            body.finish(&writer)
            mutation.endBody(start, &writer)
        }
        mutation.beginRows(&writer)
        for row in rows {
            let start = mutation.beginRow(clustering: clustering(row.number).span.bytes, to: &writer)
            let deletion: Deletion =
                row.value == nil ? Deletion(timestamp: timestamp, localSeconds: 1_000) : .none
            var body = RowWriter(marker: nil, baseTimestamp: timestamp, deletion: deletion, to: &writer)
            if let value = row.value {
                body.live(column: ReplicaWorld.column, timestamp: timestamp, value: [value].span.bytes, to: &writer)
            }
            body.finish(&writer)
            mutation.endBody(start, &writer)
        }
        mutation.beginRanges(&writer)
        if let covered {
            mutation.range(
                start: clustering(covered.lowerBound).span.bytes, end: clustering(covered.upperBound).span.bytes,
                Deletion(timestamp: timestamp, localSeconds: 1_000), to: &writer)
        }
        mutation.finish(&writer)
        return writer.array()
    }

    /// Reads what is alive at ALL, page after page.
    private static func read(
        _ test: ReplicaWorld, leavesOutDead: Bool, repairs: Bool, isReversed: Bool = false, rowLimit: Int = 100,
        trace: RequestTrace? = nil
    ) async throws -> [String] {
        let node = try #require(test.nodes[0])
        var command = ReadCommand(
            partitions: .one(token: Token(ofKey: key.span.bytes), key: key), isReversed: isReversed)
        var lines: [String] = []
        while true {
            var request = PageRequest(
                table: ReplicaWorld.table, command: command, nowSeconds: node.host.time.wallSeconds, graceStart: 0,
                rowLimit: rowLimit)
            request.omitsDeadRows = leavesOutDead
            let page: MergedPage = try await node.page(request, "queue", .all, repairs: repairs, trace: trace)
            lines += try live(page.cursor(isReversed: isReversed))
            guard let mark = page.covered, mark.clustering != nil else { return lines }
            command = command.after(mark)
            if command.slices.isEmpty { return lines }
        }
    }

    private static func live(_ cursor: ReadCursor) throws -> [String] {
        var lines: [String] = []
        while true {
            switch try cursor.step() {
            case .end, .blocked: return lines
            case .partition: continue
            case .row:
                let row = [UInt8](cursor.row)
                var reader = try RowReader(row.span.bytes)
                while let cell = try reader.next() {
                    lines.append("\([UInt8](cursor.clustering)) \(row[cell.valueOffset]) \(cell.timestamp)")
                }
            }
        }
    }

    /// What each replica has, tombstones and all.
    private static func digests(_ test: ReplicaWorld) async throws -> Set<PageDigest> {
        var digests: Set<PageDigest> = []
        for case let node? in test.nodes {
            let request = PageRequest(
                table: ReplicaWorld.table,
                command: ReadCommand(partitions: .one(token: Token(ofKey: key.span.bytes), key: key)),
                nowSeconds: node.host.time.wallSeconds, graceStart: 0, rowLimit: .max, byteLimit: .max, isDigest: true)
            digests.insert(try await node.replica.page(request).digest)
        }
        return digests
    }

    @Test(arguments: 1...UInt64(6))
    func aReadFindsWhatReplicasHaveTogetherAndMakesThemEqual(seed: UInt64) throws {
        let test = ReplicaWorld(seed: seed)
        try test.run { test in
            var random = SeededGenerator(seed: seed)
            for timestamp in 1...Int64(24) {
                let start = Int.random(in: 0..<3_000, using: &random)
                let isRun = Int.random(in: 0..<3, using: &random) > 0
                let end: Int = min(3_000, start + (isRun ? 1_500 : 3))
                let value: UInt8? = isRun ? nil : UInt8(timestamp)
                let isRange: Bool = isRun && Int.random(in: 0..<4, using: &random) == 0
                let bytes: [UInt8] = DeadRowReadTests.mutation(
                    isRange ? [] : (start..<end).map { Row(number: $0, value: value) },
                    fixed: timestamp % 13 == 0 ? UInt8(timestamp) : nil, covering: isRange ? start..<end : nil,
                    at: timestamp)
                let misses: Int? = Bool.random(using: &random) ? Int.random(in: 0..<3, using: &random) : nil
                for index in 0..<3 where index != misses { try await test.nodes[index]?.replica.apply(bytes) }
            }
            let isReversed = Bool.random(using: &random)
            let rowLimit = Int.random(in: 1..<40, using: &random)
            let expected = try await DeadRowReadTests.read(
                test, leavesOutDead: false, repairs: false, isReversed: isReversed, rowLimit: 10_000)
            for repairs in [false, true, true] {
                let found = try await DeadRowReadTests.read(
                    test, leavesOutDead: true, repairs: repairs, isReversed: isReversed, rowLimit: rowLimit)
                #expect(found == expected, "seed \(seed)")
            }
            #expect(try await DeadRowReadTests.digests(test).count == 1, "seed \(seed)")
        }
    }

    @Test func theFirstReadAfterAStartLeavesItToTheSearchToGoThroughAllThatIsDead() throws {
        let test = ReplicaWorld(seed: 4)
        try test.run { test in
            for start in stride(from: 0, to: 20_000, by: 1_000) {
                let rows: [Row] = (start..<(start + 1_000)).map { Row(number: $0, value: nil) }
                try await test.nodes[0]?.replica.apply(DeadRowReadTests.mutation(rows, at: 5))
            }
            try await test.nodes[0]?.replica.apply(
                DeadRowReadTests.mutation([Row(number: 20_000, value: 1)], at: 6))
            test.kill(0)
            try await test.restart(0)
            let node = try #require(test.nodes[0])
            var request = PageRequest(
                table: ReplicaWorld.table,
                command: ReadCommand(
                    partitions: .one(
                        token: Token(ofKey: DeadRowReadTests.key.span.bytes), key: DeadRowReadTests.key)),
                nowSeconds: node.host.time.wallSeconds, graceStart: 0, rowLimit: 1, tombstoneLimit: 2_000)
            request.omitsDeadRows = true
            var page: ReadPage = try await node.replica.page(request)
            #expect(page.liveRowCount == 1)
            request.tombstoneLimit = 2
            page = try await node.replica.page(request)
            #expect(page.liveRowCount == 1)
        }
    }

    /// One deletion of many thousand was missed, of a row that the replica never had: nothing alive differs.
    @Test(arguments: [false, true]) func whatOneReplicaMissesIsFoundWithoutReadingAllThatIsDead(isKnown: Bool) throws {
        let test = ReplicaWorld(seed: 3)
        try test.run { test in
            for start in stride(from: 0, to: 20_000, by: 1_000) {
                let rows: [Row] = (start..<(start + 1_000)).map { Row(number: $0, value: nil) }
                for index in 0..<3 {
                    let own: [Row] = index == 1 ? rows.filter { $0.number != 7_777 } : rows
                    try await test.nodes[index]?.replica.apply(DeadRowReadTests.mutation(own, at: 5))
                }
            }
            let last: [UInt8] = DeadRowReadTests.mutation([Row(number: 20_000, value: 1)], at: 6)
            for index in 0..<3 { try await test.nodes[index]?.replica.apply(last) }
            if isKnown {
                // Replicas look around in the background for what is dead.
                _ = try await DeadRowReadTests.read(test, leavesOutDead: true, repairs: false)
                await test.pause(.seconds(1))
            }
            let node = try #require(test.nodes[0])
            let trace = RequestTrace(id: UUID(high: 1, low: 2), source: test.members[0].internode, host: node.host)
            #expect(try await DeadRowReadTests.digests(test).count == 2)
            let found = try await DeadRowReadTests.read(test, leavesOutDead: true, repairs: true, trace: trace)
            #expect(found.count == 1)
            #expect(try await DeadRowReadTests.digests(test).count == 1)
            let agreement = try #require(
                trace.takeEvents().map(\.activity).first { $0.hasPrefix("The replicas agree on ") })
            let counts: [Int] = agreement.split(separator: " ").compactMap { Int($0) }
            #expect(counts.count == 2)
            #expect(counts[0] == counts[1] - 1, "\(agreement)")
            #expect(counts[1] > 10, "\(agreement)")
        }
    }
}
