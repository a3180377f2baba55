import DataModel
public import Driver

/// A statement and the values for its bind markers.
///
/// Write it as a string with interpolated values. The values are bound and never inserted into the text, so they cannot
/// be interpreted as CQL:
///
///     let statement: CQLStatement = "SELECT name FROM characters WHERE code_point = \(number)"
///     statement.text      // SELECT name FROM characters WHERE code_point = ?
///
/// Table and column names cannot be bound. Insert them with `\(identifier:)`, which quotes them. Insert raw CQL with
/// `\(unsafe:)`, which does not. An interpolated statement contributes both its text and its values.
public struct CQLStatement: Sendable, ExpressibleByStringInterpolation, CustomStringConvertible {
    /// The text with a `?` for each value.
    public let text: String
    /// The values in marker order; nil is null.
    public let values: [(any CQLEncodable)?]

    /// - Parameter text: raw CQL with a `?` for each of `values`. It must not contain untrusted input.
    public init(unsafeText text: String, values: [(any CQLEncodable)?] = []) {
        self.text = text
        self.values = values
    }

    public init(stringLiteral text: String) {
        self.init(unsafeText: text)
    }

    public init(stringInterpolation parts: StringInterpolation) {
        self.init(unsafeText: parts.text, values: parts.values)
    }

    /// The text; values are not shown.
    public var description: String { text }

    /// Collects the text and the values of an interpolated statement.
    public struct StringInterpolation: StringInterpolationProtocol {
        var text = ""
        var values: [(any CQLEncodable)?] = []

        public init(literalCapacity: Int, interpolationCount: Int) {
            text.reserveCapacity(literalCapacity + interpolationCount)
            values.reserveCapacity(interpolationCount)
        }

        public mutating func appendLiteral(_ literal: String) {
            text += literal
        }

        /// Binds a value.
        public mutating func appendInterpolation(_ value: some CQLEncodable) {
            bind(value)
        }

        /// Binds a value, or null.
        public mutating func appendInterpolation(_ value: (some CQLEncodable)?) {
            bind(value)
        }

        /// Binds a value whose type is known only at run time, or null.
        public mutating func appendInterpolation(_ value: (any CQLEncodable)?) {
            bind(value)
        }

        /// Binds a value of your own type: a structure as a user-defined type, an enumeration as its raw value.
        @_disfavoredOverload
        public mutating func appendInterpolation(_ value: some Encodable & Sendable) {
            bind(EncodedValue(value))
        }

        /// Inserts a statement fragment with its values.
        public mutating func appendInterpolation(_ part: CQLStatement) {
            text += part.text
            values += part.values
        }

        /// Inserts the name of a keyspace, table, column or type in double quotes, which makes it case-sensitive.
        public mutating func appendInterpolation(identifier name: String) {
            text += CQLIdentifier.quoted(name)
        }

        /// Inserts raw CQL. It must not contain untrusted input.
        public mutating func appendInterpolation(unsafe cql: String) {
            text += cql
        }

        private mutating func bind(_ value: (any CQLEncodable)?) {
            text += "?"
            values.append(value)
        }
    }
}
