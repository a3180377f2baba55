import CQL
import DataModel
import Driver
import Primitives
import SimulatedHost

/// Two datacenters that are 80 ms apart.
extension AvailabilityRun {
    private static let writerCount = 24

    private var local: [Int] { shape.nodes(in: "dc1") }
    private var remote: [Int] { shape.nodes(in: "dc2") }

    func checkLocalThroughput() async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        for node in cluster.nodes {
            node.machine.disk.faults.latency = SimulatedLatency(minimum: .milliseconds(10), maximum: .milliseconds(11))
        }
        let distance: Fault = .distance(nodes: remote, milliseconds: 40)
        let usual: Int = try await during([distance], seconds: 6) { try await countLocalWrites() }
        let faults: [Fault] =
            switch situation {
            case .slowRegion: [.distance(nodes: remote, milliseconds: 700)]
            case .fullRegion: [distance, .narrowLine(nodes: remote, bytesPerSecond: 1_000_000)]
            default: [distance] + remote.map { .hungDisk(node: $0) }
            }
        let count: Int = try await during(faults, seconds: 6) { try await countLocalWrites() }
        clock.note("\(count) writes, against \(usual) with a healthy region")
        guard count * 10 < usual * 9 else { return }
        violations.append(
            Violation(
                .localWritesKeepTheirPace, subject: "dc1", reason: "\(count) writes succeeded",
                history: ["With a healthy region, \(usual) succeeded."]))
    }

    /// Returns how many LOCAL_QUORUM writes succeed in the four seconds after a stall of the local disks, which makes the
    /// coordinators limit their windows. One writer uses EACH_QUORUM meanwhile.
    private func countLocalWrites() async throws -> Int {
        let start: UInt64 = cluster.world.nowNanoseconds
        let counted: Range<UInt64> = (start + 2_000_000_000)..<(start + 6_000_000_000)
        // The link between datacenters is compressed.
        let value = String(decoding: (0..<4_000).map { _ in UInt8(48 + generator.below(64)) }, as: UTF8.self)
        return await withTaskGroup(of: Int.self) { group in
            for writer in 0...AvailabilityRun.writerCount {
                group.addTask { await self.write(value, at: writer == 0 ? .eachQuorum : .localQuorum, writer, counted) }
            }
            await cluster.clients.pause(for: .milliseconds(500))
            for node in local { cluster.nodes[node].machine.disk.faults.isHung = true }
            await cluster.clients.pause(for: .seconds(1))
            for node in local { cluster.nodes[node].machine.disk.faults.isHung = false }
            return await group.reduce(0, +)
        }
    }

    private func write(_ value: String, at level: Consistency, _ writer: Int, _ counted: Range<UInt64>) async -> Int {
        var count = 0
        while cluster.world.nowNanoseconds < counted.upperBound {
            do {
                try await client.execute(
                    "INSERT INTO sim.rows (k, c, v) VALUES (?, 0, ?)", [client.nextNumber() % 500, value], at: level,
                    on: local[0])
                if level == .localQuorum, counted.contains(cluster.world.nowNanoseconds) { count += 1 }
            } catch {
                await cluster.clients.pause(for: .milliseconds(writer + 1))
            }
        }
        return count
    }

    /// The slow replica takes less than twice as long as the remote ones, but is still the worse choice.
    func checkGlobalReads() async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        let node: Int = generator.pick(local)
        await during([.distance(nodes: remote, milliseconds: 40)], seconds: 30) {
            await compare(
                .read, through: local.filter { $0 != node }, node, .distance(nodes: [node], milliseconds: 100))
        }
    }

    /// Writes at EACH_QUORUM must not fail even while the coordinators learn that a relay has stopped.
    func checkRelays() async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        let relay: Int = generator.pick(remote)
        func writes(seconds: Int) async -> [TimedRequest] {
            await withTaskGroup(of: TimedRequest.self) { group in
                for step in 0..<(seconds * 100) {
                    let (number, node): (Int32, Int) = (client.nextNumber(), local[step % local.count])
                    group.addTask {
                        await self.client.send(.write, number, QueryOptions(consistency: .eachQuorum), to: node)
                    }
                    await cluster.clients.pause(for: .milliseconds(10))
                }
                return await group.reduce(into: []) { $0.append($1) }
            }
        }
        await during([.distance(nodes: remote, milliseconds: 40)], seconds: 25) {
            _ = await writes(seconds: 2)
            let start: UInt64 = cluster.world.nowNanoseconds + UInt64(AvailabilityRun.graceSeconds) * 1_000_000_000
            let faults: [Fault] =
                situation == .slowRelay
                ? [.stutter(node: relay, periodMilliseconds: 4_000)]
                : remote.filter { $0 != relay }.flatMap {
                    [.oneWay(from: relay, to: $0), .oneWay(from: $0, to: relay)]
                }
            let sick: [TimedRequest] = await during(faults, seconds: 12) { await writes(seconds: 10) }
            violations += AvailabilityChecker.failures(in: sick.filter { $0.sentAt < start })
            cluster.nodes[relay].kill()
            await cluster.clients.pause(for: .seconds(AvailabilityRun.graceSeconds))
            violations += AvailabilityChecker.violations(
                besideSick: sick.filter { $0.sentAt >= start }, besideDead: await writes(seconds: 3))
        }
    }
}
