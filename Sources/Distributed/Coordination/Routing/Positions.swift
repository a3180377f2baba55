/// The positions of a replica set whose bits are set in a mask, ascending.
package struct Positions: Sequence, IteratorProtocol {
    private var rest: UInt64

    package init(_ mask: UInt64) { self.rest = mask }

    package mutating func next() -> Int? {
        guard rest != 0 else { return nil }
        defer { rest &= rest &- 1 }
        return rest.trailingZeroBitCount
    }
}
