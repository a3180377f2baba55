package import AdminProtocol
package import DataModel
import Driver

/// A datacenter and its node count, as in `dc1:3`.
package struct DatacenterSize: Equatable, Sendable {
    package var name: String
    package var count: Int

    package init(name: String, count: Int) {
        self.name = name
        self.count = count
    }

    /// - Parameter text: comma-separated names and counts, such as `dc1:3,dc2:3`.
    package static func parse(_ text: String) throws(ClusterFailure) -> [DatacenterSize] {
        var sizes: [DatacenterSize] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let halves: [Substring] = part.split(separator: ":", omittingEmptySubsequences: false)
            guard halves.count == 2, !halves[0].isEmpty, let count = Int(halves[1]), count > 0 else {
                throw ClusterFailure(
                    "Datacenters must be comma-separated NAME:COUNT pairs, such as dc1:3,dc2:3, not \(text).")
            }
            if sizes.contains(where: { $0.name == halves[0] }) {
                throw ClusterFailure("The datacenter \(halves[0]) is named twice.")
            }
            sizes.append(DatacenterSize(name: String(halves[0]), count: count))
        }
        return sizes
    }
}

/// The ports on which every node listens, each on its own address.
package struct ClusterPorts: Equatable, Sendable {
    package var native: UInt16 = 9_042
    package var internode: UInt16 = 7_000
    package var admin: UInt16 = 7_199

    package init() {}

    var all: [UInt16] { [native, internode, admin] }
}

/// The nodes of a cluster and their settings. Stored in the cluster's directory.
package struct ClusterPlan: Report {
    /// One node. Its number is also the last octet of its address, and is never reused.
    package struct Node: Equatable, Sendable {
        package let number: Int
        package let datacenter: String
        package let rack: String
        /// By how much the node delays its messages to all others.
        package var delayMilliseconds: Int = 0

        package var address: String { "127.0.0.\(number)" }
    }

    /// Limited by the last octet of the address and by the capacity of a laptop.
    package static let maximumNodeCount = 100
    /// Replicas are spread over racks. With three racks, three replicas never share one.
    private static let rackCount = 3
    private static let seedCount = 3

    package private(set) var name: String
    package private(set) var ports: ClusterPorts
    /// `key=value` for each node's `--set`.
    package private(set) var settings: [String]
    /// Ascending by number.
    package private(set) var nodes: [Node] = []
    /// The time that is added to a round trip between datacenters.
    package var distanceMilliseconds: Int = 0
    private var nextNumber = 1

    package init(
        name: String, datacenters: [DatacenterSize], ports: ClusterPorts = ClusterPorts(), settings: [String] = []
    ) throws(ClusterFailure) {
        self.name = name
        self.ports = ports
        self.settings = settings
        guard Set(ports.all).count == ports.all.count, !ports.all.contains(0) else {
            throw ClusterFailure("The three ports must be different, and none can be 0.")
        }
        for setting in settings where !setting.contains("=") {
            throw ClusterFailure("--set requires key=value, not \(setting).")
        }
        for size in datacenters {
            for _ in 0..<min(size.count, ClusterPlan.maximumNodeCount + 1) { _ = try add(to: size.name) }
        }
    }

    /// - Parameter datacenter: nil for the datacenter with the fewest nodes.
    package mutating func add(to datacenter: String? = nil) throws(ClusterFailure) -> Node {
        guard nextNumber <= ClusterPlan.maximumNodeCount else {
            throw ClusterFailure("A cluster on one machine has at most \(ClusterPlan.maximumNodeCount) nodes.")
        }
        let sizes: [DatacenterSize] = datacenters
        let name: String = datacenter ?? sizes.min { $0.count < $1.count }?.name ?? ClusterPlan.defaultDatacenter
        let existingCount: Int = sizes.first { $0.name == name }?.count ?? 0
        let node = Node(number: nextNumber, datacenter: name, rack: "r\(existingCount % ClusterPlan.rackCount + 1)")
        nodes.append(node)
        nextNumber += 1
        return node
    }

    /// Removes a node. Its number is not reused.
    package mutating func remove(_ number: Int) {
        nodes.removeAll { $0.number == number }
    }

    package func node(_ number: Int) throws(ClusterFailure) -> Node {
        if let node = nodes.first(where: { $0.number == number }) { return node }
        let numbers: String = nodes.map { String($0.number) }.joined(separator: ", ")
        throw ClusterFailure("There is no node \(number); the cluster has the nodes \(numbers).")
    }

    /// The datacenters and their sizes, in order of first appearance.
    package var datacenters: [DatacenterSize] {
        var sizes: [DatacenterSize] = []
        for node in nodes {
            if let sizeIndex = sizes.firstIndex(where: { $0.name == node.datacenter }) {
                sizes[sizeIndex].count += 1
            } else {
                sizes.append(DatacenterSize(name: node.datacenter, count: 1))
            }
        }
        return sizes
    }

    /// Up to three seed nodes: the first node of each datacenter, then others.
    package var seeds: [String] {
        let firsts: [Node] = datacenters.compactMap { size in nodes.first { $0.datacenter == size.name } }
        let others: [Node] = nodes.filter { node in !firsts.contains { $0.number == node.number } }
        return (firsts + others).prefix(ClusterPlan.seedCount).sorted { $0.number < $1.number }.map(\.address)
    }

    /// Returns the command-line arguments of a node, without the executable.
    package func arguments(of node: Node, dataDirectory: String) -> [String] {
        var arguments: [String] = ["node", "--data-dir", dataDirectory, "--listen", node.address]
        arguments += ["--native-port", String(ports.native), "--internode-port", String(ports.internode)]
        arguments += ["--admin-port", String(ports.admin), "--seeds", seeds.joined(separator: ",")]
        arguments += ["--cluster-name", name, "--dc", node.datacenter, "--rack", node.rack]
        if nodes.allSatisfy({ $0.datacenter == ClusterPlan.defaultDatacenter }) {
            arguments += ["--set", "data_center_alias=\(ClusterPlan.formerDatacenter)"]
        }
        // The nodes share the machine, so each gets one thread and less memory than a standalone node.
        for setting in ClusterPlan.smallSettings + settings { arguments += ["--set", setting] }
        for (name, value) in delaySettings(of: node) where value != "0us" {
            arguments += ["--set", "\(name)=\(value)"]
        }
        return arguments
    }

    /// Each side of a link between datacenters adds half of the distance.
    func delaySettings(of node: Node) -> [(name: String, value: String)] {
        [
            ("added_internode_delay", "\(1_000 * node.delayMilliseconds)us"),
            ("added_inter_dc_delay", "\(500 * distanceMilliseconds)us"),
        ]
    }

    mutating func slow(_ number: Int, byMilliseconds delay: Int) throws(ClusterFailure) {
        _ = try node(number)
        for index in nodes.indices where nodes[index].number == number { nodes[index].delayMilliseconds = delay }
    }

    /// Longer delays only make nodes count as down.
    package static let maximumDelayMilliseconds = 10_000

    /// The default datacenter of a node, which tutorials also use for their first keyspace.
    package static let defaultDatacenter = "datacenter1"
    /// The default in the first release, which scripts still use.
    private static let formerDatacenter: String = "dc1"

    /// The settings that enable authentication and authorization.
    package static let loginSettings: [String] = [
        "authenticator=PasswordAuthenticator", "authorizer=CassandraAuthorizer", "initial_password=cassandra",
    ]

    /// The credentials of the initial superuser; nil without authentication.
    var superuserCredentials: Credentials? {
        guard value(of: "authenticator")?.hasSuffix("PasswordAuthenticator") == true else { return nil }
        return value(of: "initial_password").map { Credentials(user: "cassandra", password: $0) }
    }

    /// Replaces the values of the keys in `requested`, and keeps the other settings.
    mutating func adoptSettings(of requested: ClusterPlan) {
        for setting in requested.settings {
            let key: String = String(setting.prefix { $0 != "=" })
            guard let newValue = requested.value(of: key), newValue != value(of: key) else { continue }
            settings.removeAll { $0.hasPrefix(key + "=") }
            settings.append("\(key)=\(newValue)")
        }
    }

    private func value(of setting: String) -> String? {
        settings.last { $0.hasPrefix(setting + "=") }.map { String($0.dropFirst(setting.count + 1)) }
    }

    package static let smallSettings: [String] = [
        "shards=1", "memory_budget=1GiB", "memtable_heap_space=64MiB", "file_cache_size=32MiB",
    ]

    // MARK: Stored format

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        self.name = try record.text("name")
        self.settings = try record.texts("settings")
        self.nextNumber = try record.integer("next_number")
        self.distanceMilliseconds = try ClusterPlan.delay(record, "distance_ms")
        var ports = ClusterPorts()
        ports.native = try ClusterPlan.port(record, "native_port")
        ports.internode = try ClusterPlan.port(record, "internode_port")
        ports.admin = try ClusterPlan.port(record, "admin_port")
        self.ports = ports
        for value in try record.list("nodes") {
            let entry = try JSONRecord(value)
            let number: Int = try entry.integer("number")
            guard number > (nodes.last?.number ?? 0), number < nextNumber, number <= ClusterPlan.maximumNodeCount else {
                throw MalformedReport("The numbers of the nodes are not ascending.")
            }
            nodes.append(
                Node(
                    number: number, datacenter: try entry.text("datacenter"), rack: try entry.text("rack"),
                    delayMilliseconds: try ClusterPlan.delay(entry, "delay_ms")))
        }
    }

    package var json: JSONValue {
        .record([
            "name": .string(name), "native_port": .integer(Int(ports.native)),
            "internode_port": .integer(Int(ports.internode)), "admin_port": .integer(Int(ports.admin)),
            "settings": .texts(settings), "next_number": .integer(nextNumber),
            "distance_ms": .integer(distanceMilliseconds),
            "nodes": .array(
                nodes.map { node in
                    .record([
                        "number": .integer(node.number), "datacenter": .string(node.datacenter),
                        "rack": .string(node.rack), "delay_ms": .integer(node.delayMilliseconds),
                    ])
                }),
        ])
    }

    private static func delay(_ record: JSONRecord, _ name: String) throws(MalformedReport) -> Int {
        guard case let delay = try record.optionalInteger(name) ?? 0, (0...maximumDelayMilliseconds).contains(delay)
        else {
            throw MalformedReport("The field \"\(name)\" is not a valid delay.")
        }
        return delay
    }

    private static func port(_ record: JSONRecord, _ name: String) throws(MalformedReport) -> UInt16 {
        guard let port = UInt16(exactly: try record.integer(name)), port > 0 else {
            throw MalformedReport("The field \"\(name)\" is not a port.")
        }
        return port
    }
}
