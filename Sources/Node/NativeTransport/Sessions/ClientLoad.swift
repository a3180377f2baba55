import Synchronization

/// Counts the connections and in-flight request bytes of all clients on all shards, to enforce the node's limits.
package final class ClientLoad: Sendable {
    enum Admission {
        case admitted(SessionLoad)
        /// The setting whose limit was reached, and its value.
        case refused(setting: StaticString, limit: Int)
    }

    /// A shared count of in-flight request bytes.
    final class Bytes: Sendable {
        let count = Atomic<Int>(0)
    }

    private struct Address {
        var connectionCount = 0
        let bytes = Bytes()
    }

    private let counts = Mutex<(total: Int, byAddress: [[UInt8]: Address])>((0, [:]))
    private let bytes = Bytes()
    /// The size of the large requests that are still being received.
    let incompleteByteCount: Atomic<Int> = Atomic(0)

    package init() {}

    func enter(_ address: [UInt8], _ limits: SessionLimits) -> Admission {
        counts.withLock { counts in
            if limits.connectionCount >= 0, counts.total >= limits.connectionCount {
                return .refused(
                    setting: "native_transport_max_concurrent_connections", limit: limits.connectionCount)
            }
            var entry: Address = counts.byAddress[address] ?? Address()
            if limits.connectionCountPerAddress >= 0, entry.connectionCount >= limits.connectionCountPerAddress {
                return .refused(
                    setting: "native_transport_max_concurrent_connections_per_ip",
                    limit: limits.connectionCountPerAddress)
            }
            entry.connectionCount += 1
            counts.total += 1
            counts.byAddress[address] = entry
            return .admitted(SessionLoad(address: entry.bytes, node: bytes, limits, connectionCount: counts.total))
        }
    }

    func leave(_ address: [UInt8]) {
        counts.withLock { counts in
            counts.total -= 1
            guard var entry = counts.byAddress[address] else { return }
            entry.connectionCount -= 1
            counts.byAddress[address] = entry.connectionCount == 0 ? nil : entry
        }
    }

    package var connectionCount: Int { counts.withLock { $0.total } }
}

/// One connection's in-flight bytes, which also count toward the totals of its address and of the node.
///
/// The shared totals are updated in steps, so that a typical request touches no memory shared between shards.
/// `Sendable` is unchecked because only its session uses it.
final class SessionLoad: @unchecked Sendable {
    private let address: ClientLoad.Bytes
    private let node: ClientLoad.Bytes
    private let addressLimit: Int
    private let nodeLimit: Int
    private let step: Int
    let bufferByteCount: Int
    private(set) var byteCount = 0
    private var publishedByteCount = 0

    private static let largestStep = 32 << 10

    init(address: ClientLoad.Bytes, node: ClientLoad.Bytes, _ limits: SessionLimits, connectionCount: Int) {
        self.bufferByteCount = SessionLimits.bufferByteCount(connectionCount: connectionCount)
        self.address = address
        self.node = node
        self.addressLimit = limits.inFlightByteCount
        self.nodeLimit = limits.nodeInFlightByteCount
        self.step = min(SessionLoad.largestStep, bufferByteCount / 2, min(addressLimit, nodeLimit) / 64)
    }

    func add(_ count: Int) {
        byteCount += count
        let difference: Int = byteCount - publishedByteCount
        if difference > step || difference < -step || byteCount == 0 && difference != 0 { publish() }
    }

    private func publish() {
        let difference: Int = byteCount - publishedByteCount
        address.count.add(difference, ordering: .relaxed)
        node.count.add(difference, ordering: .relaxed)
        publishedByteCount = byteCount
    }

    /// Whether no more requests should be accepted. A request larger than a limit is still served when it is alone.
    @inline(__always) var isFull: Bool { exceeds(addressLimit, nodeLimit) }

    /// Requests of low priority wait long, so they must leave enough for paused connections to resume.
    var isFullForLowPriority: Bool { byteCount > 0 && exceeds(addressLimit / 4, nodeLimit / 4) }

    /// Whether a paused connection should stay paused.
    var isStillFull: Bool { exceeds(addressLimit / 2, nodeLimit / 2) }

    @inline(__always)
    private func exceeds(_ addressThreshold: Int, _ nodeThreshold: Int) -> Bool {
        let unpublishedByteCount: Int = byteCount &- publishedByteCount
        return address.count.load(ordering: .relaxed) &+ unpublishedByteCount > addressThreshold
            || node.count.load(ordering: .relaxed) &+ unpublishedByteCount > nodeThreshold
    }

    /// Subtracts this connection's bytes from the shared totals when it closes.
    func leave() {
        byteCount = 0
        publish()
    }
}
