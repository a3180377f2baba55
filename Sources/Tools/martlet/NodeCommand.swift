import ArgumentParser
import Environment
import Logging
import NodeCore
import NodeRuntime
import PasswordHost
import S3Host
import Server
import SystemHost
import UringHost

/// `martlet node`: runs one node until it is stopped.
struct NodeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "node", abstract: "Run one node.")

    @Option(name: .customLong("config"), help: "The configuration file; conf/martlet.yaml documents every key.")
    var configurationFile: String?
    @Option(help: "The data directory.")
    var dataDir: String?
    @Option(help: "The address for client and internode connections.")
    var listen: String?
    @Option(help: "The native transport (CQL) port; 0 chooses a free one.")
    var nativePort: Int?
    @Option(help: "The internode port; 0 chooses a free one.")
    var internodePort: Int?
    @Option(parsing: .unconditional, help: "The admin port, used by nodetool; 0 chooses a free one, -1 disables it.")
    var adminPort: Int?
    @Option(help: "Comma-separated seed nodes, each host or host:port.")
    var seeds: String?
    @Option(
        help: "The address of the dead node to replace on first start. It may be this node's own address.")
    var replace: String?
    @Option(help: "The name of the cluster.")
    var clusterName: String?
    @Option(help: "The datacenter of the node.")
    var dc: String?
    @Option(help: "The rack of the node.")
    var rack: String?
    @Option(help: "The number of tokens (vnodes) of a new node.")
    var numTokens: Int?
    @Option(help: "The number of shards, each with its own thread; 0 for one per CPU core.")
    var shards: Int?
    @Option(name: .customLong("set"), help: "Any setting, as key=value. May be repeated.")
    var settings: [String] = []

    func run() async throws {
        var configuration: NodeConfiguration
        let notices: [String]
        let levels: LogLevels
        let write: @Sendable (String) -> Void
        do {
            (configuration, notices) = try makeConfiguration()
            levels = try configuration.logLevels()
            write = LogThread(try NodeLogFile.writer(configuration[.logFile])).write
        } catch let error as ConfigurationError {
            Terminal.write("Error: \(error)\n", to: .error)
            throw ExitCode.validationFailure
        }
        ProcessResources.raiseOpenFileLimit()
        ProcessResources.retainPageBuffers()
        ProcessResources.lockCodeInMemory()
        let system = OperatingSystem(
            loopCount: configuration[.shards] > 0 ? configuration[.shards] : ProcessResources.cpuCount,
            securing: TLSSupport.securing,
            passwords: SystemPasswordHashing(threadCount: max(1, ProcessResources.cpuCount / 4)),
            ring: Uring.self, objects: { S3Service(variables: EnvironmentVariables.all, time: $0, entropy: $1) })
        let logs = NodeLog(levels: levels, time: system.host.time, write: write)
        let signalHandler = NodeSignalHandler(logs.logger("node"), system.host)
        for notice in notices { logs.logger("node").warning("\(notice)") }
        if Uring(capacity: 1) == nil {
            logs.logger("node").info("io_uring is not available, so uncached reads use threads and more CPU time")
        }
        configuration.commitLogFreeByteCount = await freeLogSpace(configuration, on: system.host.disk)
        ProcessSignals.onTermination(catchesHangUp: true) { signalHandler.react(to: $0) }
        let budget: Int = configuration.memoryBudget.byteCount
        Task.detached { await MemoryTrimmer.run(budgetByteCount: budget) }
        var reason: StopSignal.Reason
        repeat {
            let node: Node
            do {
                try await AutomaticAddress.resolve(&configuration, on: system.host)
                try configuration.fetchKeys { try SecretCommand.output(of: $0) }
                node = try await Node.start(
                    configuration, on: system.host, logs: logs, requestRestart: { signalHandler.requestRestart() },
                    memory: { (ProcessResources.residentByteCount, ProcessResources.memoryByteCount) },
                    cpu: { ProcessResources.cpuNanoseconds }, die: { signalHandler.fail() })
            } catch {
                let message: String = logs.addresses.annotated(StartFailure.message(error))
                logs.logger("node").critical("The node could not start", metadata: ["reason": "\(message)"])
                // The operator who started the node watches the terminal, not the log file.
                if !configuration[.logFile].isEmpty {
                    Terminal.write("The node could not start: \(message)\n", to: .error)
                }
                throw (error as? ConfigurationError)?.isPermanent == true ? ExitCode.validationFailure : ExitCode(1)
            }
            signalHandler.started(node)
            ServiceState.ready.notifyServiceManager()
            reason = await signalHandler.waitForStop()
            if reason != .restart { ServiceState.stopping.notifyServiceManager() }
            await node.stop()
            signalHandler.stopped()
        } while reason == .restart
        await system.shutdown()
        if reason == .failure { throw ExitCode(1) }
    }

    /// Asks the nearest directory that exists.
    private func freeLogSpace(_ configuration: NodeConfiguration, on disk: any Disk) async -> Int {
        let path: String = configuration.commitLogDirectory
        var rest: Substring = (path.hasPrefix("/") ? path : "./" + path)[...]
        while true {
            do {
                return try await disk.freeByteCount(rest + "/")
            } catch {
                guard case .notFound = error, let slash = rest.lastIndex(of: "/") else { return 0 }
                rest = rest[..<slash]
            }
        }
    }

    /// Flags override environment variables, which override the file, which overrides the defaults.
    private func makeConfiguration() throws -> (configuration: NodeConfiguration, notices: [String]) {
        var configuration = NodeConfiguration()
        var notices: [String] = []
        if let configurationFile { notices = try ConfigurationFile.read(configurationFile, into: &configuration) }
        notices += try EnvironmentSettings(EnvironmentVariables.all).load(into: &configuration)
        try applyFlags(into: &configuration)
        configuration.machine.cpuCount = ProcessResources.cpuCount
        if case let available = ProcessResources.memoryByteCount, available > 0 {
            configuration.machine.memoryByteCount = available
        }
        if let warning = configuration.memoryWarning { notices.append(warning) }
        return (configuration, notices)
    }

    private func applyFlags(into configuration: inout NodeConfiguration) throws {
        let flags: [(String, String?)] = [
            ("data_file_directories", dataDir), ("listen_address", listen), ("rpc_address", listen),
            ("native_transport_port", nativePort.map { String($0) }), ("cluster_name", clusterName),
            ("storage_port", internodePort.map { String($0) }), ("admin_port", adminPort.map { String($0) }),
            ("seeds", seeds), ("replace_address_first_boot", replace), ("data_center", dc), ("rack", rack),
            ("num_tokens", numTokens.map { String($0) }), ("shards", shards.map { String($0) }),
        ]
        let nonemptyFlags: [(String, String?)] = [
            ("--data-dir", dataDir), ("--listen", listen), ("--dc", dc), ("--rack", rack),
        ]
        for (name, value) in nonemptyFlags where value == "" {
            throw ConfigurationError(
                "\(name) has an empty value, perhaps from an unset variable: give it a value, or omit it."
            )
        }
        for (name, value) in flags {
            if let value { try configuration.set(name, value) }
        }
        for setting in settings {
            let parts = setting.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2 else {
                throw ConfigurationError("--set requires key=value, not \"\(setting)\".")
            }
            try configuration.set(String(parts[0]), String(parts[1]))
        }
    }
}
