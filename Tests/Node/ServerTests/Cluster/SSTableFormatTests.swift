import AdminProtocol
import Cluster
import Driver
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// In which form nodes write SSTables: one that every node of the cluster, and the release before, can read.
@Suite struct SSTableFormatTests {
    /// The forms of the files of a node, as their last bytes say.
    private static func forms(_ cluster: SimulatedCluster) -> Set<UInt8> {
        let disk: SimulatedDisk = cluster.nodes[0].machine.disk
        let files: [[UInt8]] = disk.files().filter { $0.hasSuffix(".sst") }.compactMap { disk.contents(of: $0) }
        return Set(files.map { $0[$0.count - 13] })
    }

    private static func write(_ statements: [String], _ cluster: SimulatedCluster) async throws {
        let connection = try await cluster.clients.connect(to: cluster.nodes[0])
        for statement in statements { _ = try await connection.query(statement) }
        connection.close()
        try await work("/flush", cluster)
    }

    private static func work(_ path: String, _ cluster: SimulatedCluster) async throws {
        let client = AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[0].machine.host)
        let report: OperationReport = try await client.operate(path, [HTTPRequest.Parameter("keyspace", "k")]) { _ in }
        #expect(report.state == .done)
    }

    @Test func theNewFormIsWrittenOnceTheClusterHasGoneOn() throws {
        let cluster = try SimulatedCluster(seed: 8, nodeCount: 1, settings: ["upgrade_delay": "60s"])
        cluster.nodes[0].configuration.formats = FormatVersion(rawValue: FormatVersion.packedFiles.rawValue - 1)
        try cluster.start()
        try cluster.run { cluster in
            try await SSTableFormatTests.write(
                [
                    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
                    "CREATE TABLE k.t (id int PRIMARY KEY)", "INSERT INTO k.t (id) VALUES (1)",
                ], cluster)
            #expect(SSTableFormatTests.forms(cluster) == [1])
            await cluster.nodes[0].stop()
            cluster.nodes[0].configuration.formats = .newest
            try await cluster.nodes[0].restart()
            try await SSTableFormatTests.write(["INSERT INTO k.t (id) VALUES (2)"], cluster)
            #expect(SSTableFormatTests.forms(cluster) == [1])
        }
        try cluster.run { cluster in
            try await cluster.waitUntil("the formats are upgraded", within: 90) {
                cluster.nodes[0].running?.services.metadata.current?.formats == .newest
            }
            try await cluster.waitUntilMembersAgree()
            try await SSTableFormatTests.write(["INSERT INTO k.t (id) VALUES (3)"], cluster)
            #expect(SSTableFormatTests.forms(cluster) == [1, 2])
            try await SSTableFormatTests.work("/upgradesstables", cluster)
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            #expect(try await connection.query("SELECT * FROM k.t").rows.count == 3)
        }
        // Files that nobody reads any more go a little later.
        try cluster.run { cluster in
            try await cluster.waitUntil("only files of the new form are left", within: 5) {
                SSTableFormatTests.forms(cluster) == [2]
            }
        }
    }
}
