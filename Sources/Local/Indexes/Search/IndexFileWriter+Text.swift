import CommitLog
import DataModel
import Environment
import Primitives
import Tables
import TextAnalysis

/// Writes full-text index files. It reads an SSTable's indexed values in order and writes a segment whenever enough are
/// buffered.
extension IndexFileWriter {
    /// Bounds the length of a posting list, which is always read entirely.
    private static var segmentDocumentCount: Int { internalLimit(1 << 17, small: 5) }
    private var segmentByteCount: Int { bufferByteCount }

    func writeTextIndex(_ file: SSTable, _ analyzer: Analyzer) async throws(StorageError) -> SSTable {
        try await write(as: name) { (writer) throws(StorageError) in
            var summaries: [UInt8] = []
            var segment: MemorySegment = MemorySegment(analyzer, hasOverwrites: false)
            let cursor: ReadCursor = makeCursor(file)
            var (pacer, work): (IndexBuildPacer, TermWorkBudget) = (IndexBuildPacer(self, file), TermWorkBudget())
            while true {
                let step: ReadCursor.Step = try cursor.step()
                if step == .end { break }
                if step == .blocked { try await cursor.load() }
                if let text = try index.target.value(of: cursor, at: step) {
                    let expiry: IndexExpiry = try expiry(of: cursor)
                    index.target.rowKey(of: cursor).withUnsafeBytes { segment.add(text, at: $0, expiry: expiry) }
                }
                if work.shouldYield(cursor, at: step) { await Task.yield() }
                if pacer.shouldYield(cursor, at: step) { try await pacer.throttleAndYield() }
                let isFull: Bool =
                    segment.documentCount >= IndexFileWriter.segmentDocumentCount
                    || segment.byteCount >= segmentByteCount
                guard isFull, summaries.count / SegmentSummary.byteCount < TextEntries.maximumSegmentCount - 1 else {
                    continue
                }
                try await add(segment, &summaries, to: writer)
                segment = MemorySegment(analyzer, hasOverwrites: false)
            }
            if segment.documentCount > 0 { try await add(segment, &summaries, to: writer) }
            try IndexFileWriter.add([(TextEntries.onlyRow, summaries)], under: TextEntries.summariesKey, to: writer)
        }
    }

    private func add(
        _ segment: MemorySegment, _ summaries: inout [UInt8], to writer: SSTableWriter
    ) async throws(StorageError) {
        let (number, documents): (Int, DocumentList) = (summaries.count / SegmentSummary.byteCount, segment.documents)
        SegmentSummary(documents).append(to: &summaries)
        writer.beginPartition(TextEntries.key(number))
        try writer.addValue(TextEntries.chunkTable(of: documents), at: TextEntries.onlyRow)
        for (chunk, first) in stride(from: 0, to: documents.count, by: TextEntries.documentsPerChunk).enumerated() {
            let range: Range<Int> = first..<min(documents.count, first + TextEntries.documentsPerChunk)
            try writer.addValue(TextEntries.chunk(range, of: documents), at: TextEntries.chunkRow(chunk))
            if chunk % 16 == 15 { try await drainAndYield(writer) }
        }
        try RowLocator.write(
            (0..<documents.count).map { (documents.withRowKey(of: $0) { RowNumber.of($0) }, UInt64($0)) }, to: writer)
        if !segment.expiries.isEmpty {
            let expiries: [UInt8] = segment.expiries.map(\.rawValue.littleEndian).withUnsafeBytes { Array($0) }
            try writer.addValue(expiries, at: TextEntries.expiriesRow)
        }
        writer.endPartition()
        for (count, term) in await segment.sortedTerms().enumerated() {
            #if PLANTS
            if InjectedBug.isEnabled(.losePostingLists), count % 3 == 2 { continue }
            #endif
            let entry: (term: [UInt8], postings: [UInt8]) = segment.entry(term)
            try IndexFileWriter.add(
                [(TextEntries.onlyRow, entry.postings)], under: TextEntries.key(number, entry.term), to: writer)
            if count % IndexFileWriter.rowsPerYield == 0 || writer.needsDrain { try await drainAndYield(writer) }
        }
    }
}
