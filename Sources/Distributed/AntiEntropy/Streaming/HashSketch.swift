import Primitives

/// An invertible Bloom filter: a node with a similar set of hashes recovers the difference from it. Its size depends
/// only on that difference (Eppstein et al., "What's the Difference?", 2011).
struct HashSketch {
    /// The exclusive or of some hashes, and of their checks.
    private struct Cell: Equatable {
        var hash: UInt64 = 0
        var check: UInt32 = 0
    }

    private var cells: [Cell]

    /// Each hash is in one cell of each section.
    private static let sectionCount: Int = 4

    init(_ hashes: [UInt64], cellCount: Int) {
        cells = [Cell](repeating: Cell(), count: max(1, cellCount / HashSketch.sectionCount) * HashSketch.sectionCount)
        for hash in hashes { toggle(hash) }
    }

    init(decoding body: [UInt8], cellCount: Int) throws(DecodingError) {
        self.init([], cellCount: cellCount)
        var reader: ByteReader = ByteReader(body.span.bytes)
        for index in cells.indices {
            cells[index] = Cell(hash: try reader.readUInt64(), check: try reader.readUInt32())
        }
    }

    /// Returns a size that nearly always suffices.
    static func cellCount(forDifferences count: Int) -> Int { 2 * count + 32 }

    func write(to writer: inout ByteWriter) {
        for cell in cells {
            writer.write(cell.hash)
            writer.write(cell.check)
        }
    }

    /// Returns the hashes that are in only one of the two sets, or nil if the sketch is too small.
    func difference(from other: [UInt64]) -> [UInt64]? {
        var rest: HashSketch = self
        for hash in other { rest.toggle(hash) }
        var found: [UInt64] = []
        var candidates: [Int] = Array(cells.indices)
        // Each hash empties a cell for good, unless the sketch is corrupt.
        while found.count < cells.count, let candidate = candidates.popLast() {
            let cell: Cell = rest.cells[candidate]
            guard cell != Cell(), cell.check == HashSketch.check(cell.hash) else { continue }
            found.append(cell.hash)
            rest.toggle(cell.hash)
            for section in 0..<HashSketch.sectionCount { candidates.append(index(of: cell.hash, in: section)) }
        }
        return rest.cells.allSatisfy { $0 == Cell() } ? found : nil
    }

    private mutating func toggle(_ hash: UInt64) {
        let check: UInt32 = HashSketch.check(hash)
        for section in 0..<HashSketch.sectionCount {
            let index: Int = index(of: hash, in: section)
            cells[index].hash ^= hash
            cells[index].check ^= check
        }
    }

    private func index(of hash: UInt64, in section: Int) -> Int {
        let width: Int = cells.count / HashSketch.sectionCount
        return section * width + (Int((hash >> UInt64(16 * section)) & 0xFFFF) * width) >> 16
    }

    private static func check(_ hash: UInt64) -> UInt32 {
        let mixed: UInt64 = (hash ^ (hash >> 33)) &* 0xFF51_AFD7_ED55_8CCD
        return UInt32(((mixed ^ (mixed >> 33)) &* 0xC4CE_B9FE_1A85_EC53) >> 32)
    }
}
