public import Driver
public import Environment
public import Logging
import MartletClient
import NodeCore
import NodeRuntime
import PasswordHost
import Server
import Synchronization
import SystemHost

/// A Martlet node inside this process.
///
///     try await EmbeddedNode.withNode { node in
///         let session = try await node.connect()
///         …
///     }
///
/// It has its own threads, and runs until `stop` is called, even when no reference to it is left.
public final class EmbeddedNode: Sendable {
    private struct OpenSession {
        weak var session: CQLSession?
    }

    private struct State {
        /// Nil once the node has stopped. The reference to the owner keeps a running node alive.
        var running: (node: Node, owner: EmbeddedNode)?
        var sessions: [OpenSession] = []
        var shutdownTask: (any BackgroundWork)?
    }

    /// Shared by all nodes. Its thread starts when the first password is hashed.
    private static let passwords: SystemPasswordHashing = SystemPasswordHashing()

    /// The data directory.
    public let directory: String
    /// Where drivers connect; nil unless `nativePort` was set.
    public let nativeAddress: SocketAddress?
    /// Where nodetool connects; nil unless `adminPort` was set.
    public let adminAddress: SocketAddress?
    /// Where other nodes connect; nil unless `internodePort` was set.
    public let internodeAddress: SocketAddress?

    private let resources: EmbeddedNodeResources
    private let contactPoint: SocketAddress
    private let state: Mutex<State> = Mutex(State())

    private init(_ node: Node, _ resources: EmbeddedNodeResources, _ options: EmbeddedNodeOptions) {
        let client: SocketAddress = node.clientAddress
        self.directory = resources.directory
        self.nativeAddress = options.nativePort == nil ? nil : client
        self.adminAddress = node.adminAddress
        self.internodeAddress = options.internodePort == nil ? nil : node.internodeAddress
        self.resources = resources
        self.contactPoint = client.host.allSatisfy { $0 == 0 } ? .loopback(port: client.port) : client
        state.withLock { $0.running = (node, self) }
    }

    /// Starts a node, and returns when it accepts statements.
    ///
    /// - Parameter directory: where its data is kept, created if necessary; nil for a temporary one that `stop` removes.
    /// - Throws: `EmbeddedNodeError`, or `CancellationError`.
    public static func start(
        in directory: String? = nil, options: EmbeddedNodeOptions = EmbeddedNodeOptions()
    ) async throws -> EmbeddedNode {
        try await start(in: directory, options: options, sockets: nil)
    }

    /// Starts a node, runs `body` with it, and stops the node even if `body` throws.
    @discardableResult
    public static func withNode<Result>(
        in directory: String? = nil, options: EmbeddedNodeOptions = EmbeddedNodeOptions(),
        _ body: (EmbeddedNode) async throws -> Result
    ) async throws -> Result {
        let node: EmbeddedNode = try await start(in: directory, options: options)
        do {
            let result: Result = try await body(node)
            await node.stop()
            return result
        } catch {
            await node.stop()
            throw error
        }
    }

    /// - Parameter sockets: replaces the operating system's network.
    static func start(
        in directory: String?, options: EmbeddedNodeOptions, sockets: (any Network)?
    ) async throws -> EmbeddedNode {
        var resourcesToClose: EmbeddedNodeResources?
        do {
            var configuration: NodeConfiguration = try options.configuration()
            try configuration.fetchKeys { try SecretCommand.output(of: $0) }
            let levels: LogLevels = try configuration.logLevels()
            let resources: EmbeddedNodeResources = try EmbeddedNodeResources(
                directory: directory, shardCount: configuration[.shards],
                privateAddresses: options.privateAddresses, passwords: passwords, sockets: sockets)
            resourcesToClose = resources
            try configuration.set("data_file_directories", resources.directory)
            let logs: NodeLog? = options.log.map { NodeLog(levels: levels, time: resources.nodeHost.time, write: $0) }
            return EmbeddedNode(
                try await Node.start(configuration, on: resources.nodeHost, logs: logs), resources, options)
        } catch {
            await resourcesToClose?.close()
            if error is CancellationError { throw error }
            throw EmbeddedNodeError(message(error))
        }
    }

    /// Opens a session, the same as `CQLSession.connect(to:)` does for a server. `stop` closes it.
    ///
    /// - Throws: `EmbeddedNodeError` when the node has stopped; otherwise as `CQLSession.connect(to:)`.
    public func connect(
        keyspace: String? = nil, options: ClusterOptions = ClusterOptions(),
        logger: Logger = Logger(label: "martlet.client")
    ) async throws -> CQLSession {
        let stopped: EmbeddedNodeError = EmbeddedNodeError(
            "The node has stopped: start another with EmbeddedNode.start.")
        guard state.withLock({ $0.shutdownTask == nil }) else { throw stopped }
        let session: CQLSession = try await CQLSession.connect(
            to: [contactPoint.description], keyspace: keyspace, options: options, logger: logger,
            host: resources.clientHost)
        let isRunning: Bool = state.withLock { state in
            state.sessions = state.sessions.filter { $0.session != nil } + [OpenSession(session: session)]
            return state.shutdownTask == nil
        }
        if isRunning { return session }
        session.close()
        throw stopped
    }

    /// Closes the node's sessions, flushes its memtables, stops its threads and removes a temporary directory.
    ///
    /// It may be called more than once, and from a cancelled task. Every call returns when the node has stopped.
    public func stop() async {
        let host: Host = resources.clientHost
        let shutdownTask: any BackgroundWork = state.withLock { state in
            let work: any BackgroundWork =
                state.shutdownTask
                ?? host.background.run("stop embedded node", on: host.loops[0]) { await self.shutDown() }
            state.shutdownTask = work
            return work
        }
        await shutdownTask.wait()
    }

    private func shutDown() async {
        for session in state.withLock({ $0.sessions.compactMap(\.session) }) { session.close() }
        await state.withLock { $0.running?.node }?.stop()
        await state.withLock { $0.running?.node }?.releaseCaches()
        state.withLock { $0.running = nil }
        await resources.close()
    }

    private static func message(_ error: any Error) -> String {
        switch error {
        case DiskError.locked(let path):
            "The directory \(path) is in use by another node: stop that node, or choose another directory."
        case DiskError.alreadyExists(let path): "The path \(path) is a file: choose a directory."
        case NetworkError.addressInUse(let address):
            "The address \(address) is in use: choose another nativePort, or 0 for a free one."
        case NetworkError.insecure(.unavailable): "An embedded node has no TLS: remove the encryption settings."
        default: StartFailure.message(error)
        }
    }
}
