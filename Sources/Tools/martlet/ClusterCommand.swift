import ArgumentParser
import DevelopmentCluster
import NodeCore
import SystemHost

/// `martlet cluster`: a whole cluster on this machine, for development.
struct ClusterCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster", abstract: "Run a cluster on this machine, one process per node.",
        discussion: """
            Nodes listen on 127.0.0.1, 127.0.0.2 and so on, all on the same ports. Each has one shard, unless you pass \
            --set shards=N. The cluster directory holds the node list and each node's data, log and process ID. The exit \
            status is 0 on success and 1 otherwise.
            """,
        subcommands: [
            ClusterUp.self, ClusterStatusCommand.self, ClusterKill.self, ClusterStop.self, ClusterStart.self,
            ClusterAdd.self, ClusterRemove.self, ClusterSlow.self, ClusterDelay.self, ClusterDown.self,
            ClusterDestroy.self,
        ])
}

extension ClusterCommand {
    /// Allows `--dir` before the subcommand too: `martlet cluster --dir D up`.
    static func withFolderLast(_ arguments: [String]) -> [String] {
        guard arguments.first == configuration.commandName, arguments.count > 1 else { return arguments }
        let isOneWord: Bool = arguments[1].hasPrefix("--dir=")
        guard isOneWord || arguments[1] == "--dir" && arguments.count > 2 else { return arguments }
        let count: Int = isOneWord ? 1 : 2
        return [arguments[0]] + arguments.dropFirst(1 + count) + arguments[1...count]
    }
}

/// The options common to all subcommands of `martlet cluster`.
struct ClusterFolder: ParsableArguments {
    @Option(help: "The cluster directory.")
    var dir: String = ClusterFolder.defaultPath

    static let defaultPath: String = ".martlet"

    /// Returns the nodes of the default cluster in the working directory, running nodes first.
    static func endpoints(_ system: OperatingSystem) async -> [LocalEndpoint] {
        guard let start = LocalProcess.workingDirectory, let program = LocalProcess.executablePath else { return [] }
        let cluster = LocalCluster(
            folder: normalized("\(start)/\(defaultPath)"), host: system.host,
            processes: SystemProcesses(program: program)
        ) { _ in }
        return await cluster.endpoints()
    }

    /// Runs `work` on the cluster. On failure, prints the reason and exits.
    func run(_ work: (LocalCluster) async throws -> Void) async throws {
        // An empty path would select the working directory itself.
        if dir.isEmpty {
            throw ValidationError(
                "--dir has an empty value, perhaps from an unset variable: give it a value, or omit it.")
        }
        guard let start = dir.hasPrefix("/") ? "" : LocalProcess.workingDirectory,
            let program = LocalProcess.executablePath
        else { throw ValidationError("The working directory no longer exists.") }
        let folder: String = dir.hasPrefix("/") ? dir : "\(start)/\(dir)"
        ProcessResources.raiseOpenFileLimit()
        let system = OperatingSystem(loopCount: 1, diskThreadCount: 1)
        let cluster = LocalCluster(
            folder: ClusterFolder.normalized(folder), host: system.host, processes: SystemProcesses(program: program)
        ) { line in
            Terminal.write(line + "\n", to: .error)
        }
        do {
            try await work(cluster)
        } catch let failure as ClusterFailure {
            let message: String = failure.description
            Terminal.write("martlet cluster: \(message)\(message.hasSuffix("\n") ? "" : "\n")", to: .error)
            await system.shutdown()
            throw ExitCode(1)
        }
        await system.shutdown()
    }

    /// Removes empty and `.` components, so that a directory has one name however it is written.
    private static func normalized(_ path: String) -> String {
        "/" + path.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }
}

private struct SystemProcesses: NodeProcesses {
    let program: String

    func prepare(settings: [String]) { TLSSupport.require(forNodeSettings: settings) }

    func start(_ arguments: [String], log: String) throws(ClusterFailure) -> Int32 {
        do {
            return try LocalProcess.start(program, arguments, log: log)
        } catch { throw ClusterFailure("A node cannot be started: \(error).") }
    }

    func commandLine(of process: Int32) -> [String]? { LocalProcess.commandLine(of: process) }
    func terminate(_ process: Int32) { LocalProcess.send(.terminate, to: process) }
    func hasExited(_ process: Int32) -> Bool { LocalProcess.hasExited(process) }
    func kill(_ process: Int32) { LocalProcess.send(.kill, to: process) }
}

struct ClusterUp: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "up", abstract: "Start all nodes, creating the cluster if the directory has none.")

    @OptionGroup var folder: ClusterFolder
    @Option(help: "Number of nodes in a new cluster (default: 3).")
    var nodes: Int?
    @Option(
        help: "Datacenters of a new cluster and their node counts, such as dc1:3,dc2:3 (default: all in datacenter1).")
    var dc: String?
    @Option(help: "The name of a new cluster.")
    var clusterName: String = "martlet"
    @Option(help: "The native transport (CQL) port.")
    var nativePort: UInt16 = 9_042
    @Option(help: "The internode port.")
    var internodePort: UInt16 = 7_000
    @Option(help: "The admin port, used by nodetool.")
    var adminPort: UInt16 = 7_199
    @Flag(
        help:
            "Enable authentication and authorization in a new cluster. The initial user and password are both cassandra."
    )
    var logins = false
    @Option(
        name: .customLong("set"),
        help: "Any node setting, as key=value. May be repeated. Also changes a stopped cluster.")
    var settings: [String] = []

    func run() async throws {
        try await folder.run { cluster in
            var sizes: [DatacenterSize] = [DatacenterSize(name: ClusterPlan.defaultDatacenter, count: nodes ?? 3)]
            if let dc { sizes = try DatacenterSize.parse(dc) }
            if let nodes, nodes != sizes.reduce(0, { $0 + $1.count }) || nodes < 1 {
                throw ClusterFailure(
                    "--nodes \(nodes) does not match the number of nodes\(dc.map { " of \($0)" } ?? " of a cluster").")
            }
            var ports = ClusterPorts()
            ports.native = nativePort
            ports.internode = internodePort
            ports.admin = adminPort
            let plan = try ClusterPlan(
                name: clusterName, datacenters: sizes, ports: ports,
                settings: (logins ? ClusterPlan.loginSettings : []) + settings)
            try await cluster.up(plan, mustMatch: nodes != nil || dc != nil, byName: dc != nil)
        }
    }
}

struct ClusterStatusCommand: AsyncParsableCommand {
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case table, json
    }

    static let configuration = CommandConfiguration(commandName: "status", abstract: "Show the nodes and their state.")

    @OptionGroup var folder: ClusterFolder
    @Option(name: [.customShort("F"), .long], help: "The output format: table or json.")
    var format: Format = .table

    func run() async throws {
        try await folder.run { cluster in
            let status: ClusterStatus = try await cluster.status()
            Terminal.write(format == .json ? status.jsonText : status.text)
        }
    }
}

/// The nodes that a subcommand applies to.
struct ClusterNodes: ParsableArguments {
    @Argument(help: "The node numbers.")
    var numbers: [Int]
}

struct ClusterKill: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "kill", abstract: "Kill nodes (SIGKILL).")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var nodes: ClusterNodes

    func run() async throws {
        try await folder.run { try await $0.kill(nodes.numbers) }
    }
}

struct ClusterStop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "stop", abstract: "Stop nodes gracefully.")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var nodes: ClusterNodes

    func run() async throws {
        try await folder.run { try await $0.stop(nodes.numbers) }
    }
}

struct ClusterStart: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "start", abstract: "Start stopped nodes.")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var nodes: ClusterNodes
    @Flag(help: "Start nodes that lost their data as replacements for themselves.")
    var replace = false

    func run() async throws {
        try await folder.run { try await $0.start(nodes.numbers, replaces: replace) }
    }
}

struct ClusterAdd: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "add", abstract: "Add a node and start it.")

    @OptionGroup var folder: ClusterFolder
    @Option(help: "Its datacenter (default: the one with the fewest nodes).")
    var dc: String?

    func run() async throws {
        try await folder.run { try await $0.add(to: dc) }
    }
}

struct ClusterRemove: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Decommission nodes and remove them.")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var nodes: ClusterNodes

    func run() async throws {
        try await folder.run { try await $0.remove(nodes.numbers) }
    }
}

/// Parses a delay such as `80ms`, and returns its milliseconds.
private func delayMilliseconds(_ text: String) throws -> Int {
    guard let nanoseconds = text == "0" ? 0 : SettingText.duration(text), nanoseconds.isMultiple(of: 1_000_000),
        (0...Int64(ClusterPlan.maximumDelayMilliseconds)).contains(nanoseconds / 1_000_000)
    else { throw ValidationError("A delay is a whole number of milliseconds with its unit, from 0ms to 10s.") }
    return Int(nanoseconds / 1_000_000)
}

struct ClusterSlow: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "slow", abstract: "Make nodes slow, by delaying their messages to other nodes.")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var nodes: ClusterNodes
    @Option(
        help: ArgumentHelp("The delay; 0ms ends it. (default: 200ms)", valueName: "delay"), transform: delayMilliseconds
    )
    var by: Int?

    func run() async throws {
        try await folder.run { try await $0.slow(nodes.numbers, byMilliseconds: by ?? 200) }
    }
}

struct ClusterDelay: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delay", abstract: "Delay the link between datacenters.")

    @OptionGroup var folder: ClusterFolder
    @Argument(help: "The time to add to a round trip, such as 80ms; 0ms ends the delay.", transform: delayMilliseconds)
    var roundTrip: Int

    func run() async throws {
        try await folder.run { try await $0.separateDatacenters(byMilliseconds: roundTrip) }
    }
}

struct ClusterDown: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "down", abstract: "Stop all nodes and keep their data.")

    @OptionGroup var folder: ClusterFolder

    func run() async throws {
        try await folder.run { try await $0.down() }
    }
}

struct ClusterDestroy: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "destroy", abstract: "Kill all nodes and delete their data.")

    @OptionGroup var folder: ClusterFolder

    func run() async throws {
        try await folder.run { try await $0.destroy() }
    }
}
