import AdminProtocol
import AntiEntropy
import DataModel
import Environment
import NodeCore
import NodeRuntime
import SimulatedHost
import Simulation
import Testing

/// The jobs of the whole cluster, and the pause and the hours of its repair.
@Suite struct JobTests {
    @Test func aPausedRepairIsListedAndStoppedFromAnotherNode() throws {
        try WriteFixture.started().run { cluster in
            @Sendable func jobs() async throws -> [JSONValue] {
                try await cluster.admin(1).get("/jobs", as: Document.self).json["jobs"].elements
            }
            try await cluster.admin(2).post("/repair/pause", [])
            try await cluster.admin(0).post("/repair/cluster", [.init("wait", "false")])
            try await cluster.letTimePass(.seconds(30))
            let job = try #require(try await jobs().first)
            #expect(job["node"].plainText == cluster.nodes[0].address.hostText && job["done"] == .integer(0))
            #expect(job["waits_for"].plainText.contains("resumerepair"))
            #expect(try await cluster.execute("SELECT kind FROM system_views.jobs", at: 2) == ["'repair'"])
            try await cluster.admin(1).post("/jobs/stop", [.init("id", job["id"].plainText)])
            try await cluster.waitUntil("the job has ended", within: 10) { try await jobs().isEmpty }
            await #expect(throws: AdminClientError.self) {
                try await cluster.admin(1).post("/jobs/stop", [.init("id", job["id"].plainText)])
            }
            try await cluster.admin(1).post("/repair/unpause", [])
            #expect(try await cluster.admin(0).operate("/repair/resume", []) { _ in }.state == .done)
        }
    }

    @Test func aStoppedRepairDoesNotWaitForAHungDisk() throws {
        try WriteFixture.started().run { cluster in
            @Sendable func repairs() async throws -> [JSONValue] {
                try await cluster.admin(0).get("/jobs", as: Document.self).json["jobs"].elements.filter {
                    $0["kind"].plainText == "repair"
                }
            }
            for id in 0..<20 { try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(id), 0, 'x')") }
            cluster.nodes[2].machine.disk.faults.isHung = true
            try await cluster.admin(0).post("/repair/cluster", [.init("keyspace", "k"), .init("wait", "false")])
            try await cluster.letTimePass(.seconds(10))
            let job = try #require(try await repairs().first)
            try await cluster.admin(0).post("/jobs/stop", [.init("id", job["id"].plainText)])
            try await cluster.waitUntil("the job has ended", within: 2) { try await repairs().isEmpty }
            cluster.nodes[2].machine.disk.faults.isHung = false
            #expect(try await cluster.admin(0).operate("/repair/resume", []) { _ in }.state == .done)
        }
    }

    @Test func theLimitOfRunningRepairsLeavesRoomForTheClusterRepair() throws {
        try WriteFixture.started().run { cluster in
            try await cluster.admin(0).post("/repair/pause", [])
            for _ in 0..<RepairCoordinator.runningLimit {
                try await cluster.admin(0).post("/repair/cluster", [.init("kind", "preview"), .init("wait", "false")])
            }
            try await cluster.letTimePass(.seconds(2))
            try await cluster.admin(0).post("/repair/cluster", [.init("keyspace", "k"), .init("wait", "false")])
            try await cluster.letTimePass(.seconds(2))
            let states = try await cluster.nodes[0].perform {
                $0.services.repair.current?.coordinator.reports().map(\.state)
            }
            #expect(states == Array(repeating: .running, count: RepairCoordinator.runningLimit + 1))
        }
    }

    @Test func aPauseHoldsTheRangesThatARepairHasBegun() throws {
        try WriteFixture.started(settings: ["num_tokens": "1", "repair_throughput": "4KiB/s"]).run { cluster in
            @Sendable func readByteCount() async throws -> Int? {
                try await cluster.nodes[0].perform {
                    $0.services.repair.current?.coordinator.reports().last?.counts.bytesRead
                }
            }
            let value = String(repeating: "x", count: 1_000)
            for id in 0..<2_000 {
                try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(id), 0, '\(value)')")
            }
            try await cluster.admin(0).post("/repair/cluster", [.init("keyspace", "k"), .init("wait", "false")])
            try await cluster.letTimePass(.seconds(5))
            try await cluster.admin(2).post("/repair/pause", [])
            try await cluster.letTimePass(.seconds(120))
            let paused = try #require(try await readByteCount())
            try await cluster.letTimePass(.seconds(120))
            #expect(try await readByteCount() == paused)
            try await cluster.admin(2).post("/repair/unpause", [])
            try await cluster.waitUntil("the repair has completed", within: 900) {
                try await cluster.nodes[0].perform { $0.services.repair.current?.coordinator.reports().last?.state }
                    == .completed
            }
            #expect(try #require(try await readByteCount()) > paused)
        }
    }

    @Test func noRangeBecomesOverdueInAShortWindow() throws {
        try WriteFixture.started(settings: ["continuous_repair": "true", "continuous_repair_window": "40s"]).run {
            cluster in
            try await cluster.letTimePass(.seconds(80))
            for _ in 0..<20 {
                try await cluster.letTimePass(.seconds(7))
                let status = try await cluster.admin(0).get(
                    "/repair/tables", [.init("keyspace", "k")], as: Document.self)
                #expect(status.json["tables"].elements.map { $0["overdue"] } == [.integer(0)])
            }
        }
    }

    @Test func theStatusOfTheClusterCountsEachRangeOnceAndNamesMissingNodes() throws {
        try WriteFixture.started().run { cluster in
            @Sendable func status() async throws -> JSONValue {
                try await cluster.admin(0).get("/repair/tables", [.init("keyspace", "k")], as: Document.self).json
            }
            let repaired = try await cluster.admin(1).operate("/repair/cluster", [.init("keyspace", "k")]) { _ in }
            #expect(try await status()["tables"].elements.map { $0["current"] } == [.integer(repaired.total)])
            cluster.nodes[2].kill()
            try await cluster.waitUntilSeenDown([2])
            #expect(try await status()["tables"].elements.map { $0["waiting"] } == [.integer(repaired.total)])
            #expect(try await status()["missing"].elements.count == 1)
        }
    }

    @Test func continuousRepairWaitsForTheEndOfThePause() throws {
        try WriteFixture.started(settings: ["continuous_repair_window": "2m"]).run { cluster in
            @Sendable func verified() async throws -> Int {
                try await cluster.admin(1).get("/repair/status", as: Document.self).json["ranges_verified"].integerValue
            }
            try await cluster.admin(0).post("/repair/pause", [])
            try await cluster.admin(1).post("/repair/continuous", [.init("enabled", "true")])
            try await cluster.letTimePass(.seconds(60))
            #expect(try await verified() == 0)
            try await cluster.admin(0).post("/repair/unpause", [])
            try await cluster.letTimePass(.seconds(60))
            #expect(try await verified() > 0)
        }
    }
}
