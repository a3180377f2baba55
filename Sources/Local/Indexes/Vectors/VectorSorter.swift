/// Assigns vectors to their lists.
struct VectorSorter {
    /// The encoded groups of one list, each with its clustering key in the index file.
    typealias Groups = [(rowKey: [UInt8], value: [UInt8])]

    let lists: VectorLists
    private var open: [VectorGroupWriter]
    private var full: [Groups]
    private var groupCount = 0
    /// The number of the open group of each list.
    private var openNumbers: [Int]
    private(set) var positions: [RowLocator.Entry] = []
    /// How often the groups have been removed.
    private(set) var runCount: Int = 0
    private(set) var byteCount = 0

    init(_ lists: VectorLists, _ form: VectorGroup.Form) {
        self.lists = lists
        self.openNumbers = Array(repeating: 0, count: lists.count)
        self.open = Array(repeating: VectorGroupWriter(form), count: lists.count)
        self.full = Array(repeating: [], count: lists.count)
    }

    mutating func add(_ vector: [Float], at rowKey: [UInt8], expiry: IndexExpiry) {
        let list: Int = vector.withUnsafeBufferPointer { numbers in
            numbers.baseAddress.map { unsafe lists.list(of: $0) } ?? 0
        }
        if open[list].isEmpty { (openNumbers[list], groupCount) = (groupCount, groupCount + 1) }
        let position: UInt64 = VectorEntries.position(list: list, group: openNumbers[list], index: open[list].count)
        positions.append((rowKey.withUnsafeBytes { RowNumber.of($0) }, position))
        let before: Int = open[list].byteCount
        open[list].add(vector, at: rowKey, from: lists.centroid(list), expiry: expiry)
        byteCount += open[list].byteCount - before + 48
        if open[list].isFull { close(list) }
    }

    private mutating func close(_ list: Int) {
        full[list].append((VectorEntries.groupKey(openNumbers[list]), open[list].finish(dimension: lists.dimension)))
    }

    /// Removes and returns the groups of every list.
    mutating func removeGroups() -> [Groups] {
        for list in open.indices where !open[list].isEmpty { close(list) }
        defer {
            full = Array(repeating: [], count: lists.count)
            (byteCount, positions, runCount) = (0, [], runCount + 1)
        }
        return full
    }
}
