package import Cluster
import DataModel
package import Storage

/// Trace events for a replica's reads and writes.
extension RequestTrace {
    package func addWrite(to table: TableStore) {
        add("Appending to commitlog")
        add("Adding to \(table.definition.name) memtable")
    }

    /// Traces the start of a local read.
    package func addRead(_ command: ReadCommand, of table: TableStore) {
        let name: String = table.definition.name
        if case .one = command.partitions {
            add("Executing single-partition query on \(name)")
        } else {
            add("Executing seq scan across \(table.sstableCount) sstables for \(name)")
        }
    }

    /// Traces which SSTables a local read uses, and why it skips the others.
    package func addSSTables(_ commands: [ReadCommand], of table: TableStore) {
        let files = table.files(for: commands)
        if !files.read.isEmpty { add("Reading \(RequestTrace.list(files.read))") }
        for skipReason in SSTableSkipReason.allCases {
            guard let names = files.skipped[skipReason] else { continue }
            let reason: String =
                switch skipReason {
                case .otherTokens: "outside its token range"
                case .noPartition: "excluded by the Bloom filter"
                case .otherRows: "outside its clustering range"
                }
            add("Skipping \(RequestTrace.list(names)): \(reason)")
        }
    }

    /// Lists the first few names, and counts the rest.
    private static func list(_ names: [String]) -> String {
        let listedLimit = 8
        let rest: Int = names.count - listedLimit
        return names.prefix(listedLimit).joined(separator: ", ") + (rest > 0 ? " and \(rest) more" : "")
    }

    /// Traces the end of a local read.
    package func addMerge(of cursor: ReadCursor, memtableCount: Int) {
        add("Merged data from memtables and \(max(0, cursor.sourceCount - memtableCount)) sstables")
    }

    package func addRows(live: Int, tombstones: Int) {
        add("Read \(live) live rows and \(tombstones) tombstone cells")
    }
}
