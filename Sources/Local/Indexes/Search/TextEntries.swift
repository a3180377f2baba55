import DataModel
import Environment

/// The layout of the segments in a full-text index file (docs/formats/sstable.md, Full-text indexes).
///
///     key segment u16          row 01: the chunk table; rows 02 · number u32: chunks of documents; rows 03, 04: a `RowLocator`
///                              row 05: the expiries of the documents, if any
///     key segment u16 · term   row 01: the posting list
///     key FFFF                 row 01: a summary of each segment
enum TextEntries {
    static let summariesKey: [UInt8] = [0xFF, 0xFF]
    static let maximumSegmentCount: Int = 0xFFFF
    static let onlyRow: [UInt8] = [0x01]
    static let expiriesRow: [UInt8] = [0x05]
    static var documentsPerChunk: Int { internalLimit(64, small: 2) }
    /// A chunk table entry holds the ring token of the chunk's first document and the count of text tokens before the
    /// chunk.
    static let chunkEntryByteCount: Int = 16

    static func key(_ segment: Int, _ term: [UInt8] = []) -> [UInt8] {
        [UInt8(segment >> 8), UInt8(segment & 0xFF)] + term
    }

    static func chunkRow(_ number: Int) -> [UInt8] {
        [0x02] + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: number >> $0) }
    }

    static func chunkTable(of documents: DocumentList) -> [UInt8] {
        var (bytes, tokenCount): ([UInt8], Int) = ([], 0)
        for document in 0..<documents.count {
            if document % documentsPerChunk == 0 {
                bytes.appendLittleEndian(documents.token(of: document).ordinal)
                bytes.appendLittleEndian(UInt64(tokenCount))
            }
            tokenCount += documents.length(of: document)
        }
        return bytes
    }

    static func chunk(_ range: Range<Int>, of documents: DocumentList) -> [UInt8] {
        var (bytes, rowKeys): ([UInt8], [UInt8]) = ([], [])
        for document in range {
            rowKeys += documents.rowKey(of: document)
            bytes.appendLittleEndian(UInt32(documents.length(of: document)))
            bytes.appendLittleEndian(UInt32(rowKeys.count))
        }
        return bytes + rowKeys
    }
}

/// The metadata of a segment in an index file.
struct SegmentSummary {
    static let byteCount: Int = 32

    let documentCount: Int
    let documentsPerChunk: Int
    let tokenCount: Int
    /// The ring tokens of the first and last documents.
    let tokens: ClosedRange<Token>

    /// - Parameter documents: at least one, in order.
    init(_ documents: DocumentList) {
        (documentCount, documentsPerChunk, tokenCount) = (
            documents.count, TextEntries.documentsPerChunk, documents.tokenCount
        )
        tokens = documents.token(of: 0)...documents.token(of: documents.count - 1)
    }

    /// Returns nil if the bytes are malformed.
    init?(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        guard offset + SegmentSummary.byteCount <= bytes.count else { return nil }
        let first: UInt64 = bytes.littleEndian64(at: offset + 16)
        let last: UInt64 = bytes.littleEndian64(at: offset + 24)
        documentCount = Int(bytes.littleEndian32(at: offset))
        documentsPerChunk = Int(bytes.littleEndian32(at: offset + 4))
        guard let count = Int(exactly: bytes.littleEndian64(at: offset + 8)), first <= last, documentCount > 0,
            documentsPerChunk > 0
        else { return nil }
        (tokenCount, tokens) = (count, Token(ordinal: first)...Token(ordinal: last))
    }

    func append(to bytes: inout [UInt8]) {
        bytes.appendLittleEndian(UInt32(documentCount))
        bytes.appendLittleEndian(UInt32(documentsPerChunk))
        bytes.appendLittleEndian(UInt64(tokenCount))
        bytes.appendLittleEndian(tokens.lowerBound.ordinal)
        bytes.appendLittleEndian(tokens.upperBound.ordinal)
    }
}
