import AdminProtocol
import DataModel
import Environment
import Glibc
import NodeCore
import SimulatedHost
import Testing

@testable import AdminService
@testable import Simulation

/// `GET /doctor` on simulated clusters, and its rules at their limits.
@Suite struct DoctorTests {
    private func report(_ nodes: OperatedCluster, at index: Int = 0) async throws -> DoctorReport {
        try DoctorReport(json: await nodes[index].request(.get, "/doctor", from: nodes.cluster.clients))
    }

    /// Examines a cluster before its failure detectors have noticed that a node hangs.
    private func examineWhileHung(_ check: @escaping @Sendable (_ isNamed: Bool) -> Void) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.fill(.all)
            // Simulated nodes have no passwords, and addresses that are not loopback.
            #expect(try await report(nodes).findings.filter { $0.check != "open_port" } == [])
            nodes[2].machine.suspend()
            defer { nodes[2].machine.resume() }
            check(try await report(nodes).findings.first?.culprit == nodes[2].address.hostText)
        }
    }

    @Test func aSilentNodeIsNamed() throws { try examineWhileHung { #expect($0) } }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfDoctorIsFound() throws {
        InjectedBug.active = .silentNodeIsHealthy
        defer { InjectedBug.active = nil }
        try examineWhileHung { #expect(!$0) }
    }
    #endif

    @Test func everyNodeBlamesTheSameClock() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            nodes[2].machine.time.jump(byMicroseconds: 42_000_000)
            try await nodes.letTimePass(.seconds(60))
            for index in 0..<3 {
                let found = try await report(nodes, at: index).findings.filter { $0.check == "clock_skew" }
                #expect(found.map(\.culprit) == [nodes[2].address.hostText])
            }
        }
    }

    private func findings(_ outcomes: Examination.Outcome..., readable: Set<String> = []) -> [DoctorReport.Finding] {
        let nodes = outcomes.enumerated().map {
            Examination(address: "n\($0)", datacenter: "a", rack: "r", isSettled: true, outcome: $1)
        }
        return DoctorRules(nodes: nodes, keyspaces: [], readableTables: readable).report.findings
    }

    @Test(arguments: [
        (Measurement(kind: .partitionSize, value: 100, reference: 100), 1),
        (Measurement(kind: .partitionRequests, value: 4_999, reference: 20_000, seconds: 1), 1),
        (Measurement(kind: .partitionRequests, value: 9_999, reference: 10_000, seconds: 100), 1),
        (Measurement(kind: .freeSpace, value: 1_000_000_000), -1),
        (Measurement(kind: .spaceTrend, value: 2_000, reference: 100, seconds: 600), -1),
        (Measurement(kind: .backupAge, value: 119, reference: 60), 1),
        (Measurement(kind: .backupAge, value: 604_800), 1),
        (Measurement(kind: .viewLag, value: 59), 1),
        (Measurement(kind: .readDepth, value: 24), 1),
        (Measurement(kind: .readDepth, value: 8, detail: "disabled"), 1),
        (Measurement(kind: .consumerLag, value: 300, reference: 86_400), 1),
    ])
    func aFindingBeginsAtItsLimit(healthy: Measurement, step: Int) {
        var worse = healthy
        worse.value += step
        #expect(findings(.measured([healthy])).isEmpty)
        #expect(findings(.measured([worse])).count == 1)
    }

    @Test func equallyBusyPartitionsAreNotHot() {
        let even = (0..<16).map { Measurement(kind: .partitionRequests, value: 4_000 + 100 * $0, seconds: 30) }
        let hot = Measurement(kind: .partitionRequests, value: 6_000, seconds: 2)
        #expect(NodeExaminer.outstanding(even).isEmpty)
        #expect(NodeExaminer.outstanding(even + [hot]) == [hot])
    }

    @Test func findingsAreMergedAndTheWorstIsFirst() {
        let large = Measurement(kind: .partitionSize, subject: "k.t", value: 2, reference: 1, key: "whale", token: 7)
        let found = findings(.measured([large]), .measured([large]), .unsupported, .down, readable: ["k.t"])
        #expect(found.map(\.culprit) == ["n3", "n2", "k.t, partition whale"])
        #expect(found.last?.nodes == ["n0", "n1"])
        #expect(findings(.measured([large])).map(\.culprit) == ["k.t, partition token 7"])
    }

    @Test func harmlessMeasurementsDoNotDisplaceAProblem() {
        let weekly = Array(repeating: Measurement(kind: .backupAge, value: 86_400, reference: 604_800), count: 30)
        let kept = NodeExaminer.worst(of: weekly + [Measurement(kind: .backupAge, value: 9_000, reference: 3_600)])
        #expect(kept.count == 20 && findings(.measured(kept)).count == 1)
    }

    @Test(arguments: ["open", "closed"]) func previewsKeepOnlyVisibleKeys(table: String) throws {
        let json = try JSONValue(parsing: #"{"result":[{"keyspace":"k","table":"\#(table)","sample_keys":["whale"]}]}"#)
        let shown = KeyVisibility.filteringSampleKeys(json) { $0 == "k" && $1 == "open" }
        #expect(shown.compactText.contains("whale") == (table == "open"))
    }

    @Test func settingsAreComparedByValue() {
        func node(_ value: String) -> Examination.Outcome {
            .measured([Measurement(kind: .setting, subject: "timeout", detail: value)])
        }
        #expect(findings(node("1s"), node("1000ms")).isEmpty)
        #expect(findings(node("1s"), node("2s"), node("2s")).map(\.culprit) == ["timeout on n0"])
    }
}
