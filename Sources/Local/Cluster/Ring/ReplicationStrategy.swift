/// How many replicas a keyspace has, and how they are placed.
package enum ReplicationStrategy: Hashable, Sendable {
    /// The next `factor` nodes on the ring, regardless of datacenter and rack.
    case simple(factor: Int)
    /// A replication factor per datacenter, spread over its racks. Sorted by name, without zero factors.
    case networkTopology([DatacenterFactor])
    /// Every node that owns tokens.
    case everywhere
    /// Each node stores only its own data.
    case local

    package struct DatacenterFactor: Hashable, Sendable {
        package var datacenter: String
        package var factor: Int

        package init(datacenter: String, factor: Int) {
            self.datacenter = datacenter
            self.factor = factor
        }
    }

    /// The maximum replication factor. A factor above the node count just means a replica on every node, so rejecting a
    /// factor that no cluster can reach loses nothing.
    package static let maximumFactor = 65_535

    private static let javaPackage = "org.apache.cassandra.locator."
    private static let factorKey = "replication_factor"

    /// Parses the replication map of a keyspace.
    ///
    /// - Parameters:
    ///   - replication: `class`, with or without its Java package, and the options of the strategy.
    ///   - datacenters: the datacenters to which `replication_factor` applies in a `NetworkTopologyStrategy`, unless
    ///     they have their own factor.
    package init(_ replication: [String: String], datacenters: [String] = []) throws(ReplicationError) {
        guard let className = replication["class"] else { throw .missingClass }
        let name: Substring =
            className.hasPrefix(ReplicationStrategy.javaPackage)
            ? className.dropFirst(ReplicationStrategy.javaPackage.count) : Substring(className)
        switch name {
        case "SimpleStrategy":
            guard let text = replication[ReplicationStrategy.factorKey] else { throw .missingFactor }
            self = .simple(factor: try ReplicationStrategy.factor(text))
        case "NetworkTopologyStrategy":
            var factors: [String: Int] = [:]
            if let text = replication[ReplicationStrategy.factorKey] {
                let factor: Int = try ReplicationStrategy.factor(text)
                for datacenter in datacenters { factors[datacenter] = factor }
            }
            for (key, text) in replication where key != "class" && key != ReplicationStrategy.factorKey {
                factors[key] = try ReplicationStrategy.factor(text)
            }
            let sorted = factors.filter { $0.value > 0 }.sorted {
                $0.key.utf8.lexicographicallyPrecedes($1.key.utf8)
            }
            self = .networkTopology(sorted.map { DatacenterFactor(datacenter: $0.key, factor: $0.value) })
        case "EverywhereStrategy": self = .everywhere
        case "LocalStrategy": self = .local
        default: throw .unknownClass(className)
        }
    }

    /// The replication map, as the schema stores it.
    package var options: [String: String] {
        let prefix: String = ReplicationStrategy.javaPackage
        switch self {
        case .simple(let factor):
            return ["class": prefix + "SimpleStrategy", ReplicationStrategy.factorKey: "\(factor)"]
        case .networkTopology(let factors):
            return factors.reduce(into: ["class": prefix + "NetworkTopologyStrategy"]) {
                $0[$1.datacenter] = "\($1.factor)"
            }
        case .everywhere: return ["class": prefix + "EverywhereStrategy"]
        case .local: return ["class": prefix + "LocalStrategy"]
        }
    }

    /// Parses a number, or the count of full replicas in the form `full/transient`.
    private static func factor(_ text: String) throws(ReplicationError) -> Int {
        let digits: Substring = text.prefix { $0 != "/" }
        guard let number = Int(digits) else { throw .invalidFactor(text) }
        guard number >= 0, number <= maximumFactor else { throw .invalidFactor(text) }
        return number
    }

    /// The replication factor summed over all datacenters, or nil if it depends on the number of nodes.
    package var totalFactor: Int? {
        switch self {
        case .simple(let factor): factor
        case .networkTopology(let factors): factors.reduce(0) { $0 + $1.factor }
        case .everywhere: nil
        case .local: 1
        }
    }

    /// Returns the replication factor in a datacenter, or nil if the strategy ignores datacenters.
    package func factor(in datacenter: String) -> Int? {
        guard case .networkTopology(let factors) = self else { return nil }
        return factors.first { $0.datacenter == datacenter }?.factor ?? 0
    }
}

/// Why a replication map is invalid.
package enum ReplicationError: Error, Equatable, Sendable, CustomStringConvertible {
    case missingClass
    case unknownClass(String)
    case missingFactor
    case invalidFactor(String)

    package var description: String {
        switch self {
        case .missingClass: "The replication has no class"
        case .unknownClass(let name): "Unable to find replication strategy class '\(name)'"
        case .missingFactor: "SimpleStrategy requires a replication_factor strategy option."
        case .invalidFactor(let text): "Replication factor must be a number from 0 to 65535; found \(text)"
        }
    }
}
