import Cluster
import Coordination
import Environment
import Primitives
import Synchronization

/// Keeps a node's promises to readers across restarts: the time it has closed, and how far it has deleted each change log.
///
/// Its gate is confined to loop 0; `Sendable` is unchecked for that reason.
final class ChangeLedger: @unchecked Sendable {
    let clock: ChangeClock = ChangeClock()
    private let node: NodeCoordination
    private let record: DurableRecord
    private let gate: SerialGate = SerialGate()
    /// Times up to this one can be closed without a write. A restart closes them all.
    private let lease: Atomic<Int64> = Atomic(0)

    private static let magic: UInt32 = 0x4D4C_4348
    private static let leaseMicroseconds: Int64 = 500_000

    init(_ node: NodeCoordination, directory: String) {
        self.node = node
        record = DurableRecord(
            disk: node.services.host.disk, directory: directory, name: "change-feeds", magic: ChangeLedger.magic)
    }

    /// - Parameter logs: the change logs that still exist.
    func load(logs: Set<UUID>) async throws {
        guard let payload = try await record.load() else { return }
        var reader: ByteReader = ByteReader(payload.span.bytes)
        let closed: Int64 = try reader.readTime()
        var horizons: [UUID: Int64] = [:]
        while !reader.isAtEnd {
            let (log, horizon): (UUID, Int64) = (try reader.readIdentifier(), try reader.readTime())
            if logs.contains(log) { horizons[log] = horizon }
        }
        lease.store(closed, ordering: .releasing)
        clock.close(closed)
        clock.horizons = horizons
    }

    /// Returns once this node will never again accept a change at or before `time`.
    func close(_ time: Int64) async throws {
        try await reserve(time)
        invariant(time <= lease.load(ordering: .acquiring), "a closed time stays closed after a restart")
        clock.close(time)
    }

    /// Returns once no restart can set the clock back to before `time`.
    func reserve(_ time: Int64) async throws {
        if time > lease.load(ordering: .acquiring) { try await save(closing: time, horizons: [:]) }
    }

    /// Returns once readers positioned before `time` are rejected, so that changes up to it may be deleted.
    func expire(_ log: UUID, through time: Int64) async throws {
        if time > clock.horizons[log] ?? 0 { try await save(closing: time, horizons: [log: time]) }
    }

    private func save(closing time: Int64, horizons raised: [UUID: Int64]) async throws {
        try await node.replica.run(on: 0) { [self] _ in
            await gate.enter()
            defer { gate.leave() }
            let former: Int64 = lease.load(ordering: .acquiring)
            if time <= former, raised.isEmpty { return }
            let next: Int64 = time <= former ? former : time + ChangeLedger.leaseMicroseconds
            let horizons: [UUID: Int64] = clock.horizons.merging(raised, uniquingKeysWith: max)
            var writer: ByteWriter = ByteWriter()
            writer.write(next)
            for (log, horizon) in horizons.sorted(by: { ($0.key.high, $0.key.low) < ($1.key.high, $1.key.low) }) {
                writer.writeIdentifier(log)
                writer.write(horizon)
            }
            try await record.store(writer.array())
            lease.store(next, ordering: .releasing)
            if !raised.isEmpty { clock.close(time) }
            clock.horizons = horizons
        }
    }
}
