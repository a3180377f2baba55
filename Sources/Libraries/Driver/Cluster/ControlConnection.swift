import CQL
import DataModel
package import Environment
import Primitives

/// The connection over which a session discovers nodes and keyspaces and receives events about them.
struct ControlConnection: Sendable {
    /// An event that the session must handle.
    enum Signal: Sendable {
        case event(Event)
        case closed
    }

    /// The maximum number of buffered events. Older ones are dropped, because one refresh covers them all.
    private static let signalLimit: Int = 256

    let connection: CQLConnection
    let signals: AsyncStream<Signal>
    private let port: UInt16

    /// Connects and registers for events.
    static func open(to address: SocketAddress, options: ConnectionOptions, host: Host) async throws
        -> ControlConnection
    {
        let (signals, source) = AsyncStream.makeStream(
            of: Signal.self, bufferingPolicy: .bufferingNewest(signalLimit))
        var controlOptions: ConnectionOptions = options
        controlOptions.eventTypes = [.topologyChange, .statusChange, .schemaChange]
        controlOptions.onEvent = { source.yield(.event($0)) }
        controlOptions.onClose = {
            source.yield(.closed)
            source.finish()
        }
        let connection = try await CQLConnection.connect(
            to: address, on: host.loops[0], network: host.network, options: controlOptions)
        return ControlConnection(connection: connection, signals: signals, port: address.port)
    }

    private init(connection: CQLConnection, signals: AsyncStream<Signal>, port: UInt16) {
        self.connection = connection
        self.signals = signals
        self.port = port
    }

    /// Wraps an existing connection for queries only, without events.
    init(querying connection: CQLConnection) {
        self.init(connection: connection, signals: AsyncStream { $0.finish() }, port: connection.address.port)
    }

    /// Reads the connected node and its peers.
    func nodes() async throws -> [ClusterNode] {
        var nodes: [ClusterNode] = []
        for row in try await connection.query("SELECT * FROM system.local WHERE key = 'local'").rows {
            nodes.append(ControlConnection.node(row, at: connection.address))
        }
        for row in try await peers() {
            // Skip peers that have no usable address yet.
            guard let address = ControlConnection.address(row, port: port), address != connection.address else {
                continue
            }
            nodes.append(ControlConnection.node(row, at: address))
        }
        return nodes
    }

    /// Falls back to `system.peers`, because Cassandra before 4.0 has no `system.peers_v2`.
    private func peers() async throws -> ResultRows {
        do {
            return try await connection.query("SELECT * FROM system.peers_v2").rows
        } catch CQLError.invalid {
            return try await connection.query("SELECT * FROM system.peers").rows
        }
    }

    func replication() async throws -> [String: Replication] {
        let rows = try await connection.query("SELECT keyspace_name, replication FROM system_schema.keyspaces").rows
        var found: [String: Replication] = [:]
        for row in rows {
            guard let name = try row["keyspace_name", as: String.self] else { continue }
            found[name] = Replication(try row["replication", as: [String: String].self] ?? [:])
        }
        return found
    }

    /// Whether this node and the awaited peers have the same schema version.
    func hasSchemaAgreement(isAwaited: (SocketAddress) -> Bool) async throws -> Bool {
        var versions: Set<UUID> = []
        let local = try await connection.query("SELECT schema_version FROM system.local WHERE key = 'local'").rows
        for row in local {
            if let version = ControlConnection.optional(row, "schema_version", UUID.self) { versions.insert(version) }
        }
        for row in try await peers() where ControlConnection.address(row, port: port).map(isAwaited) ?? true {
            if let version = ControlConnection.optional(row, "schema_version", UUID.self) { versions.insert(version) }
        }
        return versions.count <= 1
    }

    private static func node(_ row: Row, at address: SocketAddress) -> ClusterNode {
        let tokens: Set<String> = optional(row, "tokens", Set<String>.self) ?? []
        return ClusterNode(
            address: address, hostID: optional(row, "host_id", UUID.self),
            dataCenter: optional(row, "data_center", String.self) ?? "", rack: optional(row, "rack", String.self) ?? "",
            tokens: tokens.compactMap { Int64($0).map { Token($0) } }.sorted())
    }

    private static func address(_ row: Row, port: UInt16) -> SocketAddress? {
        let names: [String] = ["native_address", "rpc_address", "peer"]
        for name in names {
            guard let host = row.bytes(name), host.count == 4 || host.count == 16, host.contains(where: { $0 != 0 })
            else { continue }
            let nativePort: Int32? = optional(row, "native_port", Int32.self)
            return SocketAddress(host: host, port: nativePort.flatMap { UInt16(exactly: $0) } ?? port)
        }
        return nil
    }

    /// Reads a column that may be missing, because system tables differ between servers.
    private static func optional<Value: CQLDecodable>(_ row: Row, _ name: String, _ type: Value.Type) -> Value? {
        (try? row[name, as: type]) ?? nil
    }
}

extension CQLConnection {
    /// Waits until this node and its peers agree on the schema, the timeout expires, or the query fails.
    ///
    /// - Parameter isAwaited: returns false for a peer to ignore. A peer that is down keeps its old schema version.
    /// - Returns: a warning if agreement was not confirmed.
    package func awaitSchemaAgreement(
        within limit: Duration = ClusterOptions().schemaAgreementLimit, _ time: any TimeSource,
        isAwaited: (SocketAddress) -> Bool
    ) async -> String? {
        let control = ControlConnection(querying: self)
        let start: UInt64 = time.monotonicNanoseconds
        do {
            while try await !control.hasSchemaAgreement(isAwaited: isAwaited) {
                let elapsed = Duration.nanoseconds(Int64(clamping: time.monotonicNanoseconds &- start))
                guard elapsed < limit else {
                    return "Schema agreement was not reached within \(limit); some nodes may have the old schema."
                }
                try await time.sleep(for: .milliseconds(200))
            }
            return nil
        } catch { return "Schema agreement could not be checked: \(error)" }
    }
}

extension ClusterTopology {
    /// Reads the cluster topology from one of its nodes.
    public static func read(over connection: CQLConnection) async throws -> ClusterTopology {
        let control = ControlConnection(querying: connection)
        return ClusterTopology(nodes: try await control.nodes(), replication: try await control.replication())
    }
}
