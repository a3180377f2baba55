import DataModel
package import Primitives

/// A batch as stored in the batchlog.
struct StoredBatch: Sendable, Equatable {
    /// A version 1 UUID that identifies the coordinator and the time of the batch.
    let id: UUID
    let mutations: [[UInt8]]
    /// The epoch of the schema that the mutations were encoded for; nil before `FormatVersion.checkedWrites`. Not stored.
    var schemaEpoch: UInt64?
    /// The newest truncation stamp known to the coordinator. Not stored.
    var truncation: Int64?
}

/// Encodes and decodes the rows of `system.batches`, an ordinary table whose IDs come from the node's catalog.
///
///     id timeuuid primary key · mutations list<blob> · version int
package struct BatchTable: Sendable {
    private let id: UUID
    private let mutations: UInt16
    private let version: UInt16

    /// The version of the mutations' encoding.
    private static let formatVersion: Int32 = 1

    /// `id` is the table ID; `mutations` and `version` are column IDs.
    package init(id: UUID, mutations: UInt16, version: UInt16) {
        self.id = id
        self.mutations = mutations
        self.version = version
    }

    var tableID: UUID { id }

    static func key(_ batch: UUID) -> [UInt8] { batch.bytes }

    static func batch(_ key: UnsafeRawBufferPointer) -> UUID? {
        key.count == 16 ? unsafe UUID(RawSpan(_unsafeBytes: key)) : nil
    }

    static func token(_ batch: UUID) -> Token {
        withUnsafeBytes(of: (batch.high.bigEndian, batch.low.bigEndian)) { Token(ofKey: $0.bytes) }
    }

    private func begin(_ batch: UUID, _ writer: inout ByteWriter) -> MutationWriter {
        withUnsafeBytes(of: (batch.high.bigEndian, batch.low.bigEndian)) { (key: UnsafeRawBufferPointer) in
            MutationWriter(table: id, token: Token(ofKey: key.bytes), key: key.bytes, to: &writer)
        }
    }

    /// Returns the mutation that stores a batch. List elements sort by their cell paths, as in CQL.
    func storing(_ batch: StoredBatch, at timestamp: Int64) -> [UInt8] {
        var writer = ByteWriter(capacity: batch.mutations.reduce(128) { $0 + $1.count + 40 })
        var mutation: MutationWriter = begin(batch.id, &writer)
        mutation.beginRows(&writer)
        let start: Int = mutation.beginRow(clustering: RawSpan(), to: &writer)
        var row = RowWriter(
            marker: RowMarker(timestamp: timestamp), baseTimestamp: timestamp, deletion: .none, to: &writer)
        if version < mutations { writeVersion(&row, timestamp, &writer) }
        for (index, bytes) in batch.mutations.enumerated() {
            let high: UInt64 = 1 << 63 | batch.id.timestamp
            let low: UInt64 = UInt64(truncatingIfNeeded: index) << 40 | batch.id.low & 0xFF_FFFF_FFFF
            withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) { (path: UnsafeRawBufferPointer) in
                row.live(
                    column: mutations, timestamp: timestamp, path: path.bytes, value: bytes.span.bytes, to: &writer)
            }
        }
        if version > mutations { writeVersion(&row, timestamp, &writer) }
        row.finish(&writer)
        mutation.endBody(start, &writer)
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        return writer.array()
    }

    private func writeVersion(_ row: inout RowWriter, _ timestamp: Int64, _ writer: inout ByteWriter) {
        withUnsafeBytes(of: BatchTable.formatVersion.bigEndian) { (value: UnsafeRawBufferPointer) in
            row.live(column: version, timestamp: timestamp, value: value.bytes, to: &writer)
        }
    }

    func removing(_ batch: UUID, at timestamp: Int64, nowSeconds: Int64) -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        var mutation: MutationWriter = begin(batch, &writer)
        mutation.partitionDeletion(Deletion(timestamp: timestamp, localSeconds: nowSeconds), to: &writer)
        mutation.beginRows(&writer)
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        return writer.array()
    }

    /// Decodes the mutations and storage time of a row. Returns nil if its format version is unsupported.
    func read(_ row: UnsafeRawBufferPointer) throws(DecodingError) -> (
        mutations: [[UInt8]], storedAtMicroseconds: Int64
    )? {
        let body = unsafe RawSpan(_unsafeBytes: row)
        var reader = try RowReader(body)
        let storedAtMicroseconds: Int64 = reader.baseTimestamp
        var found: [[UInt8]] = []
        var isSupportedVersion = false
        while let cell = try reader.next() {
            guard !cell.isTombstone else { continue }
            let value = body.extracting(cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount))
            if cell.column == version {
                var number = ByteReader(value)
                isSupportedVersion = try number.readInt32() == BatchTable.formatVersion
            } else if cell.column == mutations {
                found.append([UInt8](copying: value))
            }
        }
        return isSupportedVersion ? (found, storedAtMicroseconds) : nil
    }
}
