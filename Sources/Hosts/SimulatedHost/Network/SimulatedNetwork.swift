package import Environment
import Primitives

/// The behavior of the link from one machine to another.
package struct LinkBehavior: Sendable {
    package var latency = SimulatedLatency(minimum: .microseconds(50), maximum: .microseconds(500))
    /// The probability that a packet resets its connection instead of arriving, from 0 to 1.
    package var resetProbability: Double = 0
    /// The probability that sent data is split into smaller packets, from 0 to 1.
    package var splitProbability: Double = 0.25
    /// The maximum number of bytes of one connection that may be in flight or unread at the peer.
    package var windowByteCount = 256 * 1_024
    /// The line that the link shares with others, or nil if its bandwidth has no limit.
    package var line: SimulatedLine?

    package init() {}
}

/// One direction of a line with limited bandwidth. Packets queue for it in order.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedLine: @unchecked Sendable {
    private let bytesPerSecond: Int
    private var freeAtNanoseconds: UInt64 = 0

    package init(bytesPerSecond: Int) {
        self.bytesPerSecond = bytesPerSecond
    }

    /// Queues a packet, and returns when its last byte has left.
    func transmit(_ byteCount: Int, at now: UInt64) -> UInt64 {
        freeAtNanoseconds = max(freeAtNanoseconds, now) + UInt64(byteCount * 1_000_000_000 / bytesPerSecond)
        return freeAtNanoseconds
    }
}

/// The network of a world: its listeners, the data in flight, and the links that are cut.
///
/// Each stream preserves its order; the seed decides the order between streams. A cut link holds back data until it is
/// healed, as TCP does, and connection attempts across it time out.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedNetwork: @unchecked Sendable {
    /// The behavior of links that have no specific setting.
    package var defaultLink = LinkBehavior()

    var generator: SeededGenerator
    private var interfaces: [MachineInterface] = []
    private var links: [Direction: LinkBehavior] = [:]
    private var cuts: Set<Direction> = []
    /// Both ends of all connections, in creation order. Closed ones are removed in groups, because a large cluster
    /// closes tens of thousands at once.
    private var ends: [SimulatedConnection] = []
    private var closedCount: Int = 0
    /// Connection ends whose peer lost power. They are reset when that machine restarts.
    private var orphanedEnds: [(machine: Int, end: SimulatedConnection)] = []

    private struct Direction: Hashable {
        let source: Int
        let target: Int
    }

    init(generator: SeededGenerator) {
        self.generator = generator
    }

    // MARK: For tests

    package func setLink(from source: SimulatedMachine, to target: SimulatedMachine, _ behavior: LinkBehavior) {
        links[Direction(source: source.number, target: target.number)] = behavior
    }

    package func changeLink(
        from source: SimulatedMachine, to target: SimulatedMachine, _ change: (inout LinkBehavior) -> Void
    ) {
        let direction = Direction(source: source.number, target: target.number)
        change(&links[direction, default: defaultLink])
    }

    /// Cuts one direction.
    package func cut(from source: SimulatedMachine, to target: SimulatedMachine) {
        cuts.insert(Direction(source: source.number, target: target.number))
    }

    /// Cuts both directions between every machine of one side and every machine of the other.
    package func split(_ left: [SimulatedMachine], from right: [SimulatedMachine]) {
        for a in left {
            for b in right {
                cut(from: a, to: b)
                cut(from: b, to: a)
            }
        }
    }

    /// Heals one direction.
    package func heal(from source: SimulatedMachine, to target: SimulatedMachine) {
        cuts.remove(Direction(source: source.number, target: target.number))
        for connection in connections { connection.pump() }
    }

    package func healAll() {
        cuts = []
        for connection in connections { connection.pump() }
    }

    package func resetConnections(between a: SimulatedMachine, and b: SimulatedMachine) {
        for connection in connections where connection.joins(a.number, b.number) { connection.reset() }
    }

    /// Returns the bytes that each connection of a listener keeps in memory, because its peer has not accepted them.
    package func unsentByteCounts(at address: SocketAddress) -> [Int] {
        connections.filter { $0.localAddress == address }.map(\.queuedByteCount)
    }

    /// The number of open connection ends. Each connection has two.
    package var openEndCount: Int { connections.count }

    // MARK: Interface for other parts of the world

    func attach(_ interface: MachineInterface) {
        if interface.number <= interfaces.count {
            interfaces[interface.number - 1] = interface
        } else {
            interfaces.append(interface)
        }
    }

    /// Returns the machine that has an address, as seen from `origin`.
    func interface(of host: [UInt8], from origin: MachineInterface) -> MachineInterface? {
        if let interface = interfaces.first(where: { $0.host == host }) { return interface }
        return MachineInterface.isLoopback(host) || MachineInterface.isAny(host) ? interfaces[origin.number - 1] : nil
    }

    func interface(named name: String) -> MachineInterface? {
        interfaces.first { $0.name == name }
    }

    func link(from source: Int, to target: Int) -> LinkBehavior {
        links[Direction(source: source, target: target)] ?? defaultLink
    }

    func isCut(from source: Int, to target: Int) -> Bool {
        cuts.contains(Direction(source: source, target: target))
    }

    func latencyNanoseconds(from source: Int, to target: Int) -> UInt64 {
        link(from: source, to: target).latency.sampleNanoseconds(using: &generator)
    }

    func add(_ connection: SimulatedConnection) {
        ends.append(connection)
    }

    func remove(_ connection: SimulatedConnection) {
        connection.isRemoved = true
        closedCount += 1
        if closedCount > ends.count / 256 { removeClosedEnds() }
    }

    private var connections: [SimulatedConnection] {
        removeClosedEnds()
        return ends
    }

    private func removeClosedEnds() {
        if exchange(&closedCount, with: 0) == 0 { return }
        ends.removeAll(where: \.isRemoved)
        orphanedEnds.removeAll(where: \.end.isRemoved)
    }

    /// Closes all connections of a process that has ended. The peers get a reset unless `silently` is set.
    func processEnded(on machine: Int, silently: Bool) {
        interfaces[machine - 1].state = silently ? .off : .killed
        interfaces[machine - 1].listeners = []
        for connection in connections where connection.localMachine == machine {
            let other: SimulatedConnection? = connection.peer
            connection.vanish()
            guard let other, other.localMachine != machine else { continue }
            if silently { orphanedEnds.append((machine, other)) } else { other.resetLater() }
        }
    }

    /// Resets the connections that the restarted machine's previous process left open.
    func processStarted(on machine: Int) {
        removeClosedEnds()
        for orphan in orphanedEnds where orphan.machine == machine { orphan.end.resetLater() }
        orphanedEnds.removeAll { $0.machine == machine }
    }
}

/// The network interface of one process on a machine: its address and its listeners.
final class MachineInterface {
    enum State {
        case running, killed, off
    }

    let number: Int
    let name: String
    let host: [UInt8]
    var state: State = .running
    var listeners: [SimulatedListener] = []
    private var lastFreePort: UInt16 = 49_151

    init(number: Int, name: String, host: [UInt8]) {
        self.number = number
        self.name = name
        self.host = host
    }

    /// Returns an ephemeral port that has no listener.
    func freePort() -> UInt16 {
        repeat {
            lastFreePort = lastFreePort == .max ? 49_152 : lastFreePort + 1
        } while listeners.contains { $0.address.port == lastFreePort }
        return lastFreePort
    }

    static func isLoopback(_ host: [UInt8]) -> Bool {
        host.count == 4 ? host[0] == 127 : host.dropLast().allSatisfy { $0 == 0 } && host.last == 1
    }

    static func isAny(_ host: [UInt8]) -> Bool {
        !host.isEmpty && host.allSatisfy { $0 == 0 }
    }
}

/// A listening socket in a world.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class SimulatedListener: Listener, @unchecked Sendable {
    let address: SocketAddress
    let makeHandler: @Sendable (any Loop) -> any ConnectionHandler
    private let loops: [any Loop]
    private let interface: MachineInterface
    private var acceptedCount = 0

    init(
        address: SocketAddress, loops: [any Loop], interface: MachineInterface,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) {
        self.address = address
        self.loops = loops
        self.interface = interface
        self.makeHandler = makeHandler
    }

    func close() async {
        interface.listeners.removeAll { $0 === self }
    }

    /// Returns the loop for the next connection, round-robin.
    func nextLoop() -> any Loop {
        acceptedCount += 1
        return loops[(acceptedCount - 1) % loops.count]
    }

    /// Whether this listener conflicts with another one at `other`.
    func occupies(_ other: SocketAddress) -> Bool {
        address.port == other.port
            && (address.host == other.host || MachineInterface.isAny(address.host)
                || MachineInterface.isAny(other.host))
    }

    func accepts(_ host: [UInt8]) -> Bool {
        MachineInterface.isAny(address.host) || address.host == host
            || (MachineInterface.isLoopback(host) && MachineInterface.isLoopback(address.host))
    }
}
