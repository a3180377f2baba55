internal import DataModel
internal import Environment
internal import Primitives

extension SSTable {
    /// Reads every block and says of which tokens something cannot be read.
    ///
    /// - Throws: what is not damage: the disk fails, the file is closed.
    func survey() async throws(StorageError) -> TokenRanges {
        var lost: TokenRanges = try await survey(rows)
        if let deletions { lost = lost.union(try await survey(deletions)) }
        return lost.union(lostInSalvage).clamped(to: clip)
    }

    private func survey(_ tree: BlockTree) async throws(StorageError) -> TokenRanges {
        var fetcher = BlockFetcher(self, cache: nil, isScan: true)
        var walk = TreeWalk(tree)
        let start = UnsafeRawBufferPointer(start: nil, count: 0)
        var isFirst = true
        var lost: [ClosedRange<Token>] = []
        // Where the damage begins that has not ended yet.
        var damageStart: UInt64?
        while true {
            do throws(StorageError) {
                let movement: TreeWalk.Movement =
                    isFirst ? try walk.seek(0, start, start, &fetcher) : try walk.next(&fetcher)
                switch movement {
                case .blocked:
                    try await fetcher.load()
                    continue
                case .end:
                    if let damageStart { lost.append(SSTable.tokens(damageStart, .max)) }
                    return TokenRanges(lost)
                case .moved: isFirst = false
                }
            } catch {
                guard case .damaged = error else { throw error }
                let first: UInt64 = walk.passOver()
                damageStart = damageStart ?? first
                isFirst = false
                continue
            }
            let block: Block? = try await block(at: walk, &fetcher)
            if let block, let begun = damageStart {
                // A partition that goes on from a damaged block is lost as a whole.
                let next: UInt64 = block.ordinal(0)
                let isPartial: Bool = block.segment(0).flags.contains(.continuesBefore)
                lost.append(SSTable.tokens(begun, isPartial || next == begun ? next : next - 1))
                damageStart = nil
            } else if block == nil {
                damageStart = damageStart ?? walk.ordinal ?? 0
            }
            await Task.yield()
        }
    }

    /// The data block that a walk stands at; nil when it is damaged.
    private func block(at walk: TreeWalk, _ fetcher: inout BlockFetcher) async throws(StorageError) -> Block? {
        guard let location = walk.location else { return nil }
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
