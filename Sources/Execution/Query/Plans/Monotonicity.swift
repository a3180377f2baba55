import CQL
import DataModel

/// Groups are formed from adjacent rows, so the function in GROUP BY must give equal values only for adjacent keys.
extension CompiledSelector {
    /// Monotonic in their first argument when the others are constant.
    private static let monotonicFunctions: Set<String> = [
        "floor", "round", "_negate", "_divide", "to_date", "todate", "to_timestamp",
        "totimestamp", "to_unix_timestamp", "tounixtimestamp", "min_timeuuid", "mintimeuuid", "max_timeuuid",
        "maxtimeuuid",
    ]
    /// Monotonic in either operand when the other is constant.
    private static let monotonicOperators: Set<String> = ["_add", "_substract", "_multiply"]
    private static let integerTypesBySize: [CQLType] = [.tinyint, .smallint, .int, .bigint]

    /// Whether equal results are adjacent when rows are sorted by the one column that this selector reads.
    var keepsEqualValuesAdjacent: Bool {
        // Another representation of the same value is equal exactly when the value is.
        if case .call(let function, let arguments) = self, arguments.count == 1,
            function.shortName.hasSuffix("blob") || function.shortName.hasPrefix("blob")
                || function.shortName.hasSuffix("json")
        {
            // Several blobs can decode to the same value of these types.
            if [.decimal, .varint, .boolean].contains(function.returnType) { return false }
            return arguments[0].isMonotonic && !arguments[0].hasDecimals
        }
        return isMonotonic
    }

    private var isMonotonic: Bool {
        if case .column = self { return true }
        guard case .call(let function, let arguments) = self else { return false }
        let varying: [Int] = arguments.indices.filter { !arguments[$0].columns.isEmpty }
        let name: String = function.shortName
        // `c - c % n` rounds to a multiple of n.
        if name == "_substract", case .call(let inner, let operands) = arguments[1],
            inner.shortName == "_modulo", arguments[0].isSame(as: operands[0]), operands[1].columns.isEmpty
        {
            return arguments[0].isMonotonic
        }
        guard varying.count == 1, arguments[varying[0]].isMonotonic else { return false }
        if name.hasPrefix("cast") {
            if [.text, .ascii].contains(function.returnType) { return !arguments[0].hasDecimals }
            return !Self.wraps(from: arguments[0].type ?? function.argumentTypes[0], to: function.returnType)
        }
        if let duration = addedDuration {
            // A bound duration is checked when the statement runs.
            guard case .term(.constant(let bytes?)) = duration else { return true }
            return !Self.hasMonths(bytes)
        }
        // Logarithms of negative integers are 0, and powers of small integers wrap.
        if ["exp", "log", "log10"].contains(name) { return !Self.integerTypesBySize.contains(function.returnType) }
        return Self.monotonicOperators.contains(name) || varying[0] == 0 && Self.monotonicFunctions.contains(name)
    }

    /// Rejects bound values for which the function is not monotonic.
    func checkMonotonic(with bindings: Bindings) throws {
        if let duration = addedDuration, let bytes = try SelectorEvaluation.value(duration, bindings, aggregates: []),
            Self.hasMonths(bytes)
        {
            throw CQLError.invalid(
                message: "Only monotonic functions are supported in the GROUP BY clause, and adding months is not one")
        }
        guard case .call(_, let arguments) = self else { return }
        for argument in arguments where !argument.columns.isEmpty { try argument.checkMonotonic(with: bindings) }
    }

    /// The duration that this selector adds to a timestamp, or subtracts from it.
    private var addedDuration: CompiledSelector? {
        guard case .call(let function, let arguments) = self, function.argumentTypes == [.timestamp, .duration],
            Self.monotonicOperators.contains(function.shortName)
        else { return nil }
        return arguments[1]
    }

    /// Adding months maps the last days of a month to one day, and keeps their times.
    private static func hasMonths(_ duration: [UInt8]) -> Bool {
        ((try? CQLDuration(duration.span.bytes))?.months ?? 0) != 0
    }

    /// Whether equal values can have different scales, which their text or bytes would show.
    private var hasDecimals: Bool { type.map { ByteComparableEncoding($0).hasDecimals } ?? false }

    /// Returns false if equality is unknown, as for bind markers.
    private func isSame(as other: CompiledSelector) -> Bool {
        switch (self, other) {
        case (.column(let left), .column(let right)): left === right
        case (.term(.constant(let left)), .term(.constant(let right))): left == right
        case (.call(let left, let leftArguments), .call(let right, let rightArguments)):
            left.name == right.name && leftArguments.elementsEqual(rightArguments) { $0.isSame(as: $1) }
        default: false
        }
    }

    /// The selector's own type, before any conversion to a parameter type.
    private var type: CQLType? {
        switch self {
        case .column(let column): column.type
        case .call(let function, _): function.returnType
        default: nil
        }
    }

    /// Whether a cast drops the high bits of large values. Floating-point numbers saturate at int and bigint instead.
    private static func wraps(from source: CQLType, to target: CQLType) -> Bool {
        if source == .decimal, target == .varint { return true }
        guard let targetRank = integerTypesBySize.firstIndex(of: target) else { return false }
        if source == .float || source == .double { return target == .tinyint || target == .smallint }
        if source == .timestamp { return target != .bigint }
        return integerTypesBySize.firstIndex(of: source).map { $0 > targetRank } ?? true
    }
}
