import Environment
import NodeCore
import NodeRuntime

/// Which ports an embedded node opens, and how else it differs from the defaults.
public struct EmbeddedNodeOptions: Sendable {
    /// The port for CQL drivers; 0 chooses a free one, and nil opens none.
    public var nativePort: UInt16?
    /// The port for nodetool, metrics and the dashboard; 0 chooses a free one, and nil opens none.
    public var adminPort: UInt16?
    /// The port for other nodes; 0 chooses a free one, and nil opens none. It requires `nativePort`.
    public var internodePort: UInt16?
    /// Settings by their names in `martlet.yaml`. Unlike a server, an embedded node has one shard by default.
    public var settings: [String: String]
    /// Receives each line of the node's log, with its line feed, on any thread; nil discards the log.
    public var log: (@Sendable (String) -> Void)?

    public init(
        nativePort: UInt16? = nil, adminPort: UInt16? = nil, internodePort: UInt16? = nil,
        settings: [String: String] = [:], log: (@Sendable (String) -> Void)? = nil
    ) {
        self.nativePort = nativePort
        self.adminPort = adminPort
        self.internodePort = internodePort
        self.settings = settings
        self.log = log
    }

    /// The in-process addresses of a node for which no port is requested.
    private static let privateNative: SocketAddress = .loopback(port: 9_042)
    private static let privateInternode: SocketAddress = .loopback(port: 7_000)

    /// Settings that an embedded node rejects, with the option that replaces each.
    private static let replacements: [String: String] = [
        "data_file_directories": "the directory parameter", "native_transport_port": "the option nativePort",
        "admin_port": "the option adminPort", "storage_port": "the option internodePort", "log_file": "the option log",
    ]
    private static let nativeSettings: [String] = ["rpc_address", "broadcast_rpc_address"]
    private static let internodeSettings: [String] = ["listen_address", "broadcast_address", "seeds"]

    /// The addresses of the node that are not sockets.
    var privateAddresses: Set<SocketAddress> {
        var addresses: Set<SocketAddress> = []
        if nativePort == nil { addresses.insert(Self.privateNative) }
        if internodePort == nil { addresses.insert(Self.privateInternode) }
        return addresses
    }

    /// Returns the configuration with every setting except the directory.
    func configuration() throws(ConfigurationError) -> NodeConfiguration {
        try checkPorts()
        var configuration: NodeConfiguration = NodeConfiguration()
        try configuration.set("shards", "1")
        for (name, value) in settings.sorted(by: { $0.key < $1.key }) {
            if let replacement = Self.replacements[name] {
                throw ConfigurationError("An embedded node does not take the setting \(name): use \(replacement).")
            }
            try configuration.set(name, value)
        }
        try configuration.set("native_transport_port", String(nativePort ?? Self.privateNative.port))
        try configuration.set("storage_port", String(internodePort ?? Self.privateInternode.port))
        try configuration.set("admin_port", adminPort.map { String($0) } ?? "-1")
        return configuration
    }

    private func checkPorts() throws(ConfigurationError) {
        if internodePort != nil, nativePort == nil {
            throw ConfigurationError("internodePort requires nativePort: drivers connect to every node of a cluster.")
        }
        if nativePort == nil, let name = Self.nativeSettings.first(where: { settings[$0] != nil }) {
            throw ConfigurationError("The setting \(name) requires the option nativePort.")
        }
        if internodePort == nil, let name = Self.internodeSettings.first(where: { settings[$0] != nil }) {
            throw ConfigurationError("The setting \(name) requires the option internodePort.")
        }
        let requestedPorts: [UInt16?] = [nativePort, adminPort, settings["probe_port"].flatMap { UInt16($0) }]
        if let taken = privateAddresses.map(\.port).sorted().first(where: { requestedPorts.contains($0) }) {
            throw ConfigurationError("The node uses the port \(taken) internally: choose another, or 0 for a free one.")
        }
    }
}
