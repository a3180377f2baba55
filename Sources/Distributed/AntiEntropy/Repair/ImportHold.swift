package import Cluster
package import Environment
package import Primitives
import Synchronization

/// Keeps replicas from purging the tombstones of a table while it is imported, however long that takes.
///
/// An import writes rows that may be older than tombstones that the replicas already have, from its other SSTables or
/// from concurrent client writes. It also voids the table's repair watermarks, because its rows are older than the
/// watermarks and do not reach all replicas at the same time.
package final class ImportHold: Sendable {
    private static let tick: Duration = .seconds(5)
    private static let renewalNanoseconds: UInt64 = 30_000_000_000

    private let table: UUID
    private let id: UUID
    private let watermarks: RepairWatermarks
    private let messenger: any Messenger
    private let host: Host
    private let peers: @Sendable () -> [NodeID]
    /// When each peer last confirmed its lease, on the monotonic clock.
    private let confirmed = Mutex<[NodeID: UInt64]>([:])
    private let renewal: TaskSet

    /// - Parameter peers: the other nodes that are up and may receive rows of the import.
    package init(
        _ table: UUID, watermarks: RepairWatermarks, messenger: any Messenger, host: Host,
        peers: @escaping @Sendable () -> [NodeID]
    ) {
        self.table = table
        self.id = .version4(high: host.entropy.next(), low: host.entropy.next())
        self.watermarks = watermarks
        self.messenger = messenger
        (self.host, self.renewal) = (host, TaskSet(host))
        self.peers = peers
    }

    /// Returns once this node and all peers that respond hold the table. Unless this throws, `end` must follow.
    package func begin() async throws {
        watermarks.holds.begin(table)
        watermarks.noteImport(table)
        do {
            try await LoopWork("save watermarks", on: host.loops[0], of: host) { [self] in try await watermarks.save() }
                .value()
        } catch {
            watermarks.holds.end(table)
            throw error
        }
        await renew()
        renewal.periodically("renew import leases", every: ImportHold.tick) { await self.renew() }
    }

    /// Releases the tables of an import. Repairs and rows are dated in whole seconds, so it waits until a repair's cut cannot
    /// share a second with the last row.
    package static func end(_ holds: [ImportHold]) async {
        // A canceled import must release its tables too.
        try? await holds.first?.host.time.sleep(for: .seconds(1))
        for hold in holds { await hold.end() }
    }

    /// Releases the table. If a peer misses the release, its lease expires.
    package func end() async {
        await renewal.stop()
        watermarks.holds.noteImportEnd(of: table, atSeconds: host.time.wallSeconds)
        watermarks.holds.end(table)
        _ = await send(isHeld: false, to: peers())
    }

    /// Requests a lease from the peers that have no recent one, including those that have just come up.
    private func renew() async {
        let now: UInt64 = host.time.monotonicNanoseconds
        let known: [NodeID: UInt64] = confirmed.withLock { $0 }
        let due: [NodeID] = peers().filter { peer in
            known[peer].map { now &- $0 >= ImportHold.renewalNanoseconds } ?? true
        }
        for peer in await send(isHeld: true, to: due) { confirmed.withLock { $0[peer] = now } }
    }

    /// Returns the nodes that have confirmed.
    private func send(isHeld: Bool, to nodes: [NodeID]) async -> [NodeID] {
        let body: [UInt8] = HoldRequest(table: table, holder: id, isHeld: isHeld).encoded()
        // A node that does not respond receives no rows either. It is retried at the next tick.
        return await RequestFanOut("hold tombstones", to: nodes, of: host) { [self] node in
            _ = try await messenger.request(.repairHold, body, to: node, timeout: ImportHold.tick)
            return true
        }.confirmedTargets()
    }
}

/// Asks a node to keep the tombstones of a table for an import, or releases it.
///
///     hold := table (16) · import (16) · held u8
struct HoldRequest: Equatable {
    let table: UUID
    let holder: UUID
    let isHeld: Bool

    func encoded() -> [UInt8] { table.bytes + holder.bytes + [isHeld ? 1 : 0] }
}

extension HoldRequest {
    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let table = UUID(high: try reader.readUInt64(), low: try reader.readUInt64())
        let holder = UUID(high: try reader.readUInt64(), low: try reader.readUInt64())
        self.init(table: table, holder: holder, isHeld: try reader.readUInt8() != 0)
    }
}
