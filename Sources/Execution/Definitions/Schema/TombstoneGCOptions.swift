internal import CQL
internal import Query

/// Validates the `tombstone_gc` option.
enum TombstoneGCOptions {
    private static let modes: [String] = ["timeout", "repair", "immediate", "disabled"]
    private static let delayOptionName = "propagation_delay_in_seconds"

    /// Validates the map and returns it with its mode in lowercase.
    static func normalized(_ map: [String: String]) throws(CQLError) -> [String: String] {
        var options: [String: String] = [:]
        for (key, value) in map.sorted(by: { $0.key < $1.key }) {
            switch key {
            case "mode":
                guard modes.contains(value.lowercased()) else {
                    throw .configError(message: "Invalid value for tombstone_gc option mode: \(value)")
                }
                options[key] = value.lowercased()
            case delayOptionName:
                guard let seconds = Int32(value), seconds >= 0 else {
                    throw .configError(message: "Invalid value for tombstone_gc option \(delayOptionName): \(value)")
                }
                options[key] = String(seconds)
            default: throw .configError(message: "Invalid option of tombstone_gc: \(key)")
            }
        }
        return options
    }
}
