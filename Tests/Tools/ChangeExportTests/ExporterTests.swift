import CQL
import ChangeExport
import DataModel
import Driver
import Simulation
import Synchronization
import Testing

@Suite struct ExporterTests {
    /// Fails every second delivery.
    private final class UnreliableSink: ChangeSink {
        struct Refusal: Error {}

        let state: Mutex<(keys: [String], callCount: Int)> = Mutex(([], 0))

        func deliver(_ changes: [FeedRow]) throws {
            try state.withLock { state in
                state.callCount += 1
                if state.callCount.isMultiple(of: 2) { throw Refusal() }
                state.keys += changes.compactMap(\.key)
            }
        }
    }

    @Test func aRestartedExporterContinuesAfterTheLastAcknowledgedPage() throws {
        let sink: UnreliableSink = UnreliableSink()
        let cluster: SimulatedCluster = try SimulatedCluster(seed: 1, nodeCount: 3)
        try cluster.start()
        try cluster.run { cluster in
            let session: CQLSession = CQLSession(
                try await ClusterSession.connect(to: [cluster.node.address], host: cluster.clients.host))
            defer { session.close() }
            let schema: [String] = [
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
                "CREATE TABLE k.t (id int PRIMARY KEY) WITH cdc = true",
            ]
            for text in schema + (0..<5).map({ "INSERT INTO k.t (id) VALUES (\($0))" }) {
                _ = try await session.query(text, options: QueryOptions(consistency: .all))
            }
            var options: ChangeFeedOptions = ChangeFeedOptions()
            (options.follows, options.pageSize) = (false, 2)
            let source: FeedSource = try FeedSource("k.t", session: session, options: options)
            for _ in 0..<2 { try? await ChangeExporter(source, to: sink, consumer: "c").run(from: .oldest) }
            cluster.node.kill()
            try await ChangeExporter(source, to: sink, consumer: "c").run(from: .oldest)
        }
        #expect(sink.state.withLock { $0.keys.sorted() } == (0..<5).map { #"{"id": \#($0)}"# })
    }
}
