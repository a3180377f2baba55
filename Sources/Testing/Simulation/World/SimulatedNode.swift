import Cluster
import DataModel
package import Environment
package import NodeCore
import NodeRuntime
package import Primitives
import Server
package import SimulatedHost
import Storage

/// A complete node on a simulated machine, which can be started, stopped, killed, powered off and restarted.
///
/// The machine's disk persists across restarts. All methods must be called while the world is running. A start that is
/// interrupted by a crash never returns.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class SimulatedNode: @unchecked Sendable {
    package let machine: SimulatedMachine
    /// The size of its disk, or nil for no limit.
    var diskByteCount: Int? {
        didSet { machine.disk.faults.capacityByteCount = diskByteCount }
    }
    /// The configuration for the next start.
    package var configuration: NodeConfiguration
    package var rotation: KeyRotation?
    /// Whether clients can connect.
    package private(set) var isUp = false
    /// Whether the process is starting or stopping.
    package private(set) var isChanging = false
    /// The node's log lines, across all restarts.
    package private(set) var logLines: [String] = []
    private var node: Node?
    /// Numbers the processes, so that late results from an earlier one can be ignored.
    private var processNumber = 0

    private let unreliability: Unreliability

    /// The port that clients connect to.
    package static let nativePort: UInt16 = 9042

    package init(
        in world: SimulatedWorld, name: String, shardCount: Int, unreliability: Unreliability,
        settings: [String: String] = [:]
    ) throws {
        self.unreliability = unreliability
        self.machine = world.makeHost(name: name, loopCount: shardCount)
        self.configuration = NodeConfiguration()
        let host: String = machine.address(port: 0).hostText
        let machineSettings: [String: String] = [
            "data_file_directories": "/data", "rpc_address": host, "listen_address": host,
            "native_transport_port": String(SimulatedNode.nativePort),
        ]
        for (key, value) in machineSettings { try configuration.set(key, value) }
        for (key, value) in settings { try configuration.set(key, value) }
    }

    /// The address that clients connect to.
    package var address: SocketAddress { machine.address(port: SimulatedNode.nativePort) }

    /// Sets the running node's trace probability, from 0 to 1.
    package func traceRequests(withProbability probability: Double) { node?.traceProbability = probability }

    /// Starts the node and returns when clients can connect.
    package func start() async throws {
        try rotation?.begin(&self.configuration)
        let configuration: NodeConfiguration = self.configuration
        let plain: Host = machine.host
        let network = UnreliableNetwork(
            plain.network, internodePort: UInt16(clamping: configuration[.storagePort]), unreliability)
        let host: Host = plain.replacing(network: network)
        let process: Int = beginProcess()
        let logs = NodeLog(levels: try configuration.logLevels(), time: host.time) { [weak self] line in
            self?.logLines.append(line)
        }
        let outcome = Outcome()
        let running = host.background.run("start the node", on: host.loops[0]) {
            do {
                outcome.result = .success(try await Node.start(configuration, on: host, logs: logs))
            } catch { outcome.result = .failure(error) }
        }
        await running.wait()
        guard process == processNumber else { return }
        isChanging = false
        node = try outcome.result?.get()
        isUp = node != nil
        if isUp { rotation?.complete() }
    }

    /// Stops the node cleanly, flushing its memtables.
    package func stop() async {
        let stopping: Node? = node
        let process: Int = beginProcess()
        let host: Host = machine.host
        let running = host.background.run("stop the node", on: host.loops[0]) { await stopping?.stop() }
        await running.wait()
        if process == processNumber { kill() }
    }

    /// Terminates the process, like SIGKILL.
    package func kill() {
        end { machine.kill() }
    }

    /// Simulates a power failure: data that was not durable is kept, lost or torn.
    package func crash() {
        end { machine.crash() }
    }

    /// Starts a new process on the same disk, killing the running one first.
    package func restart() async throws {
        end { machine.restart() }
        try await start()
    }

    /// Flushes the node and compacts some tables with their change logs, in the background.
    package func flushAndCompact(tables: [UUID]) {
        guard let engine = node?.engine, let schema = node?.services.metadata.current?.schema else { return }
        let logs: [UUID] = schema.sortedTables.compactMap {
            (base: TableDefinition) -> UUID? in
            tables.contains(base.id) ? schema.table(base.keyspace, base.changeLogName)?.id : nil
        }
        let host: Host = machine.host
        host.background.run("tidy the node", on: host.loops[0]) {
            do {
                try await engine.flush()
                for table in tables + logs { try await engine.compact(table: table) }
            } catch {
                // The disk is failing or the node is stopping. Ignore it, like a failed operator command.
            }
        }
    }

    /// Runs a ring operation in the node's process and waits for it without a timeout.
    ///
    /// - Throws: any error from `body`, or `CancellationError` if the process terminates first.
    package func perform<Value: Sendable>(
        _ body: @escaping @Sendable (Node) async throws -> Value
    ) async throws -> Value {
        guard let running = node else { throw CancellationError() }
        let host: Host = machine.host
        let process: Int = processNumber
        let work = LoopWork("operate the node", on: host.loops[0], of: host) { try await body(running) }
        let result: Result<Value, any Error>
        do { result = .success(try await work.value()) } catch { result = .failure(error) }
        guard process == processNumber else { throw CancellationError() }
        return try result.get()
    }

    /// The running node, or nil if it is down.
    package var running: Node? { node }

    private func beginProcess() -> Int {
        processNumber += 1
        isUp = false
        isChanging = true
        node = nil
        return processNumber
    }

    private func end(_ body: () -> Void) {
        processNumber += 1
        isUp = false
        isChanging = false
        // Kill the process's lanes first, so that none of its code runs while its objects are deallocated.
        body()
        node = nil
    }

    /// Holds the result of a start.
    ///
    /// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
    private final class Outcome: @unchecked Sendable {
        var result: Result<Node, any Error>?
    }
}
