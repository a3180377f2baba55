package import DataModel
import Environment
public import Tables

/// A term or range of terms whose rows may satisfy a condition.
public enum IndexTerms: Hashable, Sendable {
    case one([UInt8])
    /// From `start` (inclusive) to `end` (exclusive). A nil `end` is unbounded.
    case range(start: [UInt8], end: [UInt8]?, IndexPattern? = nil)

    /// The inclusive lower bound.
    var start: [UInt8] {
        switch self {
        case .one(let term): term
        case .range(let start, _, _): start
        }
    }

    /// The exclusive upper bound.
    var end: [UInt8]? {
        switch self {
        case .one(let term): term + [0]
        case .range(_, let end, _): end
        }
    }

    var pattern: IndexPattern? { if case .range(_, _, let pattern) = self { pattern } else { nil } }

    func matches(_ term: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .one(let queryTerm): return queryTerm.withUnsafeBytes { ByteOrder.compare($0, term) } == 0
        case .range(let start, let end, let pattern):
            guard start.withUnsafeBytes({ ByteOrder.compare($0, term) }) <= 0 else { return false }
            if let end, end.withUnsafeBytes({ ByteOrder.compare($0, term) }) <= 0 { return false }
            return pattern?.matches(term) ?? true
        }
    }

    /// The terms as a partition range of an index file, where a term's first bytes serve as its token.
    package var partitions: PartitionRange {
        switch self {
        case .one(let term): .one(token: IndexTerms.token(of: term), key: term)
        case .range(let start, let end, _):
            .range(
                start: .before(IndexTerms.token(of: start), start),
                end: end.map { .before(IndexTerms.token(of: $0), $0) } ?? .afterEverything)
        }
    }

    package static func token(of term: [UInt8]) -> Token {
        Token(ordinal: term.withUnsafeBytes { ByteOrder.prefix($0) })
    }
}

/// A substring or suffix that terms must contain.
public struct IndexPattern: Hashable, Sendable {
    /// Encoded as in terms (`IndexTerm.beginning`).
    public var bytes: [UInt8]
    /// Whether the pattern is a suffix.
    public var isEnd: Bool

    public init(bytes: [UInt8], isEnd: Bool) {
        self.bytes = bytes
        self.isEnd = isEnd
    }

    /// A truncated term always matches, because its remainder is unknown.
    func matches(_ term: UnsafeRawBufferPointer) -> Bool {
        if term.count >= IndexTerm.byteLimit { return true }
        // Encoded text ends with two zero bytes.
        let text: Slice<UnsafeRawBufferPointer> = term.dropLast(2)
        guard text.count >= bytes.count else { return false }
        if isEnd { return text.suffix(bytes.count).elementsEqual(bytes) }
        guard let first = bytes.first else { return true }
        var start: Int = text.startIndex
        while start + bytes.count <= text.endIndex {
            if text[start] == first, text[start..<(start + bytes.count)].elementsEqual(bytes) { return true }
            start += 1
        }
        return false
    }
}

/// A request for the keys of the rows that an index lists under the given terms.
public struct IndexCommand: Hashable, Sendable {
    /// The index ID.
    public var index: UInt64
    /// A row matches if it is listed under any of these.
    public var terms: [IndexTerms]
    /// The partitions to search.
    public var partitions: PartitionRange
    /// The exclusive lower bound of the row keys to return.
    public var after: IndexedRowKey?
    /// The maximum number of row keys in one response.
    public var placeLimit: Int
    /// The query vector of a nearest-neighbor search. If it is set, `terms` and `after` are ignored.
    public var nearestTo: [UInt8]?
    /// Set for a search of a full-text index, instead of `terms`.
    package var text: TextSearch?
    package var combination: IndexCombination = IndexCombination()
    /// The maximum number of entries to examine before responding with `.tooMany`.
    public var entryLimit: Int
    /// The deadline of a term search, on this node's monotonic clock. It is not sent to replicas.
    public var deadlineNanoseconds: UInt64 = .max
    /// The shares of the client's service level.
    package var shares: Int = ServiceLevel.fullShares
    /// The time of the read, at which expired entries are skipped. A replica's own clock could be ahead of it.
    package var nowSeconds: Int64 = .min

    public init(
        index: UInt64, terms: [IndexTerms], partitions: PartitionRange, after: IndexedRowKey? = nil, placeLimit: Int,
        entryLimit: Int = 200_000
    ) {
        self.index = index
        self.terms = terms
        self.partitions = partitions
        self.after = after
        self.placeLimit = placeLimit
        self.entryLimit = internalLimit(entryLimit, small: 25)
    }

    /// Whether the search returns the first matches in ring order, rather than the best-ranked matches.
    package var isInOrder: Bool {
        nearestTo == nil && (text == nil || text?.goal == .matches)
            && (combination.goal == .keys || combination.goal == .partitions)
    }

    /// Returns the same search for the matches of another lookup.
    package consuming func searching(_ lookup: IndexLookup) -> IndexCommand {
        var command: IndexCommand = self
        (command.index, command.terms, command.nearestTo) = (lookup.index, lookup.terms, nil)
        command.text = lookup.clauses.map { TextSearch(.matches, clauses: $0) }
        return command
    }

    /// The range of encoded row keys to search.
    var rowKeySlice: ClusteringSlice {
        var start: [UInt8] = IndexedRowKey.bound(partitions.start)
        if let after, ByteOrder.precedes(start, after.bytes + [0]) { start = after.bytes + [0] }
        return ClusteringSlice(start: start, end: IndexedRowKey.bound(partitions.end))
    }

    /// Returns a command that reads the indexed column of the partitions to search.
    func rows(of target: IndexTarget) -> ReadCommand {
        var remaining: PartitionRange = partitions
        if let after, case .range(_, let end) = partitions {
            remaining = .range(start: .before(after.token, after.key), end: end)
        }
        return ReadCommand(partitions: remaining, columns: target.column.map { [$0] })
    }
}

/// The result of an index search.
public enum IndexResponse: Hashable, Sendable {
    /// Row keys in ring order. Some of the rows may no longer exist or satisfy the condition.
    ///
    /// - isComplete: whether there are no further matches.
    /// - horizon: for a nearest-neighbor search, the distance (as `NearVector` measures it) up to which no row was
    ///   omitted.
    case places([IndexedRowKey], isComplete: Bool, horizon: Float = .infinity)
    /// For a ranking by text or by value: the best rows of each searched source (`RankedRowKey.best`).
    case ranked([RankedRowKey])
    case statistics(TextStatistics)
    case rows(RowSet)
    /// A table scan is cheaper because there are too many matches, or the node does not know the index.
    case tooMany
    /// The index is still being built on this node, and there is too much unindexed data to scan.
    case notReady
}
