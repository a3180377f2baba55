package enum ReplicationFactor {
    /// Returns the total replication factor across all datacenters.
    package static func total(of replication: [String: String]) -> Int {
        replication.reduce(0) { sum, option in option.key == "class" ? sum : sum &+ (Int(option.value) ?? 0) }
    }
}
