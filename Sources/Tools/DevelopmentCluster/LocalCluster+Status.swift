package import AdminProtocol
package import DataModel

/// The state of a cluster's nodes, as shown to the user.
package struct ClusterStatus: Report {
    package enum State: String, Sendable {
        /// The node responds to CQL.
        case up
        /// The process is running but does not respond to CQL.
        case starting
        /// The node has left the ring; its process keeps running without clients.
        case left
        /// The node has no process.
        case down
    }

    package struct Node: Report {
        package var number: Int
        package var address: String
        package var port: Int
        package var datacenter: String
        package var rack: String
        package var process: Int?
        package var state: State
        package var delayMilliseconds: Int = 0

        package init(
            number: Int, address: String, port: Int, datacenter: String, rack: String, process: Int?, state: State
        ) {
            self.number = number
            self.address = address
            self.port = port
            self.datacenter = datacenter
            self.rack = rack
            self.process = process
            self.state = state
        }

        package init(json: JSONValue) throws(MalformedReport) {
            let record = try JSONRecord(json)
            guard let state = State(rawValue: try record.text("state")) else {
                throw MalformedReport("The state of a node is unknown.")
            }
            self.init(
                number: try record.integer("number"), address: try record.text("address"),
                port: try record.integer("native_port"), datacenter: try record.text("datacenter"),
                rack: try record.text("rack"), process: try record.optionalInteger("process"), state: state)
            delayMilliseconds = try record.optionalInteger("delay_ms") ?? 0
        }

        package var json: JSONValue {
            .record([
                "number": .integer(number), "address": .string(address), "native_port": .integer(port),
                "datacenter": .string(datacenter), "rack": .string(rack), "process": .optional(process),
                "state": .string(state.rawValue), "delay_ms": .integer(delayMilliseconds),
            ])
        }
    }

    package var nodes: [Node]
    /// The time that is added to a round trip between datacenters.
    package var distanceMilliseconds: Int

    package init(nodes: [Node], distanceMilliseconds: Int = 0) {
        self.distanceMilliseconds = distanceMilliseconds
        self.nodes = nodes
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        self.init(
            nodes: try record.reports("nodes", of: Node.self),
            distanceMilliseconds: try record.optionalInteger("distance_ms") ?? 0)
    }

    package var json: JSONValue {
        .record(["nodes": .array(nodes.map(\.json)), "distance_ms": .integer(distanceMilliseconds)])
    }

    package var jsonText: String { json.indentedText + "\n" }

    package var text: String {
        var table = TextTable(separator: "  ")
        table.add("Node", "State", "Address", "Datacenter", "Rack", "Process")
        for node in nodes {
            table.add(
                String(node.number), node.state.rawValue, "\(node.address):\(node.port)", node.datacenter, node.rack,
                node.process.map { String($0) } ?? "-")
        }
        let slow: [String] = nodes.filter { $0.delayMilliseconds > 0 }.map {
            "Node \($0.number) delays its messages to peers by \($0.delayMilliseconds) ms.\n"
        }
        let distance: String =
            distanceMilliseconds > 0
            ? "A round trip between datacenters takes \(distanceMilliseconds) ms longer.\n" : ""
        return table.text() + slow.joined() + distance
    }
}

extension LocalCluster {
    /// Whether a running node reports that it has left the ring.
    func hasLeft(_ node: ClusterPlan.Node, _ plan: ClusterPlan) async -> Bool {
        let client = AdminClient(node.address, port: plan.ports.admin, timeout: .seconds(2), host: host)
        return (try? await client.get("/info", as: NodeReport.self))?.state == .left
    }

    /// Whether the running nodes report a ring without this node; nil if none of them responds.
    func isGone(_ node: ClusterPlan.Node, _ plan: ClusterPlan) async throws(ClusterFailure) -> Bool? {
        for other in plan.nodes where other.number != node.number {
            guard try await runningProcess(of: other) != nil else { continue }
            let client = AdminClient(other.address, port: plan.ports.admin, timeout: .seconds(2), host: host)
            guard let ring = try? await client.get("/status", as: RingReport.self) else { continue }
            return !ring.nodes.contains { $0.endpoint.address == node.address }
        }
        return nil
    }

    package func status() async throws(ClusterFailure) -> ClusterStatus {
        let plan: ClusterPlan = try await knownPlan()
        var nodes: [ClusterStatus.Node] = []
        for node in plan.nodes {
            let process: NodeProcess? = try await runningProcess(of: node)
            var state = ClusterStatus.State.down
            if process != nil {
                if await respondsToCQL(address(node, plan.ports.native)) {
                    state = .up
                } else {
                    state = await hasLeft(node, plan) ? .left : .starting
                }
            }
            nodes.append(
                ClusterStatus.Node(
                    number: node.number, address: node.address, port: Int(plan.ports.native),
                    datacenter: node.datacenter, rack: node.rack, process: process.map { Int($0.processID) },
                    state: state)
            )
            nodes[nodes.count - 1].delayMilliseconds = node.delayMilliseconds
        }
        return ClusterStatus(nodes: nodes, distanceMilliseconds: plan.distanceMilliseconds)
    }
}
