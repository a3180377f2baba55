import AdminProtocol
import AntiEntropy
import CQL
import Cluster
import DataModel
import Environment
import Foundation
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Synchronization
import Testing

@testable import NodeCore

/// Runs the scripts in Tests/RangeScripts, which show every node's range states after each command (docs/TESTING.md).
@Suite struct RangeScriptTests {
    private static let folder =
        "/" + #filePath.split(separator: "/").dropLast(4).joined(separator: "/") + "/RangeScripts/"

    @Test(arguments: try FileManager.default.contentsOfDirectory(atPath: folder).sorted())
    func theStatesAreThoseInTheScript(name: String) throws {
        let (actual, expected) = try run(name)
        if ProcessInfo.processInfo.environment["MARTLET_REWRITE"] != nil {
            try actual.joined(separator: "\n").write(toFile: Self.folder + name, atomically: true, encoding: .utf8)
        }
        let same = zip(actual, expected).prefix(while: ==).count
        #expect(actual.dropFirst(same).first == expected.dropFirst(same).first, "line \(same + 1)")
    }

    #if PLANTS
    @Test(.enabled(if: ProcessInfo.processInfo.environment["MARTLET_PLANT_TESTS"] != nil))
    func everyPlantedBugOfRangeStatesIsFound() throws {
        InjectedBug.active = .keepStaleRows
        defer { InjectedBug.active = nil }
        let (actual, expected) = try run("regain-while-down.txt")
        #expect(actual != expected)
    }
    #endif

    private func run(_ name: String) throws -> (actual: [String], expected: [String]) {
        let expected = try String(contentsOfFile: Self.folder + name, encoding: .utf8).components(separatedBy: "\n")
        let lines = expected.filter { !$0.hasPrefix(" ") }
        func option(_ key: String) -> String? {
            lines.first { $0.hasPrefix("@\(key) ") }.map { String($0.dropFirst(key.count + 2)) }
        }
        let output = Mutex<[String]>([])
        try OperatedCluster.run(
            try #require(option("datacenters")).components(separatedBy: " "),
            running: option("running").flatMap { Int($0) },
            replication: try #require(option("replication")),
            formats: option("formats").flatMap { UInt16($0) }.map(FormatVersion.init) ?? .newest, shardCount: 2
        ) { nodes in
            for line in lines {
                output.withLock { $0.append(line) }
                guard line.hasPrefix("> ") else { continue }
                let result = try await nodes.execute(line.dropFirst(2).components(separatedBy: " "))
                // Long enough for whatever is not throttled or blocked, and shorter than any delay of the product.
                try await nodes.letTimePass(.seconds(3))
                output.withLock { $0 += (result + nodes.rangeStates).map { "    " + $0 } }
            }
        }
        return (output.withLock { $0 }, expected)
    }
}

extension OperatedCluster {
    /// Runs a command, and returns what it prints.
    fileprivate func execute(_ words: [String]) async throws -> [String] {
        let number = words.dropFirst().first.flatMap { Int($0) } ?? 0
        let rest = words.dropFirst(2).joined(separator: " ")
        switch words[0] {
        case "fill": try await fill(.all)
        case "slow-streams":
            try await fillLarge()
            try await throttle(to: number > 0 ? number : 8_192)
        case "fast-streams": try await throttle(to: 0)
        case "fast-source":
            try await self[number].perform {
                await $0.services.streams.source.setThroughput(bytesPerSecond: 0, interDatacenter: 0)
            }
        case "fill-disk":
            let disk = self[number].machine.disk
            disk.faults.capacityByteCount = disk.usedByteCount + (1 << 20)
        case "quorum": try await query(rest, at: number, .quorum)
        case "cql": try await query(rest, at: number)
        case "alter": try await alter(words.dropFirst().joined(separator: " "))
        case "force": try await forceBlockedChange()
        case "wait": try await letTimePass(.seconds(number))
        case "kill": try await kill(number)
        case "wipe": for path in self[number].machine.disk.files() { self[number].machine.disk.deleteFile(path) }
        case "upgrade":
            self[number].configuration.formats = .newest
            try await start(number, ["upgrade_delay=1s"] + words.dropFirst(2))
        case "start": try await start(number, words.dropFirst(2))
        case "count":
            do { return ["\(try await count(at: number, rest == "all" ? .all : .localOne)) rows"] } catch {
                return ["the read fails"]
            }
        case "admin":
            let parameters = words.dropFirst(3).map { $0.components(separatedBy: "=") }.map { ($0[0], value($0[1])) }
            do {
                try await self[number].command(
                    words[2] == "/ring/assassinate" ? .post : .work, words[2], parameters, from: cluster.clients)
            } catch { return ["\(error)"] }
        default: Issue.record("Unknown command \(words[0])")
        }
        return []
    }

    /// `@2` stands for the address of node 2.
    private func value(_ text: String) -> String {
        text.hasPrefix("@") ? self[Int(text.dropFirst()) ?? 0].address.hostText : text
    }

    /// Does not wait, because a joining node starts only when it has its ranges.
    private func start(_ index: Int, _ settings: ArraySlice<String>) async throws {
        if self[index].isUp { await self[index].stop() }
        for pair in settings.map({ $0.components(separatedBy: "=") }) {
            try self[index].configuration.set(pair[0], value(pair[1]))
        }
        let host = cluster.clients.host
        _ = LoopWork<Void, any Error>("start", on: host.loops[0], of: host) { try await self[index].restart() }
    }

    /// The states of `k.t` on each node, and the changes in progress.
    fileprivate var rangeStates: [String] {
        guard let metadata = cluster.nodes.compactMap({ $0.running?.services.metadata.current }).first,
            let table = metadata.schema.table("k", "t")
        else { return [] }
        let nodes = cluster.nodes.enumerated().map { index, node in
            guard let states = node.running?.services.engine.health.states(of: table.id) else {
                return "\(index): " + (node.isChanging ? "starting" : "down")
            }
            return "\(index): " + Set(states.runs.map(\.value.description)).sorted().joined(separator: " + ")
        }
        return [nodes.joined(separator: " | ")] + metadata.changes.map { "\($0.kind) is \($0.phase)" }
    }
}
