import Primitives

/// A keyspace and a replication map for it.
package struct KeyspaceReplication: Hashable, Sendable {
    package let keyspace: String
    package let options: [String: String]

    package init(keyspace: String, options: [String: String]) {
        self.keyspace = keyspace
        self.options = options
    }
}

extension ByteWriter {
    /// Writes a replication map: a count, then each key and value, ascending by key.
    mutating func write(options: [String: String]) {
        writeLength(options.count)
        for (key, value) in options.sorted(by: { MetadataEntries.precedes($0.key, $1.key) }) {
            writeText(key)
            writeText(value)
        }
    }
}

extension ByteReader {
    mutating func readOptions() throws(DecodingError) -> [String: String] {
        var options: [String: String] = [:]
        for _ in 0..<(try readCount(ofAtLeast: 2, limit: ClusterMetadata.maximumMemberCount)) {
            let key: String = try readText(limit: MetadataEntries.maximumValueByteCount)
            options[key] = try readText(limit: MetadataEntries.maximumValueByteCount)
        }
        return options
    }
}
