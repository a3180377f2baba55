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
package final class ClockSkewMonitor: @unchecked Sendable {
    private let clock: DataClock
    private let local: NodeID
    private let host: Host
    private let messenger: any Messenger
    private let record: DurableRecord
    /// Returns all members that have not left.
    private let members: @Sendable () -> [NodeID]
    /// Called when the set of skewed peers changes, or this clock becomes or stops being far off.
    private let changed: @Sendable (ClockSkew) -> Void
    private var differences = ClockDifferences()
    private var reported = ClockSkew()
    private var nextPeerIndex = 0
    /// The persisted upper bound of the assigned timestamps.
    private var persistedBoundMicroseconds: Int64 = 0
    private let tasks: TaskSet

    private static let magic: UInt32 = 0x4D4C_434B
    private static let format: UInt8 = 1
    private static let period: Duration = .seconds(1)
    private static let responseTimeout: Duration = .milliseconds(500)
    /// The number of peers that are polled per round.
    private static let peersPerRound = 16
    /// How far ahead the bound is persisted, and the margin at which it is renewed. This costs one disk write every few
    /// seconds instead of one per mutation.
    private static let boundLeadMicroseconds: Int64 = 10_000_000
    private static let renewalMarginMicroseconds: Int64 = 3_000_000

    package init(
        clock: DataClock, local: NodeID, host: Host, messenger: any Messenger, directory: String,
        members: @escaping @Sendable () -> [NodeID], changed: @escaping @Sendable (ClockSkew) -> Void = { _ in }
    ) {
        self.clock = clock
        self.local = local
        (self.host, tasks) = (host, TaskSet(host))
        self.messenger = messenger
        self.members = members
        self.changed = changed
        self.record = DurableRecord(disk: host.disk, directory: directory, name: "clock", magic: ClockSkewMonitor.magic)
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
        tasks.start("look at clocks") { await self.pollPeers() }
        if let payload = try await record.load() {
            do throws(DecodingError) {
                clock.resume(after: try ClockSkewMonitor.decodeBound(payload))
            } catch { throw MetadataError.corrupt(path: record.path, reason: "\(error)") }
        }
        await tasks.wait()
        tasks.periodically("watch clocks", every: ClockSkewMonitor.period) { [self] in
            await pollPeers()
            await renewRecord()
        }
    }

    /// Persists the exact latest timestamp, so that the next start needs no safety margin.
    package func stop() async {
        await tasks.stop()
        let latestAssigned: Int64 = clock.latestAssigned
        if latestAssigned > 0 || persistedBoundMicroseconds > 0 { await store(latestAssigned) }
    }

    private static func decodeBound(_ payload: [UInt8]) throws(DecodingError) -> Int64 {
        var reader = ByteReader(payload.span.bytes)
        guard try reader.readUInt8() == format else { throw .invalid(offset: 0, what: "an unknown format") }
        return try reader.readInt64()
    }

    private func renewRecord() async {
        guard clock.latestAssigned > 0 else { return }
        // Stay ahead of the clock too, so that the bound already covers the first write after a clock jump.
        let latest: Int64 = max(clock.latestAssigned, clock.current)
        guard latest &+ ClockSkewMonitor.renewalMarginMicroseconds > persistedBoundMicroseconds else { return }
        await store(latest &+ ClockSkewMonitor.boundLeadMicroseconds)
    }

    private func store(_ microseconds: Int64) async {
        var writer = ByteWriter(capacity: 9)
        writer.write(ClockSkewMonitor.format)
        writer.write(microseconds)
        do throws(MetadataError) {
            try await record.store(writer.array())
            persistedBoundMicroseconds = microseconds
        } catch {
            // A disk that fails here also fails mutations. Retry in a second.
        }
    }

    private func pollPeers() async {
        let others: [NodeID] = members().filter { $0 != local }.sorted()
        differences.setPeers(others)
        let count: Int = min(others.count, ClockSkewMonitor.peersPerRound)
        let polledPeers: [NodeID] = (0..<count).map { others[(nextPeerIndex + $0) % others.count] }
        nextPeerIndex = others.isEmpty ? 0 : (nextPeerIndex + count) % others.count
        _ = await RequestFanOut("ask for a clock", to: polledPeers, of: host) { [self] node in await poll(node) }
            .results()
        updateSkew()
    }

    private func poll(_ node: NodeID) async {
        let sentMicroseconds: Int64 = monotonicMicroseconds
        do {
            let answer: [UInt8] = try await messenger.request(
                .clock, [], to: node, timeout: ClockSkewMonitor.responseTimeout)
            let answered: Int64 = monotonicMicroseconds
            var reader = ByteReader(answer.span.bytes)
            differences.record(node, clock: try reader.readInt64(), asked: sentMicroseconds, answered: answered)
        } catch {
            // The peer is down, or its release does not support the verb. Its previous bounds stay.
        }
    }

    private func updateSkew() {
        let skew: ClockSkew = differences.skew(
            wall: host.time.wallMicroseconds, monotonic: monotonicMicroseconds)
        clock.apply(skew)
        let hasChanged: Bool =
            skew.isOutvoted != reported.isOutvoted
            || skew.skewedPeers.map(\.node) != reported.skewedPeers.map(\.node)
        guard hasChanged else { return }
        reported = skew
        changed(skew)
    }

    private var monotonicMicroseconds: Int64 { Int64(clamping: host.time.monotonicNanoseconds / 1_000) }
}
