import CQL
import Coordination
import DataModel

/// The `cdc` option: a boolean as in Cassandra, or a map with ScyllaDB's option names.
extension TableOptions {
    mutating func setChangeFeed(_ properties: PropertyMap) throws(CQLError) {
        guard properties.entries("cdc") != nil, let map = try properties.map("cdc") else {
            cdc = try properties.bool("cdc") ?? cdc
            return
        }
        var options: ChangeOptions = ChangeOptions()
        cdc = true
        for (name, value) in map.sorted(by: { $0.key < $1.key }) {
            switch (name, value.lowercased()) {
            case ("enabled", "true"), ("preimage", "false"), ("postimage", "false"): break
            case ("enabled", "false"): cdc = false
            case ("preimage", "true"), ("preimage", "full"), ("postimage", "true"): options.hasImages = true
            case ("ttl", _):
                guard let seconds = UInt32(value), seconds > 0, seconds <= TableOptions.maximumTimeToLive else {
                    throw .configError(
                        message:
                            "The cdc option ttl must be from 1 to \(TableOptions.maximumTimeToLive) seconds (got \(value))"
                    )
                }
                options.retentionSeconds = seconds
            default:
                throw .configError(
                    message:
                        "Invalid cdc option '\(name)': '\(value)'. The options are enabled, preimage and postimage "
                        + "(true or false), and ttl (seconds)")
            }
        }
        changes = options
    }

    /// The value of `cdc` in DESCRIBE.
    var changeFeedText: String {
        let options: ChangeOptions = changes
        if options == ChangeOptions() { return "\(cdc)" }
        return "{'enabled': '\(cdc)', 'postimage': '\(options.hasImages)', 'preimage': '\(options.hasImages)', "
            + "'ttl': '\(options.retentionSeconds)'}"
    }
}
