import DataModel
import Environment

/// A run of terms that a condition admits, or some of its rows at least.
public enum IndexTerms: Hashable, Sendable {
    case one([UInt8])
    /// From `start`, which belongs to it, to `end`, which does not; nil for the last term.
    case range(start: [UInt8], end: [UInt8]?, IndexPattern? = nil)

    /// Before all of them, or the first.
    var start: [UInt8] {
        switch self {
        case .one(let term): term
        case .range(let start, _, _): start
        }
    }

    /// Whether a term that is not before the start may be one of these, or be followed by one.
    func reaches(_ term: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .one(let wanted): wanted.withUnsafeBytes { ByteOrder.compare($0, term) } == 0
        case .range(_, let end, _): end.map { $0.withUnsafeBytes { ByteOrder.compare(term, $0) } < 0 } ?? true
        }
    }

    /// What the bytes of a term are to be like.
    func admits(_ term: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .one(let wanted): return wanted.withUnsafeBytes { ByteOrder.compare($0, term) } == 0
        case .range(let start, let end, let pattern):
            guard start.withUnsafeBytes({ ByteOrder.compare($0, term) }) <= 0 else { return false }
            if let end, end.withUnsafeBytes({ ByteOrder.compare($0, term) }) <= 0 { return false }
            return pattern?.admits(term) ?? true
        }
    }

    /// The terms as partitions of an index's files: their first bytes stand for tokens.
    var partitions: PartitionRange {
        switch self {
        case .one(let term): .one(token: IndexTerms.token(of: term), key: term)
        case .range(let start, let end, _):
            .range(
                start: .before(IndexTerms.token(of: start), start),
                end: end.map { .before(IndexTerms.token(of: $0), $0) } ?? .afterEverything)
        }
    }

    static func token(of term: [UInt8]) -> Token {
        Token(ordinal: term.withUnsafeBytes { TreeKey.prefix($0) })
    }
}

/// A text that terms have in them.
public struct IndexPattern: Hashable, Sendable {
    /// As terms have it (`IndexTerm.beginning`).
    public var bytes: [UInt8]
    /// Whether they have it at their end.
    public var isEnd: Bool

    public init(bytes: [UInt8], isEnd: Bool) {
        self.bytes = bytes
        self.isEnd = isEnd
    }

    /// Of a term that was cut nobody knows how it goes on.
    func admits(_ term: UnsafeRawBufferPointer) -> Bool {
        if term.count >= IndexTerm.byteLimit { return true }
        // Texts end with two zeros.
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

/// A search for the rows that an index has under some terms.
public struct IndexCommand: Hashable, Sendable {
    /// The index's id.
    public var index: UInt64
    /// Rows under any of these are wanted.
    public var terms: [IndexTerms]
    /// Where they are to be.
    public var partitions: PartitionRange
    /// Only what comes after this place is wanted.
    public var after: IndexPlace?
    /// How many places one answer has at most.
    public var placeLimit: Int
    /// Set where the places of what is nearest are wanted, instead of those of terms. `after` has no meaning then.
    public var nearestTo: [UInt8]?
    /// Set for a search of a full-text index, instead of `terms`.
    package var text: TextSearch?
    /// How many entries are looked at before it is said that there are too many.
    public var entryLimit: Int
    /// When a search for terms gives up, on this node's monotonic clock. It is not sent to replicas.
    public var deadlineNanoseconds: UInt64 = .max

    public init(
        index: UInt64, terms: [IndexTerms], partitions: PartitionRange, after: IndexPlace? = nil, placeLimit: Int,
        entryLimit: Int = 200_000
    ) {
        self.index = index
        self.terms = terms
        self.partitions = partitions
        self.after = after
        self.placeLimit = placeLimit
        self.entryLimit = internalLimit(entryLimit, small: 25)
    }

    /// Whether the wanted places are the first in the order of the ring, and not the best wherever they are.
    package var isInOrder: Bool { nearestTo == nil && (text == nil || text?.goal == .matches) }

    /// The bytes of the wanted places.
    var places: ClusteringSlice {
        var start: [UInt8] = IndexPlace.bound(partitions.start)
        if let after, ByteOrder.precedes(start, after.bytes + [0]) { start = after.bytes + [0] }
        return ClusteringSlice(start: start, end: IndexPlace.bound(partitions.end))
    }

    /// Reads the indexed column where the wanted places can be.
    func rows(of target: IndexTarget) -> ReadCommand {
        var wanted: PartitionRange = partitions
        if let after, case .range(_, let end) = partitions {
            wanted = .range(start: .before(after.token, after.key), end: end)
        }
        return ReadCommand(partitions: wanted, columns: target.column.map { [$0] })
    }
}

/// What a search has found.
public enum IndexAnswer: Hashable, Sendable {
    /// In order. Of these rows some may not be as the condition wants them, or be there no more.
    ///
    /// - isComplete: whether there are no further ones.
    /// - horizon: of a search for the nearest, the distance (as `NearVector` measures it) up to which no place was left out.
    case places([IndexPlace], isComplete: Bool, horizon: Float = .infinity)
    /// For `TextSearch.Goal.best`: the best places of each source that was searched (`RankedPlace.best`).
    case ranked([RankedPlace])
    case statistics(TextStatistics)
    /// Reading the table takes less: there are very many places, or the node does not know the index.
    case tooMany
    /// The index is still being made here, and what it lacks is too much to be looked at.
    case notReady
}
