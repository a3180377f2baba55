import DataModel

/// The server shard that a connection landed on, as Martlet and ScyllaDB report it in the OPTIONS response.
package struct ConnectionShard {
    package let index: UInt64
    package let count: UInt64
    private let ignoredBitCount: UInt64

    /// Returns nil for a server without shards or with an unknown sharding algorithm.
    init?(_ supported: [String: [String]]) {
        func number(_ name: String) -> UInt64? { supported[name]?.first.flatMap { UInt64($0) } }
        guard supported["SCYLLA_SHARDING_ALGORITHM"] == ["biased-token-round-robin"],
            let index = number("SCYLLA_SHARD"),
            let count = number("SCYLLA_NR_SHARDS"), let ignored = number("SCYLLA_SHARDING_IGNORE_MSB")
        else { return nil }
        (self.index, self.count, self.ignoredBitCount) = (index, count, ignored)
    }

    /// Hot: runs for each candidate connection of a request.
    func owns(_ token: Token) -> Bool {
        (token.ordinal << ignoredBitCount).multipliedFullWidth(by: count).high == index
    }
}
