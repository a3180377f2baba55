import CQL

/// Bounds JSON that is quoted inside JSON, which doubles its backslashes at each level.
struct JSONNesting {
    private static let maximumDepth: Int = 8
    private var depth: Int = 0

    /// The nesting for the arguments of a call.
    func entering(_ name: String) throws(CQLError) -> JSONNesting {
        guard name == "to_json" || name == "tojson" else { return self }
        guard depth < JSONNesting.maximumDepth else {
            throw .invalid(message: "At most \(JSONNesting.maximumDepth) calls of to_json can be nested")
        }
        var inner: JSONNesting = self
        inner.depth += 1
        return inner
    }

    /// - Parameter limit: the `jsonByteLimit` of the value's type.
    static func check(_ value: [UInt8]?, limit: Int) throws(CQLError) {
        guard let value, value.count > limit else { return }
        throw .invalid(message: "The map keys of a value are nested too deeply to convert it to JSON")
    }
}
