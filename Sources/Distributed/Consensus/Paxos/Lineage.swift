import Environment

/// The origins of a partition's last decided values, newest first. `.none` marks the start of its history.
///
/// It is stored inline, so that a proposal needs no allocation for it.
package struct Lineage: RandomAccessCollection, ExpressibleByArrayLiteral, Equatable, Sendable {
    private var origins: InlineArray<16, Ballot> = InlineArray(repeating: .none)
    package private(set) var endIndex: Int = 0

    package static var limit: Int { 16 }
    /// The ancestors of a partition's first value.
    package static var start: Lineage { Lineage(CollectionOfOne(.none)) }

    /// Keeps the first `limit` origins.
    package init(_ origins: some Sequence<Ballot>) {
        for origin in origins { append(origin) }
    }

    package init(arrayLiteral origins: Ballot...) { self.init(origins) }

    /// The lineage after the value with an origin has been decided.
    init(_ origin: Ballot, after earlier: borrowing Lineage) {
        append(origin)
        for index in 0..<Swift.min(earlier.endIndex, internalLimit(Lineage.limit, small: 3) - 1) {
            append(earlier[index])
        }
    }

    package var startIndex: Int { 0 }

    package subscript(index: Int) -> Ballot { origins[index] }

    mutating func append(_ origin: Ballot) {
        guard endIndex < Lineage.limit else { return }
        origins[endIndex] = origin
        endIndex += 1
    }

    package static func == (left: Lineage, right: Lineage) -> Bool { left.elementsEqual(right) }
}
