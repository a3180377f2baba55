import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Testing

@testable import CoordinationTests

/// What a node that joins counts as fetched.
@Suite struct IncomingRangeStreamsTests {
    /// Gets the rows of one keyspace and is cut off then.
    private struct Receiver: RangeReceiver {
        struct CutOff: Error {}

        let keyspace: String

        func volume(of pull: UUID) -> StreamVolume { StreamVolume() }
        func incompleteRanges(of keyspace: String) -> TokenRanges { TokenRanges.none }

        func pull(
            _ pull: RangePull, held: @escaping @Sendable (_ part: Int, _ ranges: TokenRanges) async -> Void
        ) async throws {
            for (index, part) in pull.parts.enumerated() where part.keyspaces == [keyspace] {
                await held(index, part.ranges)
            }
            throw CutOff()
        }
    }

    private static func node(_ number: UInt64) -> NodeID { NodeID(UUID(high: 0, low: number)) }

    private static func member(_ number: UInt64, _ token: Int64) -> Member {
        let address = SocketAddress.loopback(port: UInt16(7_000 + number))
        return Member(
            id: node(number), internode: address, native: address, datacenter: "dc1", rack: "r1",
            tokens: [Token(token)], state: .normal, releaseVersion: "1")
    }

    /// Keyspaces by name, each with so many copies.
    private static func schema(_ factors: [String: Int]) -> Schema {
        var schema = Schema()
        for (name, factor) in factors {
            schema.keyspaces[name] = KeyspaceDefinition(
                name: name, replication: ["class": "SimpleStrategy", "replication_factor": "\(factor)"])
        }
        return schema
    }

    @Test func aKeyspaceThatIsMadeAnewInAnotherGroupSaysNothingOfItsRows() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "joining").host
        try world.run {
            let local: NodeID = IncomingRangeStreamsTests.node(9)
            let receptions = IncomingRangeStreams(
                host: host, local: local, receiver: Receiver(keyspace: "aaa"), isAlive: { _ in true })
            var ring = ClusterMetadata(
                founder: IncomingRangeStreamsTests.member(1, 0), clusterID: UUID(high: 1, low: 1), clusterName: "test",
                schema: IncomingRangeStreamsTests.schema(["aaa": 3, "users": 1]))
            ring.set(IncomingRangeStreamsTests.member(2, 100))
            ring.set(IncomingRangeStreamsTests.member(3, 200))
            let change = RingChange(
                id: UUID(high: 2, low: 2), kind: .join, node: local, tokens: [Token(50)], driver: local)
            var joining: ClusterMetadata = try ring.beginning(change, IncomingRangeStreamsTests.member(9, 50))
            _ = await receptions.proceed(with: change.id, in: joining)
            try await host.time.sleep(for: .seconds(1))
            let fetched = try #require(await receptions.proceed(with: change.id, in: joining))
            #expect(fetched.state == .waiting)
            #expect(!fetched.held.isEmpty)

            joining.set(IncomingRangeStreamsTests.schema(["aaa": 1, "users": 1]))
            let changed = try #require(await receptions.proceed(with: change.id, in: joining))
            #expect(changed.state != .done)
            #expect(changed.held.isEmpty)
        }
    }

    @Test func aLeavingNodeThatAsksIsASourceWhateverGossipSays() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "staying").host
        try world.run {
            let (staying, leaving) = (IncomingRangeStreamsTests.member(1, 0), IncomingRangeStreamsTests.member(2, 100))
            let receptions = IncomingRangeStreams(
                host: host, local: staying.id, receiver: Receiver(keyspace: "aaa"), isAlive: { _ in false })
            var ring = ClusterMetadata(
                founder: staying, clusterID: UUID(high: 1, low: 1), clusterName: "test",
                schema: IncomingRangeStreamsTests.schema(["aaa": 1]))
            ring.set(leaving)
            let change = RingChange(
                id: UUID(high: 2, low: 2), kind: .leave, node: leaving.id, tokens: [], driver: leaving.id)
            let begun: ClusterMetadata = try ring.beginning(change, leaving)
            #expect(await receptions.proceed(with: change.id, in: begun)?.state == .running)
            await receptions.stop()
        }
    }

    /// A restart would otherwise discard ranges that the driver is handing over.
    @Test func aNodeHoldsNothingWhileTheMetadataListsItAsUncleared() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "staying").host
        try world.run {
            let (staying, leaving) = (IncomingRangeStreamsTests.member(1, 0), IncomingRangeStreamsTests.member(2, 100))
            let receptions = IncomingRangeStreams(
                host: host, local: staying.id, receiver: Receiver(keyspace: "aaa"), isAlive: { _ in true })
            var ring = ClusterMetadata(
                founder: staying, clusterID: UUID(high: 1, low: 1), clusterName: "test",
                schema: IncomingRangeStreamsTests.schema(["aaa": 1]))
            ring.set(leaving)
            var change = RingChange(
                id: UUID(high: 2, low: 2), kind: .leave, node: leaving.id, tokens: [], driver: leaving.id)
            change.uncleared = [staying.id]
            let begun: ClusterMetadata = try ring.beginning(change, leaving)
            change.uncleared = []
            let cleared = try ring.beginning(change, leaving)
            for metadata in [begun, begun, cleared] {
                #expect(await receptions.proceed(with: change.id, in: metadata)?.held.isEmpty == true)
                try await host.time.sleep(for: .seconds(1))
            }
            #expect(await receptions.proceed(with: change.id, in: cleared)?.state == .done)
            await receptions.stop()
        }
    }
}
