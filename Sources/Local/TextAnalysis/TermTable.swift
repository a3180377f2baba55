import DataModel

/// Interns terms, numbering them from 0 in insertion order.
///
/// Hot: once per word that is indexed, matched or scored.
package struct TermTable: Sendable {
    private let seed: UInt64 = TermHash.seed
    private var bytes: [UInt8] = []
    /// Where each term starts in `bytes`, and where the last one ends.
    private var offsets: [Int] = [0]
    /// An open-addressing table. A slot holds the upper half of a term's hash and its number plus one, or zero if free.
    private var slots: [UInt64] = [UInt64](repeating: 0, count: 32)

    package init() {}

    package var count: Int { offsets.count &- 1 }
    package var byteCount: Int { bytes.capacity + 8 * (offsets.capacity + slots.count) }

    package subscript(number: Int) -> [UInt8] { withTerm(number) { [UInt8]($0) } }

    @inline(__always)
    package func withTerm<Result>(_ number: Int, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        bytes.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[offsets[number]..<offsets[number &+ 1]])) }
    }

    @inline(__always)
    package func number(of term: UnsafeRawBufferPointer) -> Int? { find(term, tag(of: term)).number }

    /// Returns the term's number. The term is new if that equals the previous `count`.
    @inline(__always)
    package mutating func add(_ term: UnsafeRawBufferPointer) -> Int {
        let tag: UInt64 = tag(of: term)
        let found: (slot: Int, number: Int?) = find(term, tag)
        return found.number ?? insert(term, tag, at: found.slot)
    }

    /// The numbers of all terms, grouped by their first byte in ascending order. No term may be empty.
    package func groups() -> [[Int]] {
        var groups: [[Int]] = [[Int]](repeating: [], count: 256)
        for number in 0..<count { groups[Int(bytes[offsets[number]])].append(number) }
        return groups.filter { !$0.isEmpty }
    }

    /// Sorts term numbers by their terms.
    package func sorted(_ numbers: [Int]) -> [Int] {
        let keys: [(prefix: UInt64, number: Int)] = numbers.map { (withTerm($0) { ByteOrder.prefix($0) }, $0) }
        return keys.sorted { (left: (prefix: UInt64, number: Int), right: (prefix: UInt64, number: Int)) -> Bool in
            if left.prefix != right.prefix { return left.prefix < right.prefix }
            return withTerm(left.number) { term in withTerm(right.number) { ByteOrder.compare(term, $0) < 0 } }
        }.map(\.number)
    }

    @inline(__always)
    private func tag(of term: UnsafeRawBufferPointer) -> UInt64 {
        TermHash(term, seed: seed).value(count: term.count, seed: seed) >> 32
    }

    @inline(__always)
    private func find(_ term: UnsafeRawBufferPointer, _ tag: UInt64) -> (slot: Int, number: Int?) {
        let mask: Int = slots.count &- 1
        var slot: Int = Int(truncatingIfNeeded: tag) & mask
        while slots[slot] != 0 {
            let number: Int = Int(slots[slot] & 0xFFFF_FFFF) &- 1
            if slots[slot] >> 32 == tag, withTerm(number, { ByteOrder.compare($0, term) == 0 }) {
                return (slot, number)
            }
            slot = (slot &+ 1) & mask
        }
        return (slot, nil)
    }

    @inline(never)
    private mutating func insert(_ term: UnsafeRawBufferPointer, _ tag: UInt64, at slot: Int) -> Int {
        bytes.append(contentsOf: term)
        offsets.append(bytes.count)
        slots[slot] = tag << 32 | UInt64(count)
        guard count * 2 > slots.count else { return count - 1 }
        var wider: [UInt64] = [UInt64](repeating: 0, count: slots.count * 2)
        for entry in slots where entry != 0 {
            var free: Int = Int(entry >> 32) & (wider.count - 1)
            while wider[free] != 0 { free = (free + 1) & (wider.count - 1) }
            wider[free] = entry
        }
        slots = wider
        return count - 1
    }
}
