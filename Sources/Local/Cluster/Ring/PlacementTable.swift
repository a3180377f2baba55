import DataModel
import Synchronization

/// The placements that have been computed for one ring. All topologies with that ring share them.
final class PlacementTable: Sendable {
    /// Everything but the replication that a placement depends on.
    struct Ring: Equatable {
        let members: [Member]
        let changes: [RingChange]
        let formats: FormatVersion
        let local: NodeID
    }

    struct Key: Hashable {
        let strategy: ReplicationStrategy
        let keyspace: String?
    }

    let ring: Ring
    private let placements: Mutex<[Key: Placement]> = Mutex([:])

    init(_ ring: Ring) { self.ring = ring }

    subscript(key: Key) -> Placement? { placements.withLock { $0[key] } }

    /// Returns the placement that all callers use, which is an earlier one if there is any.
    func insert(_ placement: Placement, for key: Key) -> Placement {
        placements.withLock { placements in
            if let earlier = placements[key] { return earlier }
            placements[key] = placement
            return placement
        }
    }

    func keepKeyspaces(where exists: (String) -> Bool) {
        placements.withLock { $0 = $0.filter { $0.key.keyspace.map(exists) ?? true } }
    }
}

/// The placement tables of the last rings. It passes from each version of the metadata to the next, and is no part of
/// their value.
final class RecentPlacements: Hashable, Sendable {
    /// Proposed rings and topologies without a local node have tables of their own.
    private static let limit: Int = 4

    private let tables: Mutex<[PlacementTable]> = Mutex([])

    func table(for ring: PlacementTable.Ring) -> PlacementTable {
        tables.withLock { tables in
            let table: PlacementTable = tables.first { $0.ring == ring } ?? PlacementTable(ring)
            tables = [table] + tables.filter { $0 !== table }.prefix(RecentPlacements.limit - 1)
            return table
        }
    }

    static func == (_: RecentPlacements, _: RecentPlacements) -> Bool { true }

    func hash(into _: inout Hasher) {}
}
