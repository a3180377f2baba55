package import Environment
import Primitives

/// Polls the clocks of some peers every second, and reports this node's skew to `DataClock`.
///
/// It also persists an upper bound of the assigned timestamps, in case the clock is set back while the node is down:
///
///     payload of the record := format u8 (1) · microseconds i64
///
///     request of `Verb.clock` := nothing        response := wall clock in microseconds i64
///
/// `Sendable` is unchecked because the object is confined to loop 0.
package final class ClockWatch: @unchecked Sendable {
    private let clock: DataClock
    private let local: NodeID
    private let host: Host
    private let messenger: any Messenger
    private let record: DurableRecord
    /// Returns all members that have not left.
    private let members: @Sendable () -> [NodeID]
    /// Called when the set of skewed peers changes, or this clock becomes or stops being far off.
    private let changed: @Sendable (ClockStanding) -> Void
    private var differences = ClockDifferences()
    private var told = ClockStanding()
    private var nextPlace = 0
    /// The persisted upper bound of the assigned timestamps.
    private var recordedUntil: Int64 = 0
    private var work: (any BackgroundWork)?

    private static let magic: UInt32 = 0x4D4C_434B
    private static let format: UInt8 = 1
    private static let period: Duration = .seconds(1)
    private static let answerTimeout: Duration = .milliseconds(500)
    /// The number of peers that are polled per round.
    private static let askedCount = 16
    /// How far ahead the bound is persisted, and the margin at which it is renewed. This costs one disk write every few
    /// seconds instead of one per mutation.
    private static let recordedMicroseconds: Int64 = 10_000_000
    private static let renewedMicroseconds: Int64 = 3_000_000

    package init(
        clock: DataClock, local: NodeID, host: Host, messenger: any Messenger, directory: String,
        members: @escaping @Sendable () -> [NodeID], changed: @escaping @Sendable (ClockStanding) -> Void = { _ in }
    ) {
        self.clock = clock
        self.local = local
        self.host = host
        self.messenger = messenger
        self.members = members
        self.changed = changed
        self.record = DurableRecord(disk: host.disk, directory: directory, name: "clock", magic: ClockWatch.magic)
        let time: any TimeSource = host.time
        messenger.handle(.clock) { _ in
            var writer = ByteWriter(capacity: 8)
            writer.write(time.wallMicroseconds)
            return writer.array()
        }
    }

    /// Loads the persisted bound and measures the skew before returning, so that the first write gets a correct
    /// timestamp.
    ///
    /// - Throws: `MetadataError` if the record cannot be read.
    package func start() async throws {
        let work = host.background.run("look at clocks", on: host.loops[0]) { [self] in
            await askAll()
        }
        if let payload = try await record.load() {
            do throws(DecodingError) {
                clock.resume(after: try ClockWatch.given(payload))
            } catch { throw MetadataError.damaged(path: record.path, reason: "\(error)") }
        }
        await work.wait()
        self.work = host.background.run("watch clocks", on: host.loops[0]) { [weak self] in
            while let self {
                await keepRecord()
                do throws(CancellationError) {
                    try await host.time.sleep(for: ClockWatch.period)
                } catch { return }
                await askAll()
            }
        }
    }

    /// Persists the exact latest timestamp, so that the next start needs no safety margin.
    package func stop() async {
        work?.cancel()
        await work?.wait()
        let given: Int64 = clock.latestGiven
        if given > 0 || recordedUntil > 0 { await store(given) }
    }

    private static func given(_ payload: [UInt8]) throws(DecodingError) -> Int64 {
        var reader = ByteReader(payload.span.bytes)
        guard try reader.readUInt8() == format else { throw .invalid(offset: 0, what: "an unknown format") }
        return try reader.readInt64()
    }

    private func keepRecord() async {
        guard clock.latestGiven > 0 else { return }
        // Stay ahead of the clock too, so that the bound already covers the first write after a clock jump.
        let latest: Int64 = max(clock.latestGiven, clock.current)
        guard latest &+ ClockWatch.renewedMicroseconds > recordedUntil else { return }
        await store(latest &+ ClockWatch.recordedMicroseconds)
    }

    private func store(_ microseconds: Int64) async {
        var writer = ByteWriter(capacity: 9)
        writer.write(ClockWatch.format)
        writer.write(microseconds)
        do throws(MetadataError) {
            try await record.store(writer.array())
            recordedUntil = microseconds
        } catch {
            // A disk that fails here also fails mutations. Retry in a second.
        }
    }

    // MARK: Polling peers

    private func askAll() async {
        let others: [NodeID] = members().filter { $0 != local }.sorted()
        differences.setOthers(others)
        let count: Int = min(others.count, ClockWatch.askedCount)
        let asked: [NodeID] = (0..<count).map { others[(nextPlace + $0) % others.count] }
        nextPlace = others.isEmpty ? 0 : (nextPlace + count) % others.count
        _ = await RequestFanOut("ask for a clock", to: asked, of: host) { [self] node in await ask(node) }.results()
        look()
    }

    private func ask(_ node: NodeID) async {
        let asked: Int64 = monotonicMicroseconds
        do {
            let answer: [UInt8] = try await messenger.request(.clock, [], to: node, timeout: ClockWatch.answerTimeout)
            let answered: Int64 = monotonicMicroseconds
            var reader = ByteReader(answer.span.bytes)
            differences.heard(node, clock: try reader.readInt64(), asked: asked, answered: answered)
        } catch {
            // The peer is down, or its release does not support the verb. Its previous bounds stay.
        }
    }

    private func look() {
        let standing: ClockStanding = differences.standing(
            wall: host.time.wallMicroseconds, monotonic: monotonicMicroseconds)
        clock.take(standing)
        let isNews: Bool =
            standing.isFarOff != told.isFarOff || standing.others.map(\.node) != told.others.map(\.node)
        guard isNews else { return }
        told = standing
        changed(standing)
    }

    private var monotonicMicroseconds: Int64 { Int64(clamping: host.time.monotonicNanoseconds / 1_000) }
}
