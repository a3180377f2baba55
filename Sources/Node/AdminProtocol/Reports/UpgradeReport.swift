package import DataModel

/// The progress of a cluster upgrade (`nodetool upgrade`).
package struct UpgradeReport: Report {
    package struct Node: Report {
        package var id: String
        package var endpoint: Endpoint
        package var isUp: Bool
        /// Nil if the node's release does not announce its version, or its gossip state has not arrived yet.
        package var release: String?
        /// The newest format version that the node supports, or nil if its gossip state has not arrived yet.
        package var formats: Int?
        /// Whether the node blocks the switch to a newer format version.
        package var blocksUpgrade: Bool

        package init(
            id: String, endpoint: Endpoint, isUp: Bool, release: String?, formats: Int?, blocksUpgrade: Bool
        ) {
            self.id = id
            self.endpoint = endpoint
            self.isUp = isUp
            self.release = release
            self.formats = formats
            self.blocksUpgrade = blocksUpgrade
        }

        package init(json: JSONValue) throws(MalformedReport) {
            let record = try JSONRecord(json)
            self.init(
                id: try record.text("host_id"),
                endpoint: try Endpoint(json: json),
                isUp: try record.text("status") == "up", release: try record.optionalText("release"),
                formats: try record.optionalInteger("formats"), blocksUpgrade: try record.boolean("waited_for"))
        }

        package var json: JSONValue {
            .record([
                "host_id": .string(id), "address": .string(endpoint.address), "port": .integer(endpoint.port),
                "status": .string(isUp ? "up" : "down"), "release": .optional(release), "formats": .optional(formats),
                "waited_for": .boolean(blocksUpgrade),
            ])
        }
    }

    /// The format version that the cluster writes. A node that does not support it is rejected.
    package var written: Int
    /// The newest version that any node supports.
    package var newest: Int
    /// When the cluster switches to the newest common version, unless a node starts or stops first. Nil if no switch is
    /// due.
    package var switchTime: String?
    /// Sorted by address.
    package var nodes: [Node]

    package init(written: Int, newest: Int, switchTime: String?, nodes: [Node]) {
        self.written = written
        self.newest = newest
        self.switchTime = switchTime
        self.nodes = nodes.sorted { $0.endpoint < $1.endpoint }
    }

    /// Whether nodes can still be rolled back, because the previous release can read what the cluster writes.
    package var canRollBack: Bool { written < newest }

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        self.init(
            written: try record.integer("formats"), newest: try record.integer("newest_formats"),
            switchTime: try record.optionalText("goes_on_at"), nodes: try record.reports("nodes", of: Node.self))
    }

    package var json: JSONValue {
        .record([
            "formats": .integer(written), "newest_formats": .integer(newest), "can_go_back": .boolean(canRollBack),
            "goes_on_at": .optional(switchTime), "nodes": .array(nodes.map(\.json)),
        ])
    }
}
