import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Cluster
@testable import NodeCore

/// Disk images of the nodes.
extension OperatedCluster {
    /// Runs three nodes with all rows, beside `spareCount` unused machines.
    static func withRows(
        spareCount: Int = 0, settings: [String: String] = [:],
        _ body: @escaping @Sendable (OperatedCluster) async throws -> Void
    ) throws {
        let all = ["num_tokens": "1", "commitlog_sync": "batch"].merging(settings) { $1 }
        try run(Array(repeating: "dc", count: 3 + spareCount), running: 3, replication: "3", settings: all) { site in
            try await site.fill(.all)
            try await body(site)
        }
    }

    func image(_ index: Int) -> DiskImage { self[index].machine.disk.image() }

    func boot(_ index: Int, from image: DiskImage) async throws {
        self[index].kill()
        self[index].machine.disk.restore(image)
        try await self[index].restart()
    }

    /// Returns why a node does not start.
    func refusal(_ index: Int, from image: DiskImage) async -> String {
        do { try await boot(index, from: image) } catch { return StartFailure.message(error) }
        return "it started"
    }

    func hasLogged(_ index: Int, _ text: String) -> Bool {
        self[index].logLines.contains { $0.contains(text) }
    }

    func wasBehind(_ index: Int) -> Bool { hasLogged(index, "have seen a later state") }

    /// Writes one more row, and gives the nodes time to record each other's positions.
    func runOn(_ id: Int = 100) async throws {
        try await query("INSERT INTO k.t (id, v) VALUES (\(id), 1)", at: 0, .all)
        try await letTimePass(.seconds(3))
    }

    func heal() async throws {
        try await cluster.waitUntilMembersAgree()
        try await cluster.waitUntilHealed()
    }

    func metadata(_ index: Int) throws -> ClusterMetadata {
        try #require(self[index].running?.services.metadata.current)
    }
}
