import CQL
import DataModel
import Environment
import Glibc
import NodeCore
import Server
import SimulatedHost
import Storage
import SystemHost

/// `martlet-measure SYNC FOLDER anybody|quiet|role|replicated|shards=N STEP…`: drives one connection's session inside the
/// process; with `quiet` while the node's periodic work is held;
/// with `role` that of somebody who has logged in and may do nothing else; with `shards` one on each shard, at the same time and for
/// the rows of that shard; with `replicated` at QUORUM, on three simulated replicas.
/// A step is `KIND:BURST:COUNT[:READS]`, or `flush`.
///
/// Bytes of requests go in and bytes of answers come out, without sockets, so that a counter of instructions sees the
/// node's own work and nothing of the kernel's. What is measured of a step lies between a call of `getppid` and one of
/// `getpgrp`, which nothing else makes: callgrind begins and ends its counts there. `main` is synchronous because
/// callgrind follows such a program more reliably.
@main
enum Measure {
    static func main() {
        guard let order = MeasureOrder(CommandLine.arguments) else {
            let usage =
                "periodic|batch|group FOLDER anybody|quiet|role|replicated|shards=N KIND:BURST:COUNT[:READS]|flush…"
            _ = Terminal.write("usage: martlet-measure \(usage)\n", to: .error)
            exit(64)
        }
        if order.nodeCount > 1 { simulate(order) }
        // Callgrind is about a hundred times slower than the CPU. With time slices of the usual length, the number of polls
        // for each request would depend on the machine.
        let system = OperatingSystem(loopCount: order.shardCount, diskThreadCount: 4, longestSlice: .milliseconds(100))
        let real: Host = system.host
        let host: Host = Host(
            time: order.holdsTimers ? HeldTimers(real.time) : real.time, entropy: real.entropy, disk: real.disk,
            network: real.network, background: real.background, loops: real.loops, passwords: real.passwords)
        let end = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)
        sem_init(end, 0, 0)
        let place = UInt(bitPattern: end)
        host.background.run("measure", on: host.loops[0]) {
            do {
                try await measure(order, on: [(host: host, address: "127.0.0.1")])
            } catch { fail(error) }
            if let end = UnsafeMutablePointer<sem_t>(bitPattern: place) { sem_post(end) }
        }
        while sem_wait(end) != 0 {}
        // The rest would only add to what is counted.
        exit(0)
    }

    /// Measures a cluster in virtual time. Callgrind is so slow that real nodes would consider each other down.
    private static func simulate(_ order: MeasureOrder) -> Never {
        let world = SimulatedWorld(seed: 1)
        world.network.defaultLink.splitProbability = 0
        world.network.defaultLink.latency = SimulatedLatency(minimum: .microseconds(100), maximum: .microseconds(100))
        let machines: [SimulatedMachine] = (1...order.nodeCount).map { world.makeHost(name: "node\($0)", loopCount: 1) }
        do {
            try world.run(on: machines[0].host.loops[0]) {
                try await measure(order, on: machines.map { (host: $0.host, address: $0.address(port: 0).hostText) })
            }
        } catch { fail(error) }
        exit(0)
    }

    private static func fail(_ error: any Error) -> Never {
        _ = Terminal.write("martlet-measure: \(error)\n", to: .error)
        exit(1)
    }

    private static func startNode(
        _ order: MeasureOrder, on host: Host, network: any Network, address: String, seed: String
    ) async throws -> Node {
        let world = Host(
            time: host.time, entropy: host.entropy, disk: host.disk, network: network, background: host.background,
            loops: host.loops, passwords: PlainPasswords())
        var configuration = NodeConfiguration()
        try configuration.set("data_file_directories", order.folder)
        if order.nodeCount > 1 {
            try configuration.set("listen_address", address)
            try configuration.set("rpc_address", address)
            try configuration.set("seeds", seed)
            try configuration.set("num_tokens", "1")
            try configuration.set("continuous_repair", "false")
        } else {
            try configuration.set("storage_port", "0")
        }
        try configuration.set("admin_port", "-1")
        try configuration.set("commitlog_sync", order.sync)
        try configuration.set("commitlog_total_space", "512MiB")
        if order.hasRole {
            try configuration.set("authenticator", "PasswordAuthenticator")
            try configuration.set("initial_password", "cassandra")
        }
        return try await LoopWork<Node, any Error>("start", on: host.loops[0], of: host) { [configuration] in
            try await Node.start(configuration, on: world)
        }.value()
    }

    private static func measure(_ order: MeasureOrder, on machines: [(host: Host, address: String)]) async throws {
        let host: Host = machines[0].host
        let network = CapturedNetwork(host.network)
        var nodes: [Node] = []
        for machine in machines {
            nodes.append(
                try await startNode(
                    order, on: machine.host, network: nodes.isEmpty ? network : machine.host.network,
                    address: machine.address, seed: machines[0].address))
        }
        defer { extendLifetime(nodes) }
        let owner = try MeasureClient(
            loop: host.loops[0], consistency: order.nodeCount > 1 ? .all : .localOne,
            handler: network.handler(host.loops[0]))
        try await owner.connect(as: "cassandra")
        try await owner.prepareNode(for: order.hasRole ? "bench" : nil, replicationFactor: order.nodeCount)
        var clients: [MeasureClient] = []
        for loop in host.loops {
            let client = try MeasureClient(
                loop: loop, of: order.shardCount, consistency: order.nodeCount > 1 ? .quorum : .localOne,
                handler: network.handler(loop))
            try await client.connect(as: "bench")
            if order.nodeCount == 1 || order.steps.contains(where: { $0?.kind != nil }) {
                try await client.fill(withPartitions: order.steps.contains { $0?.kind == .page })
            }
            clients.append(client)
        }
        if let first = order.steps.compactMap(\.self).first(where: { $0.statement != nil }) {
            try await owner.prepareTables(for: first.name)
        }
        // The builds of the view and the index must not count.
        if order.nodeCount > 1 { try await host.time.sleep(for: .seconds(30)) }
        try await run(order, by: clients, on: nodes, host, network)
    }

    private static func run(
        _ order: MeasureOrder, by clients: [MeasureClient], on nodes: [Node], _ host: Host, _ network: CapturedNetwork
    ) async throws {
        for step in order.steps {
            guard let step else {
                for node in nodes { try await node.engine.flush() }
                continue
            }
            var loads: [(client: MeasureClient, bursts: [[UInt8]])] = []
            for var client in clients {
                if case .oldProtocol? = step.statement?.form {
                    client = try MeasureClient(
                        loop: host.loops[0], version: .v3, handler: network.handler(host.loops[0]))
                    try await client.connect(as: "bench")
                }
                let bursts: [[UInt8]] = try await step.requests(of: client)
                try await client.send(bursts, max(1, min(step.count / 8, MeasuredKind.rowCount)), step.burst)
                loads.append((client, bursts))
            }
            let timers: HeldTimers? = host.time as? HeldTimers
            timers?.hold()
            let before: UInt64 = host.time.monotonicNanoseconds
            _ = getppid()
            try await withThrowingDiscardingTaskGroup { group in
                for (client, bursts) in loads {
                    group.addTask { try await client.send(bursts, step.count, step.burst, together: step.readCount) }
                }
            }
            _ = getpgrp()
            timers?.release()
            extendLifetime(loads)
            let each: UInt64 = (host.time.monotonicNanoseconds - before) / UInt64(step.count)
            _ = Terminal.write("\(step.name), \(step.burst) at once: \(each) ns each\n")
        }
    }
}

/// What is to be measured.
struct MeasureOrder: Sendable {
    struct Step {
        let name: String
        /// Requests that are in one read of the connection.
        let burst: Int
        let count: Int
        /// Reads of the connection that come before the client waits for their answers.
        let readCount: Int

        var kind: MeasuredKind? { MeasuredKind(rawValue: name) }
        var statement: MeasuredStatement? { MeasuredStatement.byName[name] }

        func requests(of client: MeasureClient) async throws -> [[UInt8]] {
            if let kind { return try await client.requests(kind, burst: burst, atMost: count) }
            guard let statement else { throw MeasureClient.Failed(description: "unknown step \(name)") }
            return try await client.requests(statement, burst: burst)
        }
    }

    let sync: String
    let folder: String
    /// Whether the client logs in and is held to what it has been granted.
    let hasRole: Bool
    let holdsTimers: Bool
    let nodeCount: Int
    let shardCount: Int
    /// Nil brings all rows into files.
    private(set) var steps: [Step?] = []

    init?(_ arguments: [String]) {
        guard arguments.count >= 5, ["periodic", "batch", "group"].contains(arguments[1]) else { return nil }
        self.sync = arguments[1]
        self.folder = arguments[2]
        self.hasRole = arguments[3] == "role"
        self.holdsTimers = arguments[3] == "quiet"
        self.nodeCount = arguments[3] == "replicated" ? 3 : 1
        self.shardCount = max(1, Int(arguments[3].trimmingPrefix("shards=")) ?? 1)
        for text in arguments[4...] {
            if text == "flush" {
                steps.append(nil)
                continue
            }
            let parts: [String] = text.split(separator: ":").map { String($0) }
            guard (3...4).contains(parts.count), let burst = Int(parts[1]),
                let count = Int(parts[2]), (1...1_024).contains(burst), count >= burst,
                let readCount = Int(parts.dropFirst(3).first ?? "1"), readCount > 0
            else { return nil }
            steps.append(Step(name: parts[0], burst: burst, count: count, readCount: readCount))
        }
    }
}

/// Hashes that cost nothing: logins are not what is measured.
private struct PlainPasswords: PasswordHashing {
    func hash(_ password: [UInt8], as setting: String) async -> String? {
        let start: String = String(setting.prefix(29))
        let end: [UInt8] = (0..<31).map { 97 + (password.isEmpty ? 0 : password[$0 % password.count] % 26) }
        return start + String(decoding: end, as: UTF8.self)
    }
}
