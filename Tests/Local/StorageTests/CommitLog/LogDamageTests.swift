import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

@Suite struct LogDamageTests {
    /// Writes some segments, then inverts one bit of one of them, and replays.
    private func replayAfterFlip(
        _ sync: StorageOptions.Sync, policy: CommitLogOptions.FailurePolicy, segment: Int, offset: Int
    ) throws -> (outcome: LogReplay.Outcome, witness: LogWitness) {
        let world = SimulatedWorld(seed: 8)
        let machine = world.makeHost(name: "a")
        let witness = LogWitness()
        var options: CommitLogOptions = LogFixture.options(sync)
        options.failurePolicy = policy
        let frozen: CommitLogOptions = options
        let host: Host = machine.host
        let names: [String] = try world.run {
            let log = try await CommitLog.open(frozen, host: host, replayed: LogReplay.Outcome())
            LogFixture.listen(log, witness)
            try await LogFixture.append(0..<600, to: log, host, witness, padding: 300)
            try await log.sync()
            try await LogFixture.append(600..<700, to: log, host, witness, padding: 300)
            try await log.sync()
            try await log.close()
            return try await host.disk.list("/log")
        }
        machine.disk.flipBit(3, ofByte: offset, in: "/log/" + names[segment])
        let next: Host = machine.restart()
        let outcome: LogReplay.Outcome = try world.run { try await LogFixture.replay(frozen, next, witness) }
        return (outcome, witness)
    }

    @Test(arguments: LogFixture.modes, [4_096 + 20, 4_096 + 64 + 30])
    func damageInTheMiddleStopsTheStartAndNamesThePlace(sync: StorageOptions.Sync, offset: Int) throws {
        do {
            _ = try replayAfterFlip(sync, policy: .stop, segment: 0, offset: offset)
            Issue.record("the damage was not found")
        } catch StorageError.damaged(let file, let reportedOffset, _) {
            #expect(file.hasPrefix("/log/commitlog-"))
            #expect(reportedOffset >= 4_096 && reportedOffset <= offset)
        }
    }

    @Test(arguments: LogFixture.modes)
    func damageIsPassedOverWithAWarningWhenThePolicySaysSo(sync: StorageOptions.Sync) throws {
        let (outcome, witness) = try replayAfterFlip(sync, policy: .ignore, segment: 0, offset: 4_096 + 64 + 30)
        #expect(outcome.warnings.count >= 1)
        #expect(witness.replayed.count < 700 && witness.replayed.count > 300)
    }

    /// Writes some segments, kills the process, changes the files, and replays.
    private func replay(
        _ sync: StorageOptions.Sync, policy: CommitLogOptions.FailurePolicy, count: UInt64 = 900,
        after change: @escaping @Sendable (any Disk, [String]) async throws -> Void
    ) throws -> (outcome: LogReplay.Outcome, witness: LogWitness) {
        let world = SimulatedWorld(seed: 9)
        let machine = world.makeHost(name: "a")
        let witness = LogWitness()
        var options: CommitLogOptions = LogFixture.options(sync)
        options.failurePolicy = policy
        let frozen: CommitLogOptions = options
        let host: Host = machine.host
        try world.run {
            let log = try await CommitLog.open(frozen, host: host, replayed: LogReplay.Outcome())
            LogFixture.listen(log, witness)
            try await LogFixture.append(0..<count, to: log, host, witness, padding: 300)
            try await host.time.sleep(for: .milliseconds(10))
        }
        machine.kill()
        let next: Host = machine.restart()
        let outcome: LogReplay.Outcome = try world.run {
            let names: [String] = try await next.disk.list("/log")
            try await change(next.disk, names.map { "/log/" + $0 })
            return try await LogFixture.replay(frozen, next, witness)
        }
        return (outcome, witness)
    }

    private static func cut(_ path: String, to byteCount: Int, _ disk: any Disk) async throws {
        let file: any DiskFile = try await disk.open(path, .update)
        try await file.truncate(to: byteCount)
        await file.close()
    }

    @Test(arguments: LogFixture.modes) func aMissingSegmentIsNoticed(sync: StorageOptions.Sync) throws {
        let missing = "/log/commitlog-00000000000000000003.log"
        #expect(throws: StorageError.damaged(file: missing, offset: 0, reason: "it is missing")) {
            _ = try replay(sync, policy: .stop) { disk, _ in try await disk.remove(missing) }
        }
        let (outcome, witness) = try replay(sync, policy: .ignore) { disk, _ in try await disk.remove(missing) }
        #expect(outcome.corruptions == [.damaged(file: missing, offset: 0, reason: "it is missing")])
        #expect(witness.replayed.count > 500 && witness.replayed.count < 900)
    }

    @Test(arguments: LogFixture.modes, [0, 4_096, 20_000, 32_768]) func aShorterSegmentIsNoticed(
        sync: StorageOptions.Sync, byteCount: Int
    ) throws {
        let short = "/log/commitlog-00000000000000000002.log"
        do {
            _ = try replay(sync, policy: .stop) { disk, _ in try await LogDamageTests.cut(short, to: byteCount, disk) }
            Issue.record("the cut was not noticed")
        } catch StorageError.damaged(let file, let offset, _) {
            #expect(file == short && offset <= byteCount)
        }
    }

    /// Also in the segment that was written last, of which no other one says anything.
    @Test(arguments: LogFixture.modes) func theLastSegmentIsKnownToBeShort(sync: StorageOptions.Sync) throws {
        #expect(throws: StorageError.self) {
            _ = try replay(sync, policy: .stop, count: 150) { disk, names in
                try await LogDamageTests.cut(names[0], to: 32_768, disk)
            }
        }
    }

    @Test(arguments: LogFixture.modes) func everyCompleteRecordCountsWhereverTheFileEnds(sync: StorageOptions.Sync)
        throws
    {
        let (outcome, witness) = try replay(sync, policy: .ignore, count: 30) { disk, names in
            let file: any DiskFile = try await disk.open(names[0], .read)
            let bytes: [UInt8] = try await file.read(file.byteCount, at: 0)
            await file.close()
            let table: [UInt8] = Array(LogFixture.mutation(29).prefix(24))
            let last: Int = try #require(bytes.indices.last { bytes[$0...].starts(with: table) })
            try await LogDamageTests.cut(names[0], to: last + 24 + 300 + 64, disk)
        }
        #expect(witness.replayed.count == 30)
        // Nothing says that no chunk followed.
        #expect(outcome.corruptions.count == 1)
    }
}
