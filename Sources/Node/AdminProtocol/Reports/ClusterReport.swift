package import DataModel

/// The cluster as one node sees it (`nodetool describecluster`).
package struct ClusterReport: Report {
    /// A version and the nodes that have it.
    package struct NodesWithVersion: Report {
        package var version: String
        package var endpoints: [Endpoint]

        package init(version: String, endpoints: [Endpoint]) {
            self.version = version
            self.endpoints = endpoints.sorted()
        }

        package init(json: JSONValue) throws(MalformedReport) {
            let record = try JSONRecord(json)
            self.init(version: try record.text("version"), endpoints: try record.endpoints("nodes"))
        }

        package var json: JSONValue {
            .record(["version": .string(version), "nodes": .array(endpoints.map(\.json))])
        }
    }

    package struct Datacenter: Report {
        package var name: String
        package var nodeCount: Int
        package var downCount: Int

        package init(name: String, nodeCount: Int, downCount: Int) {
            self.name = name
            self.nodeCount = nodeCount
            self.downCount = downCount
        }

        package init(json: JSONValue) throws(MalformedReport) {
            let record = try JSONRecord(json)
            self.init(
                name: try record.text("name"), nodeCount: try record.integer("nodes"),
                downCount: try record.integer("down"))
        }

        package var json: JSONValue {
            .record(["name": .string(name), "nodes": .integer(nodeCount), "down": .integer(downCount)])
        }
    }

    /// A keyspace and how it is replicated.
    package struct Keyspace: Report {
        package var name: String
        /// Without its Java package.
        package var replicationClass: String
        /// Sorted by name.
        package var options: [HTTPRequest.Parameter]

        package init(name: String, replicationClass: String, options: [HTTPRequest.Parameter]) {
            self.name = name
            self.replicationClass = replicationClass
            self.options = options.sorted { $0.name < $1.name }
        }

        package init(json: JSONValue) throws(MalformedReport) {
            let record = try JSONRecord(json)
            var options: [HTTPRequest.Parameter] = []
            guard case .object(let members)? = record["options"] else { throw MalformedReport("Options are missing.") }
            for member in members {
                guard case .string(let value) = member.value else {
                    throw MalformedReport("An option is not a string.")
                }
                options.append(HTTPRequest.Parameter(member.name, value))
            }
            self.init(
                name: try record.text("name"), replicationClass: try record.text("replication_class"), options: options)
        }

        package var json: JSONValue {
            .record([
                "name": .string(name), "replication_class": .string(replicationClass),
                "options": .object(options.map { JSONValue.Member(name: $0.name, value: .string($0.value)) }),
            ])
        }
    }

    package var name: String
    package var clusterID: String
    package var snitch: String
    /// Whether replicas are chosen by their measured latency.
    package var isSnitchDynamic: Bool
    package var partitioner: String
    /// The metadata epoch, and the host IDs of the metadata voters.
    package var epoch: Int
    package var voters: [String]
    package var schemaVersions: [NodesWithVersion]
    /// The nodes whose versions are unknown.
    package var unreachable: [Endpoint]
    package var liveCount: Int
    package var joiningCount: Int
    package var movingCount: Int
    package var leavingCount: Int
    package var datacenters: [Datacenter]
    package var releaseVersions: [NodesWithVersion]
    /// Sorted by name.
    package var keyspaces: [Keyspace]

    package init(
        name: String, clusterID: String, snitch: String, isSnitchDynamic: Bool, partitioner: String, epoch: Int,
        voters: [String], schemaVersions: [NodesWithVersion], unreachable: [Endpoint], liveCount: Int,
        joiningCount: Int, movingCount: Int, leavingCount: Int, datacenters: [Datacenter],
        releaseVersions: [NodesWithVersion],
        keyspaces: [Keyspace]
    ) {
        self.name = name
        self.clusterID = clusterID
        self.snitch = snitch
        self.isSnitchDynamic = isSnitchDynamic
        self.partitioner = partitioner
        self.epoch = epoch
        self.voters = voters
        self.schemaVersions = schemaVersions
        self.unreachable = unreachable.sorted()
        self.liveCount = liveCount
        self.joiningCount = joiningCount
        self.movingCount = movingCount
        self.leavingCount = leavingCount
        self.datacenters = datacenters
        self.releaseVersions = releaseVersions
        self.keyspaces = keyspaces.sorted { $0.name < $1.name }
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        self.init(
            name: try record.text("name"), clusterID: try record.text("cluster_id"),
            snitch: try record.text("snitch"), isSnitchDynamic: try record.boolean("dynamic_snitch"),
            partitioner: try record.text("partitioner"),
            epoch: try record.integer("metadata_epoch"), voters: try record.texts("voters"),
            schemaVersions: try record.reports("schema_versions", of: NodesWithVersion.self),
            unreachable: try record.endpoints("unreachable"), liveCount: try record.integer("live"),
            joiningCount: try record.integer("joining"), movingCount: try record.integer("moving"),
            leavingCount: try record.integer("leaving"),
            datacenters: try record.reports("datacenters", of: Datacenter.self),
            releaseVersions: try record.reports("release_versions", of: NodesWithVersion.self),
            keyspaces: try record.reports("keyspaces", of: Keyspace.self))
    }

    package var json: JSONValue {
        .record([
            "name": .string(name), "cluster_id": .string(clusterID), "snitch": .string(snitch),
            "dynamic_snitch": .boolean(isSnitchDynamic), "partitioner": .string(partitioner),
            "metadata_epoch": .integer(epoch), "voters": .texts(voters),
            "schema_versions": .array(schemaVersions.map(\.json)), "unreachable": .array(unreachable.map(\.json)),
            "live": .integer(liveCount), "joining": .integer(joiningCount), "moving": .integer(movingCount),
            "leaving": .integer(leavingCount), "datacenters": .array(datacenters.map(\.json)),
            "release_versions": .array(releaseVersions.map(\.json)), "keyspaces": .array(keyspaces.map(\.json)),
        ])
    }
}

extension Endpoint {
    var json: JSONValue { .record(["address": .string(address), "port": .integer(port)]) }

    init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        self.init(try record.text("address"), try record.integer("port"))
    }
}

extension JSONRecord {
    func endpoints(_ name: String) throws(MalformedReport) -> [Endpoint] {
        try list(name).map { (value) throws(MalformedReport) in try Endpoint(json: value) }
    }

    /// Tokens are strings, because JSON parsers that read all numbers as doubles would round them.
    func ringTokens() throws(MalformedReport) -> [Int64] {
        try texts("tokens").map { (text) throws(MalformedReport) in
            guard let token = Int64(text) else { throw MalformedReport("A token is not a number.") }
            return token
        }
    }
}
