import CQL
import DataModel

extension CQLType {
    /// Whether it is, or has a part of, type `duration`.
    var holdsDurations: Bool { kind == .duration || parts.contains(where: \.holdsDurations) }

    func refuseCompositeRange() throws(CQLError) {
        guard hasCompositeOrder else { return }
        throw .invalid(
            message: "Slice restrictions are not supported on CompositeType and DynamicCompositeType; use a tuple")
    }

    /// How errors call columns of such a type.
    var durationsText: String {
        switch self {
        case .list, .set, .map: "collections containing durations"
        case .tuple: "tuples containing durations"
        case .userDefined: "UDTs containing durations"
        case .vector: "vectors containing durations"
        default: "duration columns"
        }
    }
}
