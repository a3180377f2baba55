package import DataModel
package import Primitives

/// The durable state of one shard: each table's live SSTables, and the commit log position that they cover.
///
/// Flushes and compactions derive a new value, which `ManifestFile` stores in place of the previous one.
package struct ShardManifest: Equatable, Sendable {
    /// One SSTable of a table.
    package struct File: Equatable, Sendable {
        /// Names the file: `<generation>.sst`. Unique within the shard and never reused.
        package var generation: UInt64
        package var byteCount: UInt64
        /// The tokens that belong to this shard. An SSTable that predates a change of shard count may contain others.
        package var tokens: ClosedRange<Token>
        /// The same for interleaved shards.
        package var stripe: TokenStripe
        package var deletions: DeletionSummary = .unknown
        /// No data in the SSTable reached this node before this second. `.min` if unknown.
        package var firstWriteSeconds: Int64 = .min
        /// The tokens whose rows are from an earlier ownership. They are hidden until the SSTable is rewritten.
        package var discarded: TokenRanges = .none

        package init(generation: UInt64, byteCount: UInt64, tokens: ClosedRange<Token>, stripe: TokenStripe = .all) {
            self.stripe = stripe
            self.generation = generation
            self.byteCount = byteCount
            self.tokens = tokens
        }
    }

    package struct Table: Equatable, Sendable {
        package var id: UUID
        /// The shard's writes up to this commit log position are flushed or truncated, and are not replayed.
        package var flushed: LogPosition
        /// The entry of a dropped table is kept until the commit log no longer contains its writes.
        package var isDropped: Bool
        /// Ascending by generation.
        package var files: [File]
        /// The incarnation of the table that the SSTables and commit log records belong to.
        package var incarnation: UInt64 = 0
        /// Distinguishes the node's counter ID from its host ID (`TableStore.counterID`).
        package var counterSalt: UInt64 = 0
        /// They apply to this shard's stripe. The tokens outside its range are always `complete`.
        package var states: RangeMap<ReplicaState> = RangeMap(.complete)

        package init(id: UUID, flushed: LogPosition = .start, isDropped: Bool = false, files: [File] = []) {
            self.id = id
            self.flushed = flushed
            self.isDropped = isDropped
            self.files = files
        }
    }

    /// Records which leaf hashes in the `HashTreeFile` next to the manifest are still valid.
    package struct HashSave: Equatable, Sendable {
        package struct Table: Equatable, Sendable {
            package var id: UUID
            /// The leaves that have changed since the file was written.
            package var stale: StaleLeaves
        }

        /// Identifies the hash tree file.
        package var number: UInt64
        /// Tables that are not listed have no valid hashes.
        package var tables: [Table]
    }

    package var shard: Int
    package var nextGeneration: UInt64
    package var hashSave: HashSave?
    /// The metadata epoch whose assignments the range states reflect, or 0 if it is unknown.
    package var appliedEpoch: UInt64 = 0
    /// Sorted by ID.
    package private(set) var tables: [Table]

    package init(shard: Int) {
        self.shard = shard
        self.nextGeneration = 1
        self.tables = []
    }

    package func table(_ id: UUID) -> Table? {
        let index: Int = insertionIndex(of: id)
        return index < tables.count && tables[index].id == id ? tables[index] : nil
    }

    /// Modifies a table's entry, creating it if necessary.
    package mutating func change(_ id: UUID, _ body: (inout Table) -> Void) {
        let index: Int = insertionIndex(of: id)
        if index == tables.count || tables[index].id != id { tables.insert(Table(id: id), at: index) }
        body(&tables[index])
        tables[index].files.sort { $0.generation < $1.generation }
    }

    /// Records that a table's writes up to `flushed` are now in `files`.
    package mutating func add(_ files: [File], to id: UUID, flushed: LogPosition) {
        change(id) { table in
            table.files += files
            table.flushed = max(table.flushed, flushed)
        }
    }

    /// Records that the SSTables in `added` replace those in `removed`.
    package mutating func replace(_ removed: [UInt64], with added: [File], in id: UUID) {
        change(id) { table in
            table.files.removeAll { removed.contains($0.generation) }
            table.files += added
        }
    }

    /// Records that all of a table's data up to `position` is discarded, in SSTables and in the commit log.
    package mutating func truncate(_ id: UUID, at position: LogPosition, isDropped: Bool = false) {
        change(id) { table in
            table.files.removeAll()
            if isDropped { table.states = RangeMap(.complete) }
            table.flushed = max(table.flushed, position)
            table.isDropped = table.isDropped || isDropped
        }
    }

    /// Removes the entries of dropped tables, once the commit log no longer contains their writes.
    package mutating func removeDroppedTables() {
        tables.removeAll { $0.isDropped }
    }

    private func insertionIndex(of id: UUID) -> Int {
        var low = 0
        var high: Int = tables.count
        while low < high {
            let middle: Int = (low + high) / 2
            let other: UUID = tables[middle].id
            if (other.high, other.low) < (id.high, id.low) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

// MARK: Encoding

extension ShardManifest {
    package static let magic: UInt32 = 0x4D52_4D46  // MRMF

    /// The optional fields that all nodes can read.
    package enum Format: Comparable, Sendable {
        case first
        /// Format 5. Incarnations require these fields, so a manifest that has one always includes them.
        case records
        /// Format 15.
        case rangeStates
        /// Format 16. The manifest is unchanged, but the index files beside it record when their entries expire.
        case indexExpiry
    }

    package func encoded(_ format: Format = .first) -> [UInt8] {
        (format >= .rangeStates ? self : withPlaceholders).encodedFields(format)
    }

    private func encodedFields(_ format: Format) -> [UInt8] {
        let hasDiscards: Bool =
            format >= .rangeStates || tables.contains { $0.files.contains { !$0.discarded.isEmpty } }
        let withRecords: Bool = format >= .records || hasDiscards || tables.contains { $0.incarnation != 0 }
        var writer = ByteWriter(capacity: 1024)
        writer.write(UInt32(truncatingIfNeeded: shard))
        writer.write(nextGeneration)
        writer.write(UInt32(truncatingIfNeeded: tables.count))
        for table in tables {
            writer.write(table.id.high)
            writer.write(table.id.low)
            writer.write(table.flushed.value)
            writer.write(UInt8(table.isDropped ? 1 : 0))
            writer.write(UInt32(truncatingIfNeeded: table.files.count))
            for file in table.files {
                writer.write(file.generation)
                writer.write(file.byteCount)
                writer.write(file.tokens.lowerBound.value)
                writer.write(file.tokens.upperBound.value)
            }
        }
        if let hashSave = hashSave ?? (withRecords ? HashSave(number: 0, tables: []) : nil) {
            writer.write(hashSave.number)
            writer.write(UInt32(truncatingIfNeeded: hashSave.tables.count))
            for table in hashSave.tables {
                writer.write(table.id.high)
                writer.write(table.id.low)
                table.stale.write(to: &writer)
            }
        }
        if withRecords { writeRecords(to: &writer) }
        if hasDiscards { writeDiscards(to: &writer) }
        if format >= .rangeStates { writeStates(to: &writer) }
        return writer.array()
    }

    private func writeDiscards(to writer: inout ByteWriter) {
        for file in tables.flatMap(\.files) {
            writer.write(UInt32(truncatingIfNeeded: file.discarded.runs.count))
            for run in file.discarded.runs {
                writer.write(run.lowerBound.value)
                writer.write(run.upperBound.value)
            }
        }
    }

    private mutating func readDiscards(from reader: inout ByteReader) throws(DecodingError) {
        for table in tables.indices {
            for file in tables[table].files.indices {
                var runs: [ClosedRange<Token>] = []
                for _ in 0..<(try reader.readUInt32()) { runs.append(try File.readTokens(from: &reader)) }
                tables[table].files[file].discarded = TokenRanges(runs)
            }
        }
    }

    private func writeRecords(to writer: inout ByteWriter) {
        for table in tables {
            writer.write(table.incarnation)
            writer.write(table.counterSalt)
            for file in table.files {
                writer.write(file.deletions.maxTimestamp)
                writer.write(file.deletions.firstDeletionSeconds)
                writer.write(file.firstWriteSeconds)
            }
        }
    }

    private mutating func readRecords(from reader: inout ByteReader) throws(DecodingError) {
        if hashSave?.number == 0 { hashSave = nil }
        for table in tables.indices {
            tables[table].incarnation = try reader.readUInt64()
            tables[table].counterSalt = try reader.readUInt64()
            for file in tables[table].files.indices {
                tables[table].files[file].deletions.maxTimestamp = try reader.readInt64()
                tables[table].files[file].deletions.firstDeletionSeconds = try reader.readInt64()
                tables[table].files[file].firstWriteSeconds = try reader.readInt64()
            }
        }
    }

    package init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        self.shard = Int(try reader.readUInt32())
        self.nextGeneration = try reader.readUInt64()
        self.tables = []
        let tableCount = try reader.readUInt32()
        for _ in 0..<tableCount {
            let high = try reader.readUInt64()
            let low = try reader.readUInt64()
            var table = Table(id: UUID(high: high, low: low))
            table.flushed = LogPosition(try reader.readUInt64())
            table.isDropped = try reader.readUInt8() != 0
            let fileCount = try reader.readUInt32()
            for _ in 0..<fileCount { table.files.append(try File(from: &reader)) }
            tables.append(table)
        }
        if !reader.isAtEnd { self.hashSave = try HashSave(from: &reader) }
        if !reader.isAtEnd { try readRecords(from: &reader) }
        if !reader.isAtEnd { try readDiscards(from: &reader) }
        if reader.isAtEnd { convertPlaceholders() } else { try readStates(from: &reader) }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after the last table") }
    }
}

extension ShardManifest.HashSave {
    init(from reader: inout ByteReader) throws(DecodingError) {
        self.number = try reader.readUInt64()
        self.tables = []
        let count = try reader.readUInt32()
        for _ in 0..<count {
            let high = try reader.readUInt64()
            let low = try reader.readUInt64()
            tables.append(Table(id: UUID(high: high, low: low), stale: try StaleLeaves(from: &reader)))
        }
    }
}

extension ShardManifest.File {
    init(from reader: inout ByteReader) throws(DecodingError) {
        let generation = try reader.readUInt64()
        let byteCount = try reader.readUInt64()
        self.init(generation: generation, byteCount: byteCount, tokens: try Self.readTokens(from: &reader))
    }

    fileprivate static func readTokens(from reader: inout ByteReader) throws(DecodingError) -> ClosedRange<Token> {
        let first = try reader.readInt64()
        let last = try reader.readInt64()
        guard first <= last else { throw .invalid(offset: reader.offset, what: "tokens in the wrong order") }
        return Token(first)...Token(last)
    }
}
