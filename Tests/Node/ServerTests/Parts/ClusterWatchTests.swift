import CQL
import Cluster
import Environment
import Primitives
import SimulatedHost
import Synchronization
import Testing

@testable import NodeCore

/// What clients are told of other nodes.
@Suite struct ClusterWatchTests {
    private final class EventRecorder: Sendable {
        let events = Mutex<[Event]>([])
    }

    private func member(_ number: UInt64, _ state: MemberState) -> Member {
        let address = SocketAddress.loopback(port: UInt16(9_000 + number))
        return Member(
            id: NodeID(UUID(high: 0, low: number)), internode: address, native: address, datacenter: "dc1", rack: "r1",
            tokens: [], state: state, releaseVersion: "1")
    }

    @Test func clientsHearOfARemovedNodeThatWasNeverSeenUp() {
        let recorder = EventRecorder()
        let world = SimulatedWorld(seed: 1)
        let watch = ClusterWatch(
            local: member(1, .normal).id, time: world.makeHost(name: "node").host.time,
            notifyClients: { event in recorder.events.withLock { $0.append(event) } })
        watch.membersChanged([member(1, .normal), member(2, .normal)])
        #expect(recorder.events.withLock { $0 } == [])
        let removed = Event.topology(.removedNode, NodeAddresses.endpoint(member(2, .left).native))
        for _ in 0..<2 { watch.membersChanged([member(1, .normal), member(2, .left)]) }
        #expect(recorder.events.withLock { $0 } == [removed])
    }
}
