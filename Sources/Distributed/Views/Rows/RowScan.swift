import DataModel
import Storage

/// Reads the rows of a cursor one at a time. Confined to the cursor's loop; `Sendable` is unchecked for that reason.
final class RowScan: @unchecked Sendable {
    struct Row: Sendable {
        let key: RowKey
        let body: [UInt8]
        /// The partition or range deletion that has been applied to it.
        let shadow: Deletion
    }

    enum Step {
        case row(Row)
        case blocked, end
    }

    let cursor: ReadCursor
    private var partition: [UInt8] = []
    private(set) var partitionDeletion: Deletion = .none
    private var ranges: RangeDeletions = RangeDeletions()

    init(_ cursor: ReadCursor) {
        self.cursor = cursor
    }

    /// Reads every version in the healthy SSTables and the memtables, where a client's read may stop early.
    convenience init(_ table: TableStore, partition: [UInt8], slices: [ClusteringSlice]) {
        let token: Token = Token(ofKey: partition.span.bytes)
        let command: ReadCommand = ReadCommand(partitions: .one(token: token, key: partition), slices: slices)
        // Only the ordinary cursor yields during a long run of shadowed rows.
        let isOrdinary: Bool = !command.isSingleRow && !table.isIncomplete(token)
        self.init(isOrdinary ? table.unmeteredCursor(command) : table.cursor(command, where: { _ in true }))
    }

    func next() async throws -> Row? {
        while true {
            switch try step() {
            case .row(let row): return row
            case .blocked: try await cursor.load()
            case .end: return nil
            }
        }
    }

    /// Like `next`, without waiting.
    func step() throws -> Step {
        while true {
            switch try cursor.step() {
            case .end: return .end
            case .blocked: return .blocked
            case .partition:
                partition = [UInt8](cursor.key)
                partitionDeletion = cursor.partitionDeletion
                ranges = RangeDeletions(sorted: cursor.rangeDeletions)
            case .row:
                let key: RowKey = RowKey(partition: partition, clustering: [UInt8](cursor.clustering))
                return .row(Row(key: key, body: [UInt8](cursor.row), shadow: shadow(of: key.clustering)))
            }
        }
    }

    /// The deletion that covers a row of the last partition, whether the row exists or not.
    func shadow(of clustering: [UInt8]) -> Deletion {
        partitionDeletion.merged(with: ranges.covering(clustering.span.bytes))
    }
}
