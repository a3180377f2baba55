import DataModel
import Environment
import Glibc
import Primitives
import TestSupport
import Testing

@testable import Storage

/// Random commands run beside each other, beside writes, and beside the strategy's compactions.
@Suite struct ConcurrentMaintenanceTests {
    /// Every command must end, and have done all of its job. No SSTable is written by two tasks, and reads stay shallow.
    @Test(arguments: cases([1, 2], long: Array(3...24) as [UInt64])) func commandsDoTheirWholeJob(seed: UInt64) throws {
        try Self.run(seed: seed)
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func aClaimThatIgnoresRewritesIsFound() throws {
        defer { InjectedBug.active = nil }
        InjectedBug.active = .claimIgnoresRewrites
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let depth = try await RequestedCompactionTests.depthAfterWaitingCommand(on: node)
            #expect(depth == 2)
        }
    }
    #endif

    static func run(seed: UInt64) throws {
        let strategy = ["Unified", "SizeTiered", "Leveled"][Int(seed % 3)]
        try TightDiskTests.run(
            seed: seed, shardCount: seed % 4 == 3 ? 2 : 1, diskByteCount: seed % 2 == 0 ? 32 << 20 : nil,
            strategy: strategy
        ) { node in
            let operators = Operators(node)
            node.random = SeededGenerator(seed: seed)
            for key in 0..<operators.keyCount + 20 { try await node.write(key) }
            let tasks = (0..<3).map { _ in
                node.host.background.run("operate", on: node.host.loops[0]) {
                    await #expect(throws: Never.self) { for _ in 0..<3 { try await operators.runCommand() } }
                    operators.finishedCount += 1
                }
            }
            while operators.finishedCount < tasks.count {
                for _ in 0..<4 { try await node.write(Int(node.random.next(upperBound: UInt64(operators.keyCount)))) }
                try await node.engine.flush()
                try await node.host.time.sleep(for: .milliseconds(300))
                let depth = try await node.engine.statistics(of: node.definition.id).readDepth
                #expect(depth < CompactionBackpressure.throttleDepth)
            }
            #expect(node.engine.health.count(of: .refusal) == 0)
        }
    }
}

private final class Operators: @unchecked Sendable {
    let keyCount = 900
    var finishedCount = 0
    private var (isCleaning, releasedCount) = (false, 0)
    private var ranges = RangeMap(RangeAssignment(.owner(mayStartEmpty: true)))
    private let node: TightDiskNode

    init(_ node: TightDiskNode) { self.node = node }

    /// A change of the ownership cancels the commands that run, and they are then repeated.
    func runCommand() async throws {
        let (kind, earlierCount) = (node.random.next(upperBound: UInt64(isCleaning ? 5 : 6)), releasedCount)
        let wasCleaning = isCleaning
        do { try await run(kind) } catch StorageError.cancelled where wasCleaning || releasedCount > earlierCount {
            try await runCommand()
        }
    }

    private func run(_ kind: UInt64) async throws {
        try await node.host.time.sleep(for: .milliseconds(Int(node.random.next(upperBound: UInt64(1_500)))))
        // The latest write may not have been applied yet.
        let (engine, id, timestamp) = (node.engine, node.definition.id, node.timestamp - 1)
        switch kind {
        case 0:
            try await engine.compact(table: id)
            try await checkMerged(.minimum ... .maximum, upTo: timestamp)
        case 1:
            try await engine.collectGarbage(table: id)
            try await checkMerged(.minimum ... .maximum, upTo: timestamp)
        case 2:
            try await engine.compact(table: id, tokens: Token(0) ... .maximum)
            try await checkMerged(Token(0) ... .maximum, upTo: timestamp)
        case 3:
            let before = try await files().map(\.table.path)
            _ = try await engine.rewrite(table: id, onlyOlderFormats: false, as: .upgrade)
            #expect(try await Set(files().map(\.table.path)).isDisjoint(with: before))
        case 4:
            let before = try await files().map(\.table.path)
            #expect(try await engine.scrub(table: id).corrupt.isEmpty)
            #expect(try await Set(files().map(\.table.path)).isDisjoint(with: before))
        default:
            if isCleaning { return }
            (isCleaning, releasedCount) = (true, releasedCount + 1)
            defer { isCleaning = false }
            try await clean(key: keyCount + releasedCount)
        }
    }

    private func files() async throws -> [LiveSSTable] {
        try await node.engine.fromEachShard("list") { [node] in $0.table(node.definition.id)?.sstables ?? [] }.flatMap {
            $0
        }
    }

    /// Gives up the token of a row that is no longer written.
    private func clean(key: Int) async throws {
        let (id, token) = (
            node.definition.id,
            AgingRow(key: UInt64(key), timestamp: 0, deletionSeconds: .max, isTombstone: false).token
        )
        ranges.update(TokenRanges([token...token])) { $0.role = .former(.handover) }
        try await node.engine.assign([id: ranges], epoch: 1)
        try await node.engine.releaseRanges(of: [id])
        node.keys.remove(key)
        try await node.engine.cleanup(tables: [id])
        #expect(try await oldVersions(token...token, upTo: .max).isEmpty)
    }

    /// Checks that no row has two versions from before a command.
    private func checkMerged(_ tokens: ClosedRange<Token>, upTo timestamp: Int64) async throws {
        let versions = try await oldVersions(tokens, upTo: timestamp)
        #expect(versions.count == Set(versions).count)
    }

    private func oldVersions(_ tokens: ClosedRange<Token>, upTo timestamp: Int64) async throws -> [Token] {
        try await node.engine.fromEachShardAsync("check") { [node] shard throws(StorageError) in
            var found: [Token] = []
            for file in shard.table(node.definition.id)?.sstables ?? [] {
                let source = file.table.makeCursor(ReadCommand(partitions: PartitionRange(tokens)), cache: shard.cache)
                let cursor = ReadCursor(sources: [source], isReversed: false)
                while case let step = try cursor.step(), step != .end {
                    if step == .blocked { try await cursor.load() }
                    if step == .row, Self.timestamp(of: cursor.row) <= timestamp { found.append(cursor.token) }
                }
            }
            return found
        }.flatMap { $0 }
    }

    private static func timestamp(of row: UnsafeRawBufferPointer) -> Int64 {
        (try? RowReader(row.bytes).marker?.timestamp) ?? .min
    }
}
