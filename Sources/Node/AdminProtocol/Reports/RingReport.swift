package import DataModel

/// The state of a node in the ring, as `nodetool` shows it.
package enum RingState: String, Sendable, CaseIterable {
    case normal, leaving, joining, moving
    /// The node is no longer in the ring. Only the node itself reports this state.
    case left

    /// The second letter of `UN`.
    package var letter: Character {
        switch self {
        case .normal: "N"
        case .leaving: "L"
        case .joining: "J"
        case .moving: "M"
        case .left: "-"
        }
    }

    package var displayName: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }
}

/// An address and a port. Their format is not validated.
package struct Endpoint: Hashable, Sendable, Comparable {
    package var address: String
    package var port: Int

    package init(_ address: String, _ port: Int) {
        self.address = address
        self.port = port
    }

    /// IPv4 addresses sort numerically, so 127.0.0.2 comes before 127.0.0.10.
    package static func < (left: Endpoint, right: Endpoint) -> Bool {
        (left.sortKey, left.address, left.port) < (right.sortKey, right.address, right.port)
    }

    package func text(withPort: Bool) -> String {
        guard withPort else { return address }
        return address.contains(":") ? "[\(address)]:\(port)" : "\(address):\(port)"
    }

    private var sortKey: UInt64 {
        let parts: [Substring] = address.split(separator: ".")
        guard parts.count == 4 else { return .max }
        return parts.reduce(0) { $0 << 8 | UInt64(UInt8($1) ?? .max) }
    }
}

/// One node of the ring, as the queried node sees it.
package struct RingNode: Report {
    package var id: String
    package var endpoint: Endpoint
    package var native: Endpoint
    package var datacenter: String
    package var rack: String
    package var isUp: Bool
    package var state: RingState
    /// The size of the node's data, or nil if it has not reported it.
    package var loadByteCount: Int?
    package var tokenCount: Int
    /// The fraction of the data that the node owns, from 0 to 1.
    package var owned: Double?
    package var releaseVersion: String
    /// The node's tokens, ascending. Empty if only the token count was requested.
    package var tokens: [Int64]
    /// What the node reports that it currently cannot do, and why. Nil if it is healthy.
    package var condition: String?

    package init(
        id: String, endpoint: Endpoint, native: Endpoint, datacenter: String, rack: String, isUp: Bool,
        state: RingState, loadByteCount: Int?, tokenCount: Int, owned: Double?, releaseVersion: String,
        tokens: [Int64] = [], condition: String? = nil
    ) {
        self.id = id
        self.endpoint = endpoint
        self.native = native
        self.datacenter = datacenter
        self.rack = rack
        self.isUp = isUp
        self.state = state
        self.loadByteCount = loadByteCount
        self.tokenCount = tokenCount
        self.owned = owned
        self.releaseVersion = releaseVersion
        self.tokens = tokens
        self.condition = condition
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        guard let state = RingState(rawValue: try record.text("state")) else {
            throw MalformedReport("The state of a node is unknown.")
        }
        self.id = try record.text("host_id")
        self.endpoint = try Endpoint(json: json)
        self.native = Endpoint(try record.text("native_address"), try record.integer("native_port"))
        self.datacenter = try record.text("datacenter")
        self.rack = try record.text("rack")
        self.isUp = try record.text("status") == "up"
        self.state = state
        self.loadByteCount = try record.optionalInteger("load")
        self.tokenCount = try record.integer("token_count")
        self.owned = try record.optionalDecimal("owns")
        self.releaseVersion = try record.text("release_version")
        self.condition = try record.optionalText("condition")
        self.tokens = record["tokens"] == nil ? [] : try record.ringTokens()
    }

    package var json: JSONValue {
        var members: [JSONValue.Member] = []
        func add(_ name: String, _ value: JSONValue) { members.append(JSONValue.Member(name: name, value: value)) }
        add("host_id", .string(id))
        add("address", .string(endpoint.address))
        add("port", .integer(endpoint.port))
        add("native_address", .string(native.address))
        add("native_port", .integer(native.port))
        add("datacenter", .string(datacenter))
        add("rack", .string(rack))
        add("status", .string(isUp ? "up" : "down"))
        add("state", .string(state.rawValue))
        add("load", .optional(loadByteCount))
        add("token_count", .integer(tokenCount))
        add("owns", owned.map { .decimal($0) } ?? .null)
        add("release_version", .string(releaseVersion))
        if let condition { add("condition", .string(condition)) }
        if !tokens.isEmpty { add("tokens", .texts(tokens.map { String($0) })) }
        return .object(members)
    }
}

/// All nodes of the ring (`nodetool status`, `nodetool ring`).
package struct RingReport: Report {
    /// The keyspace for which ownership is computed, or nil if none was given.
    package var keyspace: String?
    /// Whether `owned` counts replicas, and not just tokens.
    package var isOwnershipEffective: Bool
    /// A caveat about the ownership percentages.
    package var note: String?
    /// Sorted by datacenter, then by address.
    package var nodes: [RingNode]
    /// Warnings about what unauthenticated clients can do on the queried node.
    package var unprotectedPorts: [String]

    package init(
        keyspace: String?, isOwnershipEffective: Bool, note: String?, nodes: [RingNode], unprotectedPorts: [String] = []
    ) {
        self.unprotectedPorts = unprotectedPorts
        self.keyspace = keyspace
        self.isOwnershipEffective = isOwnershipEffective
        self.note = note
        self.nodes = nodes.sorted { ($0.datacenter, $0.endpoint) < ($1.datacenter, $1.endpoint) }
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        self.init(
            keyspace: try record.optionalText("keyspace"),
            isOwnershipEffective: try record.boolean("ownership_is_effective"), note: try record.optionalText("note"),
            nodes: try record.reports("nodes", of: RingNode.self),
            unprotectedPorts: record["open_doors"] == nil ? [] : try record.texts("open_doors"))
    }

    package var json: JSONValue {
        .record([
            "keyspace": .optional(keyspace), "ownership_is_effective": .boolean(isOwnershipEffective),
            "note": .optional(note), "nodes": .array(nodes.map(\.json)), "open_doors": .texts(unprotectedPorts),
        ])
    }

    /// The names of the datacenters, sorted.
    package var datacenters: [String] { Set(nodes.map(\.datacenter)).sorted() }
}
