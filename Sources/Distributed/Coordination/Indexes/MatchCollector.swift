import Cluster
package import DataModel
import Environment
import Primitives
package import Storage

/// Collects the rows that replicas have read for one index search, and finds those on which they agree.
///
/// The matches of a token count as read if replicas that meet the consistency level have read exactly those, and have the
/// same digest for them. That is what a read by key would establish. All other tokens are read by key, which reconciles
/// and repairs them. That includes a token of which the replicas agree only on the first matches: reading just the rest
/// later could see half of a write. Those first matches can still end a page by themselves.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class MatchCollector: @unchecked Sendable {
    /// One replica's rows, and how far they have been compared.
    private struct Answer {
        let node: NodeID
        let rowKeys: [IndexedRowKey]
        let rows: MatchedRows
        let fragments: [(token: Token, bytes: Range<Int>)]
        var next: (key: Int, entry: Int, fragment: Int) = (0, 0, 0)

        /// Returns the entry of a token, if it has read the first of these keys and no others. Tokens must ascend.
        mutating func entry(for keys: ArraySlice<IndexedRowKey>, _ token: Token) -> MatchedRows.Entry? {
            while next.key < rowKeys.count, rowKeys[next.key].token < token {
                (next.key, next.entry) = (rowKeys.endOfToken(at: next.key), next.entry + 1)
            }
            guard next.key < rowKeys.count, next.entry < rows.entries.count, rowKeys[next.key].token == token,
                case let count = rows.entries[next.entry].keyCount, count > 0, count <= keys.count,
                rowKeys[next.key...].prefix(count) == keys.prefix(count)
            else { return nil }
            return rows.entries[next.entry]
        }

        mutating func copyRows(of token: Token, isPrefix: Bool, to agreed: inout AgreedRows) {
            while next.fragment < fragments.count, fragments[next.fragment].token <= token {
                if fragments[next.fragment].token == token {
                    agreed.append(rows.page.fragments[fragments[next.fragment].bytes], of: token, isPrefix: isPrefix)
                }
                next.fragment += 1
            }
        }
    }

    /// What the next search asks for. Its limits are for all nodes together.
    package var read: MatchRead
    private var asked: [NodeID] = []
    /// For each of them, whether it is the first replica of some range. The others send only digests.
    private var sends: [Bool] = []
    /// The fraction of the searched ranges of which each node is a replica. Empty if that is all of them.
    private var shares: [NodeID: Double] = [:]
    private var placement: UInt64 = 0
    private var answers: [Answer] = []

    package init(_ read: MatchRead) {
        self.read = read
    }

    package var byteCount: Int { answers.reduce(0) { $0 + $1.rows.page.byteCount } }

    package func limit(toByteCount byteCount: Int) { read.page.byteLimit = min(read.page.byteLimit, byteCount) }

    /// Starts a search. Each row is sent by the first of these nodes that is one of its replicas.
    ///
    /// - Parameter plans: one for each range.
    func begin(asking nodes: [NodeID], of plans: [ReplicaPlan]) {
        (asked, placement, answers, shares) = (nodes, plans.first?.placement ?? 0, [], [:])
        sends = Array(repeating: false, count: nodes.count)
        for plan in plans {
            if let first = nodes.firstIndex(where: plan.set.natural.contains) { sends[first] = true }
        }
        for plan in plans where plans.count > 1 {
            for node in plan.set.natural { shares[node, default: 0] += 1 / Double(plans.count) }
        }
    }

    /// Returns the request for a node. A spare sends all its rows.
    func request(_ search: IndexSearchRequest, for node: NodeID) -> IndexSearchRequest {
        var (request, read): (IndexSearchRequest, MatchRead) = (search, self.read)
        if let position = asked.firstIndex(of: node), position > 0 {
            read.senders = asked[..<position].map(MatchRead.tag(of:))
            if !sends[position] { read.page.pushdown = nil }
        }
        if let share = shares[node].map({ 1.25 * $0 }), share < 1 {
            // Two standard deviations make a read by key unlikely.
            let rowCount: Double = Double(read.page.rowLimit) * share
            read.page.rowLimit = min(read.page.rowLimit, 1 + Int(rowCount + 2 * rowCount.squareRoot()))
            read.page.byteLimit = max(4 << 10, Int(Double(read.page.byteLimit) * share))
        }
        request.rows = read
        return request
    }

    func add(_ answer: SearchAnswer, from node: NodeID) {
        // Rows that cannot be decoded are read by key, which reports the error.
        guard let rows = answer.rows, case .places(let rowKeys, _, _) = answer.response,
            let fragments = try? rows.page.fragmentRanges()
        else { return }
        answers.append(Answer(node: node, rowKeys: rowKeys, rows: rows, fragments: fragments))
    }

    /// Drops the rows, so that all matches are read by key.
    package func discard() { answers = [] }

    /// Appends the rows on which the replicas agree, and returns the other matches.
    ///
    /// - Parameter rowKeys: the union of the replicas' matches, in ring order.
    package func settle(
        _ rowKeys: [IndexedRowKey], at level: Consistency, into agreed: inout AgreedRows,
        plan: (Token) -> ReplicaPlan
    ) -> [IndexedRowKey] {
        defer { discard() }
        if answers.isEmpty { return rowKeys }
        var (unread, start): ([IndexedRowKey], Int) = ([], 0)
        var found: [(answer: Int, position: Int, entry: MatchedRows.Entry)] = []
        while start < rowKeys.count {
            let (token, keys): (Token, ArraySlice<IndexedRowKey>) = (
                rowKeys[start].token, rowKeys[start..<rowKeys.endOfToken(at: start)]
            )
            start = keys.endIndex
            let replicas: ReplicaPlan = plan(token)
            found.removeAll(keepingCapacity: true)
            // In another placement, a node that has answered may not have had the range yet.
            for index in answers.indices where replicas.placement == placement {
                guard let entry = answers[index].entry(for: keys, token),
                    let position = replicas.set.position(of: answers[index].node)
                else { continue }
                found.append((index, position, entry))
            }
            guard let sender = MatchCollector.sender(among: found, replicas.readRule(level)) else {
                unread += keys
                continue
            }
            #if PLANTS
            if InjectedBug.isEnabled(.splitMatchedPartition) {
                answers[found[sender].answer].copyRows(of: token, isPrefix: false, to: &agreed)
                unread += keys.dropFirst(found[sender].entry.keyCount)
                continue
            }
            #endif
            let isPrefix: Bool = found[sender].entry.keyCount < keys.count
            answers[found[sender].answer].copyRows(of: token, isPrefix: isPrefix, to: &agreed)
            if isPrefix { unread += keys }
        }
        for answer in answers { agreed.note(answer.rows.page) }
        return unread
    }

    /// Returns the index of an answer whose rows meet the consistency level.
    private static func sender(
        among found: [(answer: Int, position: Int, entry: MatchedRows.Entry)], _ rule: ConsistencyRequirement
    ) -> Int? {
        found.firstIndex { sender in
            guard sender.entry.hasRows else { return false }
            #if PLANTS
            if InjectedBug.isEnabled(.trustMatchedRows) { return true }
            #endif
            let agreeing: UInt64 = found.reduce(0) {
                $1.entry.digest == sender.entry.digest && $1.entry.keyCount == sender.entry.keyCount
                    ? $0 | 1 << UInt64($1.position) : $0
            }
            return rule.isMet(by: agreeing)
        }
    }
}
