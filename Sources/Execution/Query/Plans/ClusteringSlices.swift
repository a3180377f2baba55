package import CQL
import DataModel
import Primitives
package import Storage

/// Converts clustering restrictions to ranges of byte-comparable keys.
extension Restrictions {
    /// Returns the requested row ranges, ascending and without overlap.
    ///
    /// - Parameter limitsLength: whether to enforce the key length limit, as writes must. A read may use an overlong
    ///   key, and simply finds no row.
    package func slices(
        _ table: CompiledTable, _ bindings: borrowing Bindings, limitsLength: Bool = false
    ) throws(CQLError) -> [ClusteringSlice] {
        if table.clustering.isEmpty { return [.row([])] }
        let (prefixes, position): ([ClusteringPrefix], Int) = try self.prefixes(table, bindings)
        if limitsLength { for prefix in prefixes { try Restrictions.checkKeyLength(prefix.valueByteCount) } }
        if limitsLength, position > 0, prefixes.contains(where: { $0.valueByteCount == 0 }) {
            try table.clustering[0].checkEmptyKey()
        }
        let keys: [[UInt8]] = Restrictions.ascending(prefixes.map(\.key))
        guard let range = clusteringRange else {
            let areRows: Bool = position == table.clustering.count
            return keys.map { areRows ? .row($0) : ClusteringSlice(start: $0, end: ClusteringBound.after($0)) }
        }
        var slices: [ClusteringSlice] = []
        var byteCount: Int = 0
        for key in keys {
            for slice in try ranges(range, below: key, table, bindings) {
                try Restrictions.addKeyBytes(max(slice.start.count, slice.end.count), to: &byteCount)
                slices.append(slice)
            }
        }
        try Restrictions.checkCombinations(1, slices.count)
        return slices
    }

    /// Returns the clustering values as they were written, by byte-comparable key. The first of equal values wins.
    func writtenValues(_ table: CompiledTable, _ bindings: borrowing Bindings) throws(CQLError) -> [[UInt8]: [[UInt8]]]
    {
        let all: [ClusteringPrefix] = try prefixes(table, bindings, keepsValues: true).all
        return Dictionary(all.map { ($0.key, $0.values ?? []) }, uniquingKeysWith: { first, _ in first })
    }

    private func prefixes(
        _ table: CompiledTable, _ bindings: borrowing Bindings, keepsValues: Bool = false
    ) throws(CQLError) -> (all: [ClusteringPrefix], columnCount: Int) {
        var prefixes: [ClusteringPrefix] = [ClusteringPrefix(values: keepsValues ? [] : nil)]
        var position = 0
        // Leading equalities have a single combination.
        while position < clustering.count, case .equal(let expression) = clustering[position] {
            let column: CompiledColumn = table.clustering[position]
            try prefixes[0].append(
                try Restrictions.required(expression, bindings, named: column.name), column, bindings.meter)
            position += 1
        }
        for part in clustering[position...].map(ClusteringPart.column) + (clusteringTuples?.parts ?? []) {
            let columns: ArraySlice<CompiledColumn> = table.clustering[position..<(position + part.columnCount)]
            let choices: [[[UInt8]]] = try Restrictions.choices(part, columns, bindings)
            try Restrictions.checkCombinations(prefixes.count, choices.count)
            var extended: [ClusteringPrefix] = []
            extended.reserveCapacity(prefixes.count * choices.count)
            var byteCount: Int = 0
            for prefix in prefixes {
                for choice in choices {
                    let longer: ClusteringPrefix = try prefix.appending(choice, columns, bindings.meter)
                    try Restrictions.addKeyBytes(longer.key.count, to: &byteCount)
                    extended.append(longer)
                }
            }
            prefixes = extended
            position += part.columnCount
        }
        for _ in 0..<omittedClusteringCount {
            for index in prefixes.indices { prefixes[index].key.append(ComparableEncoder.omittedComponent) }
        }
        return (prefixes, position + omittedClusteringCount)
    }

    /// A prefix of the clustering key of requested rows.
    private struct ClusteringPrefix {
        /// Byte-comparable.
        var key: [UInt8] = []
        /// The total size of the values before encoding.
        var valueByteCount = 0
        /// The values before encoding. Nil unless the caller needs them.
        var values: [[UInt8]]?

        func appending(_ values: [[UInt8]], _ columns: ArraySlice<CompiledColumn>, _ meter: WorkMeter) throws(CQLError)
            -> ClusteringPrefix
        {
            var longer: ClusteringPrefix = self
            for (value, column) in zip(values, columns) { try longer.append(value, column, meter) }
            return longer
        }

        mutating func append(_ value: [UInt8], _ column: CompiledColumn, _ meter: WorkMeter) throws(CQLError) {
            key = try Restrictions.appended(value, column, to: key, meter)
            valueByteCount += value.count
            values?.append(value)
        }
    }

    /// Appends one clustering column to a byte-comparable prefix.
    static func appended(
        _ value: [UInt8], _ column: CompiledColumn, to prefix: [UInt8], _ meter: WorkMeter
    ) throws(CQLError) -> [UInt8] {
        try meter.add(256 + prefix.count / 4)
        try meter.add(value, as: column.type)
        try Expression.check(value, column.validator)
        var writer = ByteWriter(capacity: prefix.count + value.count + 16)
        writer.write(prefix)
        do throws(InvalidValue) {
            try ComparableEncoder.append(
                value.span.bytes, form: column.form, descending: column.definition.isDescending, to: &writer)
        } catch { throw .invalid(message: error.description) }
        return writer.array()
    }

    private static func ascending(_ keys: [[UInt8]]) -> [[UInt8]] {
        if keys.count < 2 { return keys }
        var unique: [[UInt8]] = []
        unique.reserveCapacity(keys.count)
        for key in keys.sorted(by: { ByteOrder.precedes($0, $1) }) where unique.last != key { unique.append(key) }
        return unique
    }

    /// Returns each combination of values that a part allows for its columns.
    static func choices(
        _ part: ClusteringPart, _ columns: ArraySlice<CompiledColumn>, _ bindings: borrowing Bindings
    ) throws(CQLError) -> [[[UInt8]]] {
        var choices: [[[UInt8]]] = []
        switch part {
        case .column(.equal(let expression)):
            for column in columns { choices.append([try required(expression, bindings, named: column.name)]) }
        case .column(.isIn(let membership)):
            for column in columns { choices += try membership.values(bindings, named: column.name).map { [$0] } }
        case .tuples(let tuples):
            for choice in tuples.choices {
                var values: [[UInt8]] = []
                for (expression, column) in zip(choice, columns) {
                    values.append(try required(expression, bindings, named: column.name))
                }
                choices.append(values)
            }
            if let list = tuples.list {
                let bytes = try required(list, bindings, named: "in(\(columns.map(\.name).joined(separator: ",")))")
                for element in try Membership.elements(bytes) {
                    choices.append(try fields(element, columns.map(\.name)))
                }
            }
        }
        return choices
    }

    /// Returns the fields of a bound tuple, none of which may be null.
    static func fields(_ tuple: [UInt8], _ names: [String]) throws(CQLError) -> [[UInt8]] {
        var reader = TupleReader(tuple.span.bytes)
        var values: [[UInt8]] = []
        do {
            for name in names {
                guard let field = try reader.next() else {
                    throw CQLError.invalid(message: "Invalid null value in condition for column \(name)")
                }
                values.append([UInt8](copying: field))
            }
        } catch let error as CQLError { throw error } catch {
            throw .invalid(message: "Not enough bytes to read a tuple")
        }
        return values
    }

    /// Returns the slices under `prefix` that are between the range's bounds.
    private func ranges(
        _ range: ClusteringRange, below prefix: [UInt8], _ table: CompiledTable, _ bindings: borrowing Bindings
    ) throws(CQLError) -> [ClusteringSlice] {
        var slices: [ClusteringSlice] = [ClusteringSlice(start: prefix, end: ClusteringBound.after(prefix))]
        if let lower = range.lower {
            slices = Restrictions.intersection(
                slices, try side(lower, isLower: true, range.position, prefix, table, bindings))
        }
        if let upper = range.upper {
            slices = Restrictions.intersection(
                slices, try side(upper, isLower: false, range.position, prefix, table, bindings))
        }
        return slices
    }

    /// Returns the rows on one side of a bound. For `(a, b) > (x, y)` these are the rows with `a > x`, and those with
    /// `a = x` and `b > y`. The two slices are not adjacent if the columns have different clustering orders.
    private func side(
        _ bound: RangeBound, isLower: Bool, _ position: Int, _ prefix: [UInt8], _ table: CompiledTable,
        _ bindings: borrowing Bindings
    ) throws(CQLError) -> [ClusteringSlice] {
        let columns: [CompiledColumn] = Array(
            table.clustering[position..<min(position + bound.values.count, table.clustering.count)])
        let values = try boundValues(bound, columns, bindings)
        var slices: [ClusteringSlice] = []
        var equalPrefix = prefix
        for (column, value) in zip(columns, values) {
            let next = try Restrictions.appended(value, column, to: equalPrefix, bindings.meter)
            if isLower != column.definition.isDescending {
                slices.append(
                    ClusteringSlice(start: ClusteringBound.after(next), end: ClusteringBound.after(equalPrefix)))
            } else {
                slices.append(ClusteringSlice(start: equalPrefix, end: next))
            }
            equalPrefix = next
        }
        if bound.isInclusive {
            slices.append(ClusteringSlice(start: equalPrefix, end: ClusteringBound.after(equalPrefix)))
        }
        return Restrictions.union(slices)
    }

    private func boundValues(
        _ bound: RangeBound, _ columns: [CompiledColumn], _ bindings: borrowing Bindings
    ) throws(CQLError) -> [[UInt8]] {
        var values: [[UInt8]] = []
        for (expression, column) in zip(bound.values, columns) {
            values.append(try Restrictions.required(expression, bindings, named: column.name))
        }
        return values
    }

    static func union(_ slices: [ClusteringSlice]) -> [ClusteringSlice] {
        var merged: [ClusteringSlice] = []
        for slice in slices.sorted(by: { ByteOrder.precedes($0.start, $1.start) })
        where ByteOrder.precedes(slice.start, slice.end) {
            if let last = merged.last, !ByteOrder.precedes(last.end, slice.start) {
                let end = ByteOrder.precedes(last.end, slice.end) ? slice.end : last.end
                merged[merged.count - 1] = ClusteringSlice(start: last.start, end: end)
            } else {
                merged.append(slice)
            }
        }
        return merged
    }

    static func intersection(_ left: [ClusteringSlice], _ right: [ClusteringSlice]) -> [ClusteringSlice] {
        var shared: [ClusteringSlice] = []
        for a in left {
            for b in right {
                let start = ByteOrder.precedes(a.start, b.start) ? b.start : a.start
                let end = ByteOrder.precedes(a.end, b.end) ? a.end : b.end
                if ByteOrder.precedes(start, end) { shared.append(ClusteringSlice(start: start, end: end)) }
            }
        }
        return shared
    }
}
