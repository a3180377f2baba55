import Cluster
import Coordination
import DataModel
import Environment
package import Primitives
import Synchronization

/// The tables whose tombstones this node must keep for now, because older rows that they shadow may still arrive.
///
/// A stream or an import on this node holds a table until it ends. An import on another node holds it with a lease,
/// which survives a restart of this node and expires if the importing node dies.
package final class PurgeHolds: Sendable {
    /// How long a lease lasts unless it is renewed.
    package static let leaseSeconds: Int64 = 300

    private struct Holds {
        /// Streams and imports in progress on this node.
        var localCount = 0
        /// When each lease expires, by import; nil until this process first changes one.
        var leases: [UUID: Int64]?
        /// How often the table has been held since the node started.
        var generation = 0
        /// When the last import ended.
        var importEndSeconds: Int64 = .min
    }

    private static let magic: UInt32 = 0x4D4C_5248
    /// Represents the holders from before a restart, whose IDs are not stored. Their lease can only expire.
    private static let formerHolders: UUID = UUID(high: 0, low: 0)

    private let tables = Mutex<[UUID: Holds]>([:])
    /// For each table, when its last lease expires.
    private let expiries: TokenTimeRecord

    private init(_ expiries: TokenTimeRecord) {
        self.expiries = expiries
    }

    /// Loads the leases from before the restart. Must be called on loop 0.
    static func open(directory: String, disk: any Disk) async -> PurgeHolds {
        PurgeHolds(await TokenTimeRecord.open(name: "purge-holds", magic: magic, directory: directory, disk: disk))
    }

    /// Holds a table until `end` is called. Holds nest.
    package func begin(_ table: UUID) {
        tables.withLock { tables in
            tables[table, default: Holds()].localCount += 1
            tables[table]?.generation += 1
        }
    }

    package func end(_ table: UUID) {
        tables.withLock { $0[table]?.localCount -= 1 }
    }

    /// Grants, renews or, with nil, ends the lease of an import. Durable on return. Must be called on loop 0.
    func setLease(_ table: UUID, holder: UUID, untilSeconds: Int64?, nowSeconds: Int64) async throws(MetadataError) {
        let stored: Int64 = expiries[table]?.seconds(of: .minimum) ?? TokenTimeMap.never
        let last: Int64? = tables.withLock { tables in
            var leases: [UUID: Int64] = tables[table]?.leases ?? [PurgeHolds.formerHolders: stored]
            leases[holder] = untilSeconds
            tables[table, default: Holds()].leases = leases
            tables[table]?.generation += 1
            return leases.values.filter { PurgeHolds.isValid($0, nowSeconds: nowSeconds) }.max()
        }
        expiries.change(table) { $0.set(.minimum ... .maximum, to: last ?? TokenTimeMap.never) }
        try await expiries.save()
    }

    package func isHeld(_ table: UUID, nowSeconds: Int64) -> Bool {
        if tables.withLock({ $0[table]?.localCount ?? 0 }) > 0 { return true }
        guard let expiry = expiries[table]?.seconds(of: .minimum) else { return false }
        return PurgeHolds.isValid(expiry, nowSeconds: nowSeconds)
    }

    private static func isValid(_ expiry: Int64, nowSeconds: Int64) -> Bool {
        // A lease that was granted while the clock was far ahead would otherwise last until then.
        nowSeconds < expiry && expiry <= nowSeconds &+ 2 * PurgeHolds.leaseSeconds
    }

    /// Returns a number that is the same at two times only if the table was not held in between. Nil while it is held.
    func generation(of table: UUID, nowSeconds: Int64) -> Int? {
        isHeld(table, nowSeconds: nowSeconds) ? nil : tables.withLock { $0[table]?.generation ?? 0 }
    }

    func noteImportEnd(of table: UUID, atSeconds seconds: Int64) {
        tables.withLock { $0[table, default: Holds()].importEndSeconds = seconds }
    }

    /// Whether an import of a table ended after `seconds`. An end in the future comes from a wrong clock and is
    /// ignored.
    func hasImportEnded(of table: UUID, afterSeconds seconds: Int64, nowSeconds: Int64) -> Bool {
        let end: Int64 = tables.withLock { $0[table]?.importEndSeconds ?? .min }
        return seconds < end && end <= nowSeconds
    }

    func keep(only known: Set<UUID>) {
        expiries.keep(only: known)
    }
}
