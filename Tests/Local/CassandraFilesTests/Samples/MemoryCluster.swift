import CassandraFiles
import DataModel
import Primitives
import SSTableTools
import Synchronization
import Testing

/// A cluster that keeps what is written to it as one replica would.
final class MemoryCluster: ImportTarget {
    private struct Contents {
        var tables: [String: MergedTable] = [:]
        var writeCount = 0
        /// Tables between `begin` and `end`.
        var held: Set<UUID> = []
    }

    let allowsCompactTables: Bool
    private let keyspaces: Set<String>
    private let graceStart: Int64
    private let rival: TableDefinition?
    private let contents = Mutex(Contents())

    /// - Parameters:
    ///   - graceStart: what was dead before this second is forgotten at once, as by a merge after every write.
    ///   - rival: the table that another client creates just before `createTable` does.
    init(
        _ tables: [TableDefinition] = [], keyspaces: Set<String> = ["moved"], purgingBefore graceStart: Int64 = .min,
        rival: TableDefinition? = nil, allowsCompactTables: Bool = true
    ) {
        self.rival = rival
        self.allowsCompactTables = allowsCompactTables
        self.keyspaces = keyspaces
        self.graceStart = graceStart
        contents.withLock { contents in
            for table in tables { contents.tables["\(table.keyspace).\(table.name)"] = MergedTable(table) }
        }
    }

    /// A table with its rows.
    func contents(of name: String) -> MergedTable? { contents.withLock { $0.tables[name] } }
    var tableNames: [String] { contents.withLock { $0.tables.keys.sorted() } }
    var writeCount: Int { contents.withLock(\.writeCount) }

    func table(_ keyspace: String, _ name: String) throws -> TableDefinition? {
        contents(of: "\(keyspace).\(name)")?.table
    }

    func hasKeyspace(_ name: String) throws -> Bool { keyspaces.contains(name) }

    func createTable(_ table: TableDefinition) async throws {
        contents.withLock { $0.tables["\(table.keyspace).\(table.name)"] = MergedTable(rival ?? table) }
    }

    func begin(_ table: UUID) async throws {
        try contents.withLock { contents in
            guard contents.tables.values.contains(where: { $0.table.id == table }) else {
                throw SSTableToolError("The table was dropped.")
            }
            contents.held.insert(table)
        }
    }

    func end() async { contents.withLock { $0.held = [] } }

    func write(_ pieces: [PartitionPiece], of table: UUID) async throws {
        try contents.withLock { contents in
            #expect(contents.held.contains(table))
            contents.writeCount += pieces.count
            let name: String = try #require(contents.tables.first { $0.value.table.id == table }?.key)
            for piece in pieces { try contents.tables[name]?.apply(piece.bytes) }
            if graceStart > .min { try contents.tables[name]?.purge(graceStart) }
        }
    }
}
