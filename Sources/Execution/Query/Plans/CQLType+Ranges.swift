import CQL
import DataModel

extension CQLType {
    var isCollection: Bool { kind == .list || kind == .set || kind == .map }

    /// Whether the type is or contains `duration`.
    package var containsDurations: Bool { kind == .duration || parts.contains(where: \.containsDurations) }

    func rejectCompositeRange() throws(CQLError) {
        guard hasCompositeOrder else { return }
        throw .invalid(
            message: "Slice restrictions are not supported on CompositeType and DynamicCompositeType; use a tuple")
    }

    /// The description of such columns in error messages.
    package var durationsText: String {
        switch self {
        case .list, .set, .map: "collections containing durations"
        case .tuple: "tuples containing durations"
        case .userDefined: "UDTs containing durations"
        case .vector: "vectors containing durations"
        default: "duration columns"
        }
    }
}
