public import CQL
import DataModel
import Storage

/// Prefetching. A row request stalls twice on memory, for a quarter of its time. When many requests arrive together,
/// the CPU prefetches the memory for several of them at once.
///
/// Hot: runs once per group of requests.
extension ShardExecutor {
    /// Prefetches for the next requests as long as they use the same table. Skips them all if that would not help.
    public func expect(_ ahead: inout RequestLookahead) {
        var tokens = InlineArray<16, Token>(repeating: .minimum)
        guard var execution = ahead.next() else { return }
        guard var id = StatementID(execution.statementID.bytes), let first = fastStatement(id),
            first.store.isWorthPrefetching
        else {
            ahead.passOverAll()
            return
        }
        var (source, count): (Int32?, Int) = (first.singleKey?.source, 0)
        for position in tokens.indices {
            if let source, let key = execution.value(Int(source)), case let token = Token(ofKey: key.bytes),
                slices.shard(of: token) == index
            {
                tokens[count] = token
                count &+= 1
            }
            guard position < tokens.count &- 1, let next = ahead.next() else { break }
            execution = next
            guard let other = StatementID(next.statementID.bytes), other != id else { continue }
            guard let statement = fastStatement(other), statement.store === first.store else {
                ahead.passOverAll()
                break
            }
            (id, source) = (other, statement.singleKey?.source)
        }
        first.store.prefetch(tokens.span.extracting(first: count))
    }
}
