import Environment
import MartletClient
import NodeRuntime
import SystemHost

/// The resources of one embedded node: threads, a directory, and a network that it shares with its sessions.
struct EmbeddedNodeResources: Sendable {
    let directory: String
    let nodeHost: Host
    /// Uses the client's event loops, which live as long as the process, because a session may outlive its node.
    let clientHost: Host
    private let isTemporary: Bool
    private let system: OperatingSystem
    private let ports: InProcessPorts

    /// - Parameters:
    ///   - directory: nil for a temporary one.
    ///   - shardCount: 0 for one per CPU core.
    ///   - sockets: replaces the operating system's network.
    init(
        directory: String?, shardCount: Int, privateAddresses: Set<SocketAddress>, passwords: any PasswordHashing,
        sockets: (any Network)?
    ) throws(ConfigurationError) {
        if directory == "" {
            throw ConfigurationError("The directory is empty: pass a path, or nil for a temporary one.")
        }
        do throws(DiskError) {
            if let directory { self.directory = directory } else { self.directory = try TemporaryDirectory.create() }
        } catch {
            throw ConfigurationError("Cannot create a temporary directory: \(error). Set TMPDIR, or pass a directory.")
        }
        let ports: InProcessPorts = InProcessPorts(privateAddresses)
        func connected(_ host: Host) -> Host {
            host.replacing(network: InProcessNetwork(ports: ports, sockets: sockets ?? host.network))
        }
        let system: OperatingSystem = OperatingSystem(
            loopCount: shardCount > 0 ? shardCount : ProcessResources.cpuCount, passwords: passwords)
        self.isTemporary = directory == nil
        self.system = system
        self.ports = ports
        self.nodeHost = connected(system.host)
        self.clientHost = connected(ClientSystem.host)
    }

    /// Releases all resources after the node has stopped.
    func close() async {
        await ports.closeAll()
        await system.shutdown()
        if isTemporary { await TemporaryDirectory.remove(directory, on: clientHost.disk) }
    }
}
