import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

@Suite struct FailedStartTests {
    /// In one process: a machine whose process has ended would close everything by itself.
    @Test func aStartThatFailsClosesWhatItHasOpened() throws {
        let cluster = try SimulatedCluster(seed: 1)
        try cluster.run { cluster in
            let host: Host = cluster.node.machine.host
            let other: any Listener = try await host.network.listen(
                at: cluster.node.address, on: host.loops, security: nil, makeHandler: { _ in IdleHandler() })
            let error = await #expect(throws: NetworkError.self) { try await cluster.node.start() }
            #expect(String(describing: error).contains("is taken"))
            await other.close()
            // The folder and the other ports are free again, too.
            try await cluster.node.start()
            let connection = try await cluster.clients.connect(to: cluster.node)
            _ = try await connection.query("SELECT release_version FROM system.local")
            connection.close()
        }
    }

    /// Holds a port, and lets nobody in.
    private final class IdleHandler: ConnectionHandler {
        func opened(_ connection: any Connection) { connection.close() }
        func received(_ bytes: UnsafeRawBufferPointer) -> Int { bytes.count }
        func receiveCompleted() {}
        func drained() {}
        func closed(_ error: NetworkError?) {}
    }
}
