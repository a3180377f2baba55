import DataModel
import Environment
import Testing

@testable import Storage

/// Operators' commands must not hold up the compactions that writes depend on.
@Suite struct RequestedCompactionTests {
    /// Otherwise the waiting command would keep the table's small compactions from starting, and writes would be throttled.
    @Test func aLongCompactionOnAHalfFullDiskYieldsToAWaitingCommand() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            for key in 0..<1_800 { try await node.write(key) }
            try await node.engine.compact(table: node.definition.id)
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            #expect(await table.shard.isDiskShort())
            let compaction = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
            }
            while table.compaction.active.isEmpty { try await node.host.time.sleep(for: .milliseconds(10)) }
            let earlierByteCount = table.counters.compactedByteCount
            await table.compactionLock.lockExclusive()
            #expect(table.counters.compactedByteCount - earlierByteCount < table.sstableByteCount / 4)
            table.compactionLock.unlockExclusive()
            await compaction.wait()
        }
    }

    @Test func aSecondCommandDoesNotBlockAutomaticCompactions() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            for key in 0..<600 { try await node.write(key) }
            try await node.engine.compact(table: node.definition.id)
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            let commands = (0..<2).map { _ in
                node.host.background.run("compact", on: table.shard.loop) {
                    await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
                }
            }
            try await node.host.time.sleep(for: .milliseconds(300))
            #expect(table.compaction.active.count == 1 && table.compactionLock.isOpen)
            for command in commands { await command.wait() }
        }
    }

    @Test func flushesAreCompactedWhileACommandWaitsForALongHolderOfTheLock() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            #expect(table.compactionLock.tryLockShared())
            let command = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
            }
            for key in 0..<240 {
                try await node.write(key)
                guard key % 4 == 3 else { continue }
                try await node.engine.flush()
                try await node.host.time.sleep(for: .seconds(1))
                #expect(table.compactionLock.isAwaited && table.readDepth <= CompactionBackpressure.throttleDepth)
            }
            table.compactionLock.unlockShared()
            await command.wait()
        }
    }

    @Test func anOvertakerYieldsOnceItAloneKeepsTheWaiterOut() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let lock = CompactionLock {}
            #expect(lock.tryLockShared() && !lock.tryOvertake())
            let waiter = node.host.background.run("wait", on: node.host.loops[0]) { await lock.lockExclusive() }
            try await node.host.time.sleep(for: .seconds(1))
            #expect(lock.tryOvertake() && lock.asksToYield(overtaking: false) && !lock.asksToYield(overtaking: true))
            lock.unlockShared()
            #expect(lock.asksToYield(overtaking: true) && !lock.tryOvertake())
            lock.unlockShared(overtaking: true)
            await waiter.wait()
        }
    }

    @Test func aRequestedCompactionOfADeepTableDoesNotThrottleWrites() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
            for key in 0..<300 {
                try await node.write(key)
                if key % 10 == 9 { try await node.engine.flush() }
            }
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            let command = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
            }
            while table.compaction.active.isEmpty { try await node.host.time.sleep(for: .milliseconds(1)) }
            #expect(table.readDepth == 30 && table.pendingCompactionDepth == 0)
            await command.wait()
        }
    }
}
