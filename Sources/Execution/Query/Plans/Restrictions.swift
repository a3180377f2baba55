package import CQL
package import DataModel
import Primitives

/// The values of an IN: listed individually, or bound as one list.
package enum Membership: Sendable {
    case expressions([Expression])
    /// A list value, whose elements are validated individually.
    case list(Expression, element: CQLType)

    package func values(_ bindings: borrowing Bindings, named name: String) throws(CQLError) -> [[UInt8]] {
        switch self {
        case .expressions(let expressions):
            var values: [[UInt8]] = []
            for expression in expressions {
                let value: TermValue = try expression.evaluate(bindings)
                guard let bytes = value.bytes else { throw Restrictions.missingValueError(name, isNull: value.isNull) }
                values.append(bytes)
            }
            return values
        case .list(let expression, _):
            switch try expression.evaluate(bindings) {
            case .null: throw .invalid(message: "Invalid null value for IN restriction")
            case .unset: throw .invalid(message: "Invalid unset value for column \(name)")
            case .bytes(let bytes): return try Membership.elements(bytes)
            }
        }
    }

    static func elements(_ bytes: [UInt8]) throws(CQLError) -> [[UInt8]] {
        do throws(DecodingError) {
            var reader = try CollectionReader(bytes.span.bytes)
            var values: [[UInt8]] = []
            while let element = try reader.next() { values.append([UInt8](copying: element)) }
            return values
        } catch { throw .invalid(message: "Not enough bytes to read a list") }
    }
}

/// The restriction on one primary key column.
package enum KeyRestriction: Sendable {
    case equal(Expression)
    case isIn(Membership)
}

/// One end of a range of clustering keys, or of tokens.
package struct RangeBound: Sendable {
    /// One value for each column of the range, starting at its first column.
    package var values: [Expression]
    package var isInclusive: Bool
}

/// The final, range part of a clustering restriction: over one column, or over several compared as a tuple.
package struct ClusteringRange: Sendable {
    /// The position of the range's first column.
    package var position: Int
    package var lower: RangeBound?
    package var upper: RangeBound?
}

/// A multi-column equality or IN on clustering columns.
package struct ClusteringTuples: Sendable {
    package var columnCount: Int
    package var choices: [[Expression]]
    /// A bound list of tuples, instead of `choices`.
    package var list: Expression?
}

/// A part of a clustering restriction that specifies exact values.
package enum ClusteringPart: Sendable {
    case column(KeyRestriction)
    case tuples(ClusteringTuples)

    package var columnCount: Int {
        switch self {
        case .column: 1
        case .tuples(let tuples): tuples.columnCount
        }
    }
}

/// The clustering restrictions from the first multi-column restriction onward.
package struct ClusteringTail: Sendable {
    package var parts: [ClusteringPart] = []

    package var columnCount: Int { parts.reduce(0) { $0 + $1.columnCount } }
}

/// The restrictions of a WHERE clause, grouped by how they are applied: by token, by clustering order, or as filters.
package struct Restrictions: Sendable {
    /// One per partition key column if all of them have an equality or IN. Otherwise empty.
    package var partitionKey: [KeyRestriction] = []
    package var tokenLower: RangeBound?
    package var tokenUpper: RangeBound?
    /// The equalities and INs on a prefix of the clustering columns.
    package var clustering: [KeyRestriction] = []
    /// The restrictions on the following columns, if any is a multi-column restriction.
    package var clusteringTuples: ClusteringTail?
    package var clusteringRange: ClusteringRange?
    /// How many clustering values a write to a dense table omits at the end of the key.
    var omittedClusteringCount: Int = 0
    /// The restrictions that the primary key cannot serve.
    package var filters: [Filter] = []
    /// The ORs, which refer to `filters` by index.
    var disjunctions: [Conjunct<Int>] = []
    /// Whether the statement has ALLOW FILTERING.
    var allowsFiltering: Bool = false

    package init() {}

    package var namesPartitions: Bool { !partitionKey.isEmpty }
    package var hasTokenRange: Bool { tokenLower != nil || tokenUpper != nil }
    package var restrictsClustering: Bool { exactClusteringCount > 0 || clusteringRange != nil }
    /// The number of leading clustering columns that are restricted to exact values.
    package var exactClusteringCount: Int { clustering.count + (clusteringTuples?.columnCount ?? 0) }

    /// Whether clustering columns may be restricted by IN.
    var listsRows: Bool {
        clusteringTuples != nil || clustering.contains { if case .isIn = $0 { true } else { false } }
    }

    /// Whether the restrictions select at most one partition, by key.
    package var namesOnePartition: Bool {
        namesPartitions
            && partitionKey.allSatisfy {
                if case .equal = $0 { return true }
                return false
            }
    }

    /// Evaluates an expression that must not be null or unset.
    ///
    /// - Parameter isPartition: whether the column is part of the partition key, where unset counts as null.
    package static func required(
        _ expression: Expression, _ bindings: borrowing Bindings, named name: String, isPartition: Bool = false
    ) throws(CQLError) -> [UInt8] {
        switch try expression.evaluate(bindings) {
        case .bytes(let bytes): return bytes
        case .null: throw missingValueError(name, isNull: true)
        case .unset: throw missingValueError(name, isNull: isPartition)
        }
    }

    package static func missingValueError(_ name: String, isNull: Bool) -> CQLError {
        .invalid(
            message: isNull
                ? "Invalid null value in condition for column \(name)" : "Invalid unset value for column \(name)")
    }
}

extension Restrictions {
    /// Returns the keys of the selected partitions, sorted by their columns' types and without duplicates.
    package func partitionKeys(_ table: CompiledTable, _ bindings: borrowing Bindings) throws(CQLError) -> [[UInt8]] {
        var choices: [[[UInt8]]] = []
        for (index, restriction) in partitionKey.enumerated() {
            let column = table.partitionKey[index]
            switch restriction {
            case .equal(let expression):
                let value: [UInt8] = try Restrictions.required(
                    expression, bindings, named: column.name, isPartition: true)
                // JSON can produce an empty value that no client could bind to find the row.
                if value.isEmpty, column.type == .tinyint || column.type == .smallint {
                    try Expression.check(value, column.validator)
                }
                choices.append([value])
            case .isIn(let membership):
                let values = try membership.values(bindings, named: column.name)
                for value in values { try Expression.check(value, column.validator) }
                choices.append(Restrictions.sortedUnique(values, column.form))
            }
        }
        for index in table.views.paddedPositions where index < choices.count {
            let form: ByteComparableEncoding = table.partitionKey[index].form
            let padded: [[UInt8]] = choices[index].map { ViewKeyPadding.padded($0, form: form) }
            choices[index] = Restrictions.sortedUnique(padded, form)
        }
        if choices.count == 1 {
            // A single column needs no encoding.
            try Restrictions.checkCombinations(1, choices[0].count)
            for key in choices[0] {
                if !(1...PartitionKey.maximumByteCount).contains(key.count) {
                    _ = try Restrictions.partitionKey([key], table)
                }
                try bindings.meter.add(512 + key.count)
            }
            return choices[0]
        }
        var keys: [[[UInt8]]] = [[]]
        for values in choices {
            try Restrictions.checkCombinations(keys.count, values.count)
            keys = keys.flatMap { prefix in values.map { prefix + [$0] } }
        }
        var encoded: [[UInt8]] = []
        var byteCount: Int = 0
        for key in keys {
            let bytes: [UInt8] = try Restrictions.partitionKey(key, table)
            try Restrictions.addKeyBytes(bytes.count, to: &byteCount)
            try bindings.meter.add(512 + bytes.count)
            encoded.append(bytes)
        }
        return encoded
    }

    /// The maximum number of combinations of IN values in one statement.
    static let combinationLimit = 65_535

    static func checkCombinations(_ prefixes: Int, _ values: Int) throws(CQLError) {
        guard prefixes * values <= combinationLimit else {
            throw .invalid(
                message: "The IN restrictions have \(prefixes * values) combinations of values; at most "
                    + "\(combinationLimit) are allowed")
        }
    }

    /// The maximum total size of all combinations. Each one repeats the values of the other key columns.
    private static let combinationByteLimit: Int = 128 << 20

    static func addKeyBytes(_ byteCount: Int, to total: inout Int) throws(CQLError) {
        total += byteCount
        guard total <= combinationByteLimit else {
            throw .invalid(
                message: "The keys of the IN restrictions are larger than \(combinationByteLimit) bytes in total")
        }
    }

    /// Encodes a partition key from its components.
    package static func partitionKey(_ components: [[UInt8]], _ table: CompiledTable) throws(CQLError) -> [UInt8] {
        var writer = ByteWriter()
        try checkKeyLength(components.reduce(0) { $0 + $1.count })
        for component in components {
            if components.count == 1 {
                guard !component.isEmpty || table.views.isView else { throw .invalid(message: "Key may not be empty") }
                writer.write(component)
            } else {
                PartitionKey.appendComponent(component.span.bytes, to: &writer)
            }
        }
        try checkKeyLength(writer.count)
        return writer.array()
    }

    /// Rejects a partition key or clustering key that is too long.
    @inline(__always)
    static func checkKeyLength(_ byteCount: Int) throws(CQLError) {
        guard byteCount <= PartitionKey.maximumByteCount else {
            throw .invalid(
                message: "Key length of \(byteCount) is longer than maximum of \(PartitionKey.maximumByteCount)")
        }
    }

    static func sortedUnique(_ values: [[UInt8]], _ form: ByteComparableEncoding) -> [[UInt8]] {
        if values.count < 2 { return values }
        let sorted: [[UInt8]] = values.sorted {
            // Values that compare equal can have different bytes, such as 1.0 and 1.00.
            let order: Int = form.order($0.span.bytes, $1.span.bytes)
            return order != 0 ? order < 0 : $0.lexicographicallyPrecedes($1)
        }
        var unique: [[UInt8]] = []
        unique.reserveCapacity(sorted.count)
        for value in sorted where unique.last != value { unique.append(value) }
        return unique
    }

    /// Returns the smallest and largest token of the token range, or nil if it is empty.
    package func tokenRange(_ bindings: borrowing Bindings) throws(CQLError) -> (first: Int64, last: Int64)? {
        var first = Int64.min
        var last = Int64.max
        if let lower = tokenLower {
            let value = try Restrictions.token(lower, bindings)
            if lower.isInclusive { first = value } else if value == .max { return nil } else { first = value + 1 }
        }
        if let upper = tokenUpper {
            let value = try Restrictions.token(upper, bindings)
            // The minimum token as an upper bound means the end of the ring. Drivers write the last range that way.
            if value != .min { last = upper.isInclusive ? value : value - 1 }
        }
        return first <= last ? (first, last) : nil
    }

    private static func token(_ bound: RangeBound, _ bindings: borrowing Bindings) throws(CQLError) -> Int64 {
        let bytes = try required(bound.values[0], bindings, named: "token")
        var reader = ByteReader(bytes.span.bytes)
        do throws(DecodingError) {
            return try reader.readInt64()
        } catch { throw .invalid(message: "Invalid token value") }
    }
}
