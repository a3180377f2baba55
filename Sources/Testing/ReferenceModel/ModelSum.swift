/// A sum of products, such as `x.a * 1.1 - x.b + 3`.
///
/// It has no typing rules: its value is the exact one. Factors have at most two decimal places.
package struct ModelSum: Sendable {
    package enum Factor: Sendable {
        /// Only in a transaction.
        case column(ModelColumn)
        case constant(ModelValue)
        /// An integer column and a literal in parentheses, such as `(x.a / 16)`. Only in a transaction.
        case integer(ModelColumn, IntegerOperator, Int64)
    }

    package enum IntegerOperator: String, Sendable {
        case subtract = "-"
        case divide = "/"
        case remainder = "%"

        /// Returns nil unless the value is an `int` or a `bigint`.
        func result(of value: ModelValue?, and literal: Int64) -> ModelValue? {
            if case .int(let number) = value { return result(of: .bigint(Int64(number)), and: literal) }
            guard case .bigint(let number) = value else { return nil }
            return switch self {
            case .subtract: .bigint(number - literal)
            case .divide: .bigint(number / literal)
            case .remainder: .bigint(number % literal)
            }
        }
    }

    package struct Product: Sendable {
        let isSubtracted: Bool
        /// One or two.
        let factors: [Factor]

        package init(isSubtracted: Bool, factors: [Factor]) {
            self.isSubtracted = isSubtracted
            self.factors = factors
        }
    }

    /// How a sum changes a column.
    package enum Use: Sendable, CaseIterable {
        /// `c = a - b`, `c += a - b` and `c -= a - b`.
        case assigned, added, subtracted
        /// `c = c - a - b`.
        case continued
    }

    let products: [Product]

    package init(_ products: [Product]) {
        self.products = products
    }

    /// Returns the value in units of `1 / ModelValue.unitsPerOne`, or nil if a column is null.
    func units(in row: [String: ModelValue]) -> Int64? {
        var sum: Int64 = 0
        for product in products {
            var result = Int128(ModelValue.unitsPerOne)
            for factor in product.factors {
                let value: ModelValue? =
                    switch factor {
                    case .column(let column): row[column.name]
                    case .constant(let constant): constant
                    case .integer(let column, let operation, let literal):
                        operation.result(of: row[column.name], and: literal)
                    }
                guard let units = value?.units else { return nil }
                result = result * Int128(units) / Int128(ModelValue.unitsPerOne)
            }
            sum += Int64(product.isSubtracted ? -result : result)
        }
        return sum
    }

    /// Returns the new value of a column.
    func result(_ use: Use, for column: ModelColumn, in row: [String: ModelValue]) -> ModelValue? {
        guard let sum = units(in: row), let start = use == .assigned ? 0 : row[column.name]?.units else { return nil }
        return ModelValue(units: use == .subtracted ? start - sum : start + sum, as: column.type)
    }
}

/// Numbers in fixed point.
extension ModelValue {
    static let decimalPlaceCount: Int = 4
    package static let unitsPerOne: Int64 = 10_000

    /// Integers wrap around.
    package init(units: Int64, as type: ModelType) {
        let whole: Int64 = units / ModelValue.unitsPerOne
        let real: Double = Double(units) / Double(ModelValue.unitsPerOne)
        self =
            switch type {
            case .tinyint: .tinyint(Int8(truncatingIfNeeded: whole))
            case .smallint: .smallint(Int16(truncatingIfNeeded: whole))
            case .int: .int(Int32(truncatingIfNeeded: whole))
            case .varint: .varint(whole)
            case .float: .float(Float(real))
            case .double: .double(real.bitPattern)
            case .decimal: .decimal(units: units)
            default: .bigint(whole)
            }
    }

    /// Decodes a decimal of any scale. Returns nil if it is not a whole number of units.
    init?(decimal bytes: [UInt8]) {
        guard (5...14).contains(bytes.count), case .int(let scale) = ModelValue(Array(bytes[..<4]), as: .int),
            (-8...24).contains(scale)
        else { return nil }
        var number: Int128 = bytes[4...].reduce(bytes[4] < 0x80 ? 0 : -1) { $0 << 8 | Int128($1) }
        number *= Int128(ModelValue.unitsPerOne)
        let power: Int128 = (0..<abs(scale)).reduce(1) { power, _ in power * 10 }
        guard scale < 0 || number.isMultiple(of: power),
            let units = Int64(exactly: scale < 0 ? number * power : number / power)
        else { return nil }
        self = .decimal(units: units)
    }

    /// Nil unless the value is a number.
    var units: Int64? {
        switch self {
        case .tinyint(let number): Int64(number) * ModelValue.unitsPerOne
        case .smallint(let number): Int64(number) * ModelValue.unitsPerOne
        case .int(let number): Int64(number) * ModelValue.unitsPerOne
        case .bigint(let number), .varint(let number): number * ModelValue.unitsPerOne
        case .float(let number): Int64(exactly: Double(number) * Double(ModelValue.unitsPerOne))
        case .double(let bits): Int64(exactly: Double(bitPattern: bits) * Double(ModelValue.unitsPerOne))
        case .decimal(let units): units
        default: nil
        }
    }
}
