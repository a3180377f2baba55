import CQL
import DataModel
import Driver

/// A value encoded for its bind marker once, however many nodes the request is sent to.
struct MarkerBoundValue: CQLEncodable {
    private let value: (any CQLEncodable)?
    private let type: CQLType
    private let bound: BoundValue

    /// - Throws: `ClientError.invalidValue`, which names the column, if the value does not fit the marker's type.
    init(_ value: (any CQLEncodable)?, for marker: ColumnSpecification) throws {
        self.value = value
        self.type = marker.type
        do {
            self.bound = try value?.boundValue(as: marker.type) ?? .null
        } catch let ClientError.invalidValue(reason) {
            throw ClientError.invalidValue("the value for \(marker.name): \(reason)")
        }
    }

    /// Encodes the value again if the type differs, as it may after the table was dropped and recreated.
    func boundValue(as type: CQLType?) throws -> BoundValue {
        if type == self.type { return bound }
        return try value?.boundValue(as: type) ?? .null
    }
}

extension CQLStatement {
    /// The first words of statements that accept names but no bind values.
    private static let verbsWithoutValues: Set<String> = [
        "alter", "create", "drop", "grant", "revoke", "truncate", "use",
    ]

    /// The values for the markers of the prepared statement.
    ///
    /// - Throws: `ClientError.wrongValueCount`, `.invalidValue`.
    func boundValues(for markers: [ColumnSpecification]) throws -> [(any CQLEncodable)?] {
        guard markers.count == values.count else {
            if text.contains("'?'") {
                throw ClientError.invalidValue("an interpolated value is inside quotes: remove the quotes")
            }
            throw ClientError.wrongValueCount(expected: markers.count, given: values.count)
        }
        return try zip(values, markers).map { value, marker in try MarkerBoundValue(value, for: marker) }
    }

    /// - Throws: `ClientError.invalidValue` if the statement cannot have bind values.
    func checkAllowsBindValues() throws {
        let verb: String = text.drop { $0.isWhitespace }.prefix { $0.isLetter }.lowercased()
        guard CQLStatement.verbsWithoutValues.contains(verb) else { return }
        throw ClientError.invalidValue(
            "\(verb.uppercased()) takes names, not values: write \\(identifier: name) for a name")
    }
}
