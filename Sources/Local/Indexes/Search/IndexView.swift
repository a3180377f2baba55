package import DataModel
package import Tables

/// A snapshot of the sources of a search. SSTables are added, removed and indexed while a search runs, so listing the
/// sources one at a time would miss rows that move between them.
package struct IndexView {
    package let runs: [IndexRun]
    package let vectors: [VectorBatch]
    package let texts: [MemorySegment]
    package let files: [(generation: UInt64, entries: SSTable, tokens: ClosedRange<Token>)]
    package let rows: [any SourceCursor]
    /// The files may also have entries of other stripes.
    package let stripe: TokenStripe
    /// The generations of the shared index files whose statistics another shard reports.
    package let borrowed: [UInt64]

    package init(
        runs: [IndexRun], vectors: [VectorBatch], texts: [MemorySegment],
        files: [(generation: UInt64, entries: SSTable, tokens: ClosedRange<Token>)], rows: [any SourceCursor],
        stripe: TokenStripe, borrowed: [UInt64]
    ) {
        self.runs = runs
        self.vectors = vectors
        self.texts = texts
        self.files = files
        self.rows = rows
        self.stripe = stripe
        self.borrowed = borrowed
    }
}
