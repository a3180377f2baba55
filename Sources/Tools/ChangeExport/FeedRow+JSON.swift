import DataModel
package import Driver

extension FeedRow {
    package static func jsonLines(_ changes: [FeedRow]) -> String { changes.map(\.jsonLine).joined() }

    /// One line of JSON with the columns of the feed. Columns that are null are omitted.
    package var jsonLine: String {
        let time: String? = timeMilliseconds.map { JSONValue.quoted(TimestampText.text($0)) }
        return jsonObject([
            "operation": JSONValue.quoted(operation.rawValue), "key": key, "data": data, "details": details,
            "before": before, "after": after, "time": time, "id": id.map(JSONValue.quoted),
            "position": JSONValue.quoted(position.rawValue),
        ]) + "\n"
    }
}

/// Builds an object from values that are already JSON, omitting nil values. The names must not need escaping.
func jsonObject(_ members: KeyValuePairs<String, String?>) -> String {
    "{" + members.compactMap { name, value in value.map { "\"\(name)\": \($0)" } }.joined(separator: ", ") + "}"
}
