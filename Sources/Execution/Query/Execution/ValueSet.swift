import DataModel

/// A set of values that uses the ordering of their type, in which equal values can have different bytes.
struct ValueSet {
    private let form: ByteComparableEncoding
    private let sorted: [[UInt8]]
    private let exact: Set<[UInt8]>?

    /// - Parameter comparesScales: whether the scales of decimals must match. As in Cassandra, removing 1.0 from a list
    ///   leaves 1.00.
    init(_ values: [[UInt8]], _ form: ByteComparableEncoding, comparesScales: Bool = true) {
        self.form = form
        self.exact = comparesScales && form.kind == .decimal ? Set(values) : nil
        self.sorted = Restrictions.sortedUnique(values, form)
    }

    func contains(_ value: [UInt8]) -> Bool {
        if let exact { return exact.contains(value) }
        var range: Range<Int> = sorted.indices
        while !range.isEmpty {
            let middle: Int = range.lowerBound + range.count / 2
            let order: Int = form.order(value, sorted[middle])
            if order == 0 { return true }
            range = order < 0 ? range.lowerBound..<middle : middle + 1..<range.upperBound
        }
        return false
    }
}
