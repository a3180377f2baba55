package import CommitLog
package import DataModel
internal import Environment
internal import Primitives

extension SSTable {
    /// Reads every block and returns the token ranges that have unreadable data.
    ///
    /// - Throws: errors other than corruption, such as a disk failure or a closed file.
    package func findUnreadableTokens() async throws(StorageError) -> TokenRanges {
        var lost: TokenRanges = lostInSalvage
        if let deletions { lost = lost.union(try await findUnreadableTokens(deletions)) }
        var lostChunks: TokenRanges = .none
        if let chunks { lostChunks = try await findUnreadableTokens(chunks) }
        // Between two blocks of chunks there may be many partitions without large rows, which have lost nothing.
        var incomplete: [ClosedRange<Token>] = []
        let lostRows: TokenRanges = try await findUnreadableTokens(rows) { (block: Block) in
            for index in 0..<(lostChunks.isEmpty ? 0 : block.segmentCount) {
                let token = Token(ordinal: block.ordinal(index))
                guard lostChunks.contains(token), block.segment(index).chunkCount > 0 else { continue }
                incomplete.append(token...token)
            }
        }
        return lost.union(lostRows).union(TokenRanges(incomplete)).clamped(to: clip)
    }

    private func findUnreadableTokens(_ tree: BlockTree, readable: (Block) -> Void = { _ in })
        async throws(StorageError) -> TokenRanges
    {
        var fetcher = BlockFetcher(self, cache: nil, isScan: true)
        var indexCursor = BlockIndexCursor(tree)
        let start = UnsafeRawBufferPointer(start: nil, count: 0)
        var isFirst = true
        var lost: [ClosedRange<Token>] = []
        // The first ordinal of the current corrupt range.
        var corruptionStart: UInt64?
        while true {
            do throws(StorageError) {
                let movement: BlockIndexCursor.Movement =
                    isFirst ? try indexCursor.seek(0, start, start, &fetcher) : try indexCursor.next(&fetcher)
                switch movement {
                case .blocked:
                    try await fetcher.load()
                    continue
                case .end:
                    if let corruptionStart { lost.append(SSTable.tokens(corruptionStart, .max)) }
                    return TokenRanges(lost)
                case .moved: isFirst = false
                }
            } catch {
                guard case .damaged = error else { throw error }
                let first: UInt64 = indexCursor.skipUnreadableBlock()
                corruptionStart = corruptionStart ?? first
                isFirst = false
                continue
            }
            let block: Block? = try await block(at: indexCursor, &fetcher)
            if let block { readable(block) }
            if let block, let firstLost = corruptionStart {
                // A partition that continues from a corrupt block is lost entirely.
                let next: UInt64 = block.ordinal(0)
                let isPartial: Bool = block.segment(0).flags.contains(.continuesBefore)
                lost.append(SSTable.tokens(firstLost, isPartial || next == firstLost ? next : next - 1))
                corruptionStart = nil
            } else if block == nil {
                corruptionStart = corruptionStart ?? indexCursor.ordinal ?? 0
            }
            await Task.yield()
        }
    }

    /// Returns the data block at the position of `indexCursor`, or nil if it is corrupt.
    private func block(at indexCursor: BlockIndexCursor, _ fetcher: inout BlockFetcher) async throws(StorageError)
        -> Block?
    {
        guard let location = indexCursor.location else { return nil }
        do throws(StorageError) {
            if let block = try fetcher.block(location) { return block }
            try await fetcher.load()
            return try fetcher.block(location)
        } catch {
            guard case .damaged = error else { throw error }
            return nil
        }
    }

    private static func tokens(_ first: UInt64, _ last: UInt64) -> ClosedRange<Token> {
        Token(ordinal: first)...Token(ordinal: last)
    }
}
