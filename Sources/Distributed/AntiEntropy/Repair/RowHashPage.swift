package import Coordination
package import DataModel
package import Primitives
package import Storage

/// A page of one replica's row and partition header hashes, in order (docs/formats/repair.md). The header ("head") is
/// the partition deletion, the range tombstones and the static row.
///
///     page := flags u8 (1: covers the whole request) · [mark] · partition*
///     partition := token i64 · key (u16 length · bytes) · flags u8 (1: head) · [head hash (16)]
///                  · rows: u32 count · (clustering (u32 length · bytes) · hash (16))*
package struct RowHashPage: Sendable, Equatable {
    package struct Row: Sendable, Equatable {
        package var clustering: [UInt8]
        package var hash: UnitHash

        package init(clustering: [UInt8], hash: UnitHash) {
            self.clustering = clustering
            self.hash = hash
        }
    }

    package struct Partition: Sendable, Equatable {
        package var token: Token
        package var key: [UInt8]
        /// Nil if the head is empty or was on the previous page.
        package var head: UnitHash?
        package var rows: [Row]

        package init(token: Token, key: [UInt8], head: UnitHash? = nil, rows: [Row] = []) {
            self.token = token
            self.key = key
            self.head = head
            self.rows = rows
        }
    }

    /// The last position in this page; the next page resumes after it. Nil if this is the last page.
    package var covered: ReadMark?
    package var partitions: [Partition]

    package init(covered: ReadMark? = nil, partitions: [Partition] = []) {
        self.covered = covered
        self.partitions = partitions
    }

    /// The approximate encoded size of a full page.
    package static let byteLimit = 256 << 10
    private static let smallestRowByteCount = 20

    package func write(to writer: inout ByteWriter) {
        writer.write(UInt8(covered == nil ? 1 : 0))
        covered?.write(to: &writer)
        for partition in partitions {
            writer.write(partition.token.value)
            writer.write(UInt16(truncatingIfNeeded: partition.key.count))
            writer.write(partition.key)
            writer.write(UInt8(partition.head == nil ? 0 : 1))
            partition.head?.write(to: &writer)
            writer.write(UInt32(clamping: partition.rows.count))
            for row in partition.rows {
                writer.write(UInt32(clamping: row.clustering.count))
                writer.write(row.clustering)
                row.hash.write(to: &writer)
            }
        }
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let flags = try reader.readUInt8()
        guard flags <= 1 else { throw .invalid(offset: 0, what: "unknown page flags") }
        self.covered = flags == 1 ? nil : try ReadMark(from: &reader)
        self.partitions = []
        while !reader.isAtEnd {
            let token = Token(try reader.readInt64())
            let key: [UInt8] = try reader.readArray(Int(try reader.readUInt16()))
            var partition = Partition(token: token, key: key)
            switch try reader.readUInt8() {
            case 0: break
            case 1: partition.head = try UnitHash(from: &reader)
            default: throw .invalid(offset: reader.offset, what: "unknown partition flags")
            }
            let count = Int(try reader.readUInt32())
            try reader.need(count * RowHashPage.smallestRowByteCount)
            partition.rows.reserveCapacity(count)
            for _ in 0..<count {
                let clustering: [UInt8] = try reader.readArray(Int(try reader.readUInt32()))
                partition.rows.append(Row(clustering: clustering, hash: try UnitHash(from: &reader)))
            }
            partitions.append(partition)
        }
    }
}

/// Builds a page from a replica's cursors, one shard after another.
///
/// `Sendable` is unchecked because a single task passes it from shard to shard.
package final class RowHashPageWriter: @unchecked Sendable {
    private var hasher: RowHasher
    private let mark: ReadMark?
    private let last: ReadMark?
    private var partitions: [RowHashPage.Partition] = []
    private var byteCount = 0
    private var covered: ReadMark?
    private let byteLimit: Int
    package private(set) var isFull = false
    package private(set) var readByteCount = 0

    private static let rowsPerYield = 128
    /// Large rows would otherwise make a throttled page outlast the timeout of its request.
    private static let readByteLimit: Int = 32 << 20

    /// - Parameters:
    ///   - mark: where the previous page ended.
    ///   - last: the end of the last page, if that is before the end of the cursors.
    package init(
        _ frame: HashFrame, after mark: ReadMark?, through last: ReadMark? = nil, byteLimit: Int = RowHashPage.byteLimit
    ) {
        self.last = last
        self.hasher = RowHasher(frame)
        self.mark = mark
        self.byteLimit = byteLimit
    }

    /// Consumes the cursor until it ends or the page is full.
    package func fill(from cursor: ReadCursor) async throws(StorageError) {
        var rowsUntilYield: Int = RowHashPageWriter.rowsPerYield
        while !isFull {
            let step: ReadCursor.Step = try cursor.step()
            readByteCount += cursor.takeOmittedByteCount()
            switch step {
            case .blocked: try await cursor.load()
            case .end: return endPartition()
            case .partition:
                if endsBefore(cursor, isRow: false) { return }
                endPartition()
                if isFull { return }
                try begin(cursor)
            case .row:
                if endsBefore(cursor, isRow: true) { return }
                readByteCount += cursor.row.count
                if let hash = try hasher.row(cursor.clustering, cursor.row) { add(cursor, hash) }
                if hasReachedLimit { end(after: [UInt8](cursor.clustering)) }
            }
            rowsUntilYield -= 1
            if rowsUntilYield <= 0 {
                rowsUntilYield = RowHashPageWriter.rowsPerYield
                if Task.isCancelled { throw .cancelled }
                await Task.yield()
            }
        }
    }

    package func page() -> RowHashPage {
        RowHashPage(covered: covered, partitions: partitions.filter { $0.head != nil || !$0.rows.isEmpty })
    }

    /// Ends the last page if the cursor has passed `last`.
    private func endsBefore(_ cursor: ReadCursor, isRow: Bool) -> Bool {
        guard let last, cursor.token >= last.token else { return false }
        let keys: Int = cursor.token > last.token ? 1 : last.key.withUnsafeBytes { ByteOrder.compare(cursor.key, $0) }
        let rows: Int? = isRow ? last.clustering?.withUnsafeBytes { ByteOrder.compare(cursor.clustering, $0) } : nil
        isFull = keys > 0 || keys == 0 && rows ?? 0 > 0
        return isFull
    }

    private func begin(_ cursor: ReadCursor) throws(StorageError) {
        var partition = RowHashPage.Partition(token: cursor.token, key: [UInt8](cursor.key))
        hasher.beginPartition(cursor.token, cursor.key)
        byteCount += 15 + partition.key.count
        readByteCount += cursor.key.count + cursor.staticRow.count
        // Skip the header of a resumed partition. An earlier page has its hash, and this cursor has only some of its
        // range tombstones.
        let isContinued: Bool = mark?.clustering != nil && mark?.token == cursor.token && mark?.key == partition.key
        if !isContinued {
            partition.head = try hasher.head(
                deletion: cursor.partitionDeletion, ranges: cursor.rangeDeletions, staticRow: cursor.staticRow)
            if partition.head != nil { byteCount += 16 }
        }
        partitions.append(partition)
    }

    private func add(_ cursor: ReadCursor, _ hash: UnitHash) {
        let clustering = [UInt8](cursor.clustering)
        byteCount += 20 + clustering.count
        partitions[partitions.count - 1].rows.append(RowHashPage.Row(clustering: clustering, hash: hash))
    }

    private var hasReachedLimit: Bool { byteCount >= byteLimit || readByteCount >= RowHashPageWriter.readByteLimit }

    /// Finishes the current partition, and the page too if it is now full.
    private func endPartition() {
        if !isFull, hasReachedLimit { end(after: nil) }
    }

    /// Ends the page after a row of the current partition or, with nil, after that partition.
    private func end(after clustering: [UInt8]?) {
        guard let last = partitions.last else { return }
        covered = ReadMark(token: last.token, key: last.key, clustering: clustering)
        isFull = true
    }
}
