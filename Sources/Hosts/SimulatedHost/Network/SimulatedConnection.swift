import Environment
import Primitives

/// One end of a simulated stream.
///
///     send ─▶ unsent ─(window, cuts)─▶ in flight ─(latency)─▶ arrived ─(not paused)─▶ unconsumed ─▶ handler
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class SimulatedConnection: Connection, @unchecked Sendable {
    let loop: any Loop
    let localAddress: SocketAddress
    let remoteAddress: SocketAddress
    let localMachine: Int
    let remoteMachine: Int
    /// The other end. Nil once this end is closed.
    var peer: SimulatedConnection?
    /// Whether the network has been told to forget this end.
    var isRemoved: Bool = false

    private unowned let world: SimulatedWorld
    private let lane: Lane
    private var handler: (any ConnectionHandler)?
    private var hasEnded = false
    private var isClosing = false
    private var isOutputClosed = false
    private var hasSentEnd = false
    private var isEndScheduled = false
    /// Whether this end's process is gone, so that incoming data gets no response.
    private var hasVanished = false

    private var unsent: [UInt8] = []
    /// The number of bytes at the front of `unsent` that have already been sent.
    private var unsentStart = 0
    /// Whether `drained` is owed, because some bytes could not be sent or the owner has seen unsent bytes.
    private var needsDrainedCall = false
    /// The number of bytes sent that the peer has not read.
    private var windowUsedByteCount = 0
    /// The arrival time of the last packet at the peer. Packets never overtake each other.
    private var lastArrivalNanoseconds: UInt64 = 0

    private var arrived: [[UInt8]] = []
    private var unconsumed: [UInt8] = []
    private var isPaused = false
    private var isReading = false
    private var hasPeerEnded = false
    private var hasReportedInputEnd = false

    init(
        world: SimulatedWorld, loop: any Loop, lane: Lane, localAddress: SocketAddress, remoteAddress: SocketAddress,
        localMachine: Int, remoteMachine: Int
    ) {
        self.world = world
        self.loop = loop
        self.lane = lane
        self.localAddress = localAddress
        self.remoteAddress = remoteAddress
        self.localMachine = localMachine
        self.remoteMachine = remoteMachine
    }

    var queuedByteCount: Int { unsent.count - unsentStart }

    var unsentByteCount: Int {
        if queuedByteCount > 0 { needsDrainedCall = true }
        return queuedByteCount
    }

    /// As in `SystemConnection`, output produced during a read is sent after that read.
    func send(_ bytes: inout ByteWriter) {
        defer { bytes.removeAll() }
        guard !hasEnded, !isClosing, !isOutputClosed, !bytes.isEmpty else { return }
        bytes.withUnsafeBytes { unsent.append(contentsOf: $0) }
        if !isReading { pump() }
    }

    func endSending() {
        guard !isClosing, !hasEnded else { return }
        isOutputClosed = true
        pump()
    }

    func pauseReading() {
        isPaused = true
    }

    func resumeReading() {
        guard isPaused else { return }
        isPaused = false
        world.enqueue(.closure { [self] in read(redelivers: true) }, on: lane)
    }

    func close() {
        guard !isClosing, !hasEnded else { return }
        isClosing = true
        pump()
    }

    // MARK: Network interface

    func joins(_ a: Int, _ b: Int) -> Bool {
        (localMachine == a && remoteMachine == b) || (localMachine == b && remoteMachine == a)
    }

    func open(_ handler: any ConnectionHandler) {
        self.handler = handler
        handler.opened(self)
        read()
    }

    /// Transmits as much as the window allows.
    func pump() {
        guard !hasEnded, let peer, !world.network.isCut(from: localMachine, to: remoteMachine) else { return }
        let link: LinkBehavior = world.network.link(from: localMachine, to: remoteMachine)
        // Wait for a nearly full window to drain, or the stream would continue in ever smaller packets.
        while queuedByteCount > 0,
            link.windowByteCount - windowUsedByteCount >= min(queuedByteCount, max(1, link.windowByteCount / 4))
        {
            if world.network.generator.chance(link.resetProbability) { return reset() }
            var count: Int = min(queuedByteCount, link.windowByteCount - windowUsedByteCount)
            if world.network.generator.chance(link.splitProbability) {
                count = 1 + world.network.generator.below(count)
            }
            let packet: [UInt8] = takeUnsent(count)
            windowUsedByteCount += count
            deliver(to: peer, leavingAt: link.line?.transmit(count, at: world.nowNanoseconds)) { [self] in
                if $0.hasEnded { $0.sendReset(self) } else { $0.arrive(packet) }
            }
        }
        guard queuedByteCount == 0 else {
            needsDrainedCall = true
            if hasReportedInputEnd, peer.hasEnded { peer.sendReset(self) }
            return
        }
        if needsDrainedCall {
            needsDrainedCall = false
            world.enqueue(.closure { [self] in if !hasEnded { handler?.drained() } }, on: lane)
        }
        if isClosing || isOutputClosed, !hasSentEnd {
            hasSentEnd = true
            deliver(to: peer) { $0.peerEnded() }
        }
        if isClosing, !isEndScheduled {
            isEndScheduled = true
            world.enqueue(.closure { [self] in end(nil) }, on: lane)
        }
    }

    private func takeUnsent(_ count: Int) -> [UInt8] {
        if count == unsent.count {
            defer { unsent = [] }
            return unsent
        }
        let packet: [UInt8] = Array(unsent[unsentStart..<(unsentStart + count)])
        unsentStart += count
        // Compact the queue rarely, so that a long queue is not moved for every packet.
        if unsentStart * 2 >= unsent.count {
            unsent.removeFirst(unsentStart)
            unsentStart = 0
        }
        return packet
    }

    /// Resets both ends of the connection immediately.
    func reset() {
        world.record("reset \(localAddress) \(remoteAddress)")
        let other: SimulatedConnection? = peer
        resetLocalEnd(afterNanoseconds: 0)
        other?.resetLocalEnd(afterNanoseconds: 0)
    }

    /// Resets this end after the network latency.
    func resetLater() {
        resetLocalEnd(afterNanoseconds: world.network.latencyNanoseconds(from: remoteMachine, to: localMachine))
    }

    /// Closes this end without notifying the peer, because its process is gone.
    func vanish() {
        hasEnded = true
        hasVanished = true
        handler = nil
        unsent = []
        unsentStart = 0
        arrived = []
        peer = nil
        world.network.remove(self)
    }

    // MARK: Receiving

    private func deliver(
        to peer: SimulatedConnection, leavingAt departure: UInt64? = nil,
        _ onArrival: @escaping (SimulatedConnection) -> Void
    ) {
        let latency: UInt64 = world.network.latencyNanoseconds(from: localMachine, to: remoteMachine)
        let arrival: UInt64 = max(lastArrivalNanoseconds, (departure ?? world.nowNanoseconds) &+ latency)
        lastArrivalNanoseconds = arrival
        _ = world.schedule(afterNanoseconds: arrival - world.nowNanoseconds, on: peer.lane) { onArrival(peer) }
    }

    /// Sends a reset to the other end, after all data sent earlier.
    private func sendReset(_ sender: SimulatedConnection) {
        if !hasVanished { deliver(to: sender) { $0.resetLocalEnd(afterNanoseconds: 0) } }
    }

    private func arrive(_ packet: [UInt8]) {
        guard !hasEnded else { return }
        arrived.append(packet)
        read()
    }

    private func peerEnded() {
        hasPeerEnded = true
        read()
    }

    /// Delivers the data that has arrived, unless reading is paused.
    ///
    /// - Parameter redelivers: whether to redeliver unconsumed input even if nothing new has arrived.
    private func read(redelivers: Bool = false) {
        guard handler != nil, !isReading, !hasEnded else { return }
        isReading = true
        var readByteCount = 0
        var hasDeliveredInput = false
        if redelivers, arrived.isEmpty, !unconsumed.isEmpty, !isPaused, !isClosing {
            hasDeliveredInput = true
            deliverToHandler()
        }
        while !arrived.isEmpty, !isPaused || isClosing, !hasEnded {
            let packet: [UInt8] = arrived.removeFirst()
            readByteCount += packet.count
            if isClosing { continue }  // discard input while closing
            unconsumed.append(contentsOf: packet)
            hasDeliveredInput = true
            deliverToHandler()
        }
        let isRedelivery: Bool = redelivers && hasReportedInputEnd && !isPaused
        if hasDeliveredInput || isRedelivery, !hasEnded, !isClosing { handler?.receiveCompleted() }
        isReading = false
        if queuedByteCount > 0 || isClosing { pump() }
        if readByteCount > 0 { acknowledge(readByteCount) }
        // Notify a paused owner immediately, because it may be waiting for a queue that never drains.
        guard hasPeerEnded, !hasReportedInputEnd, arrived.isEmpty || isPaused, !hasEnded else { return }
        hasReportedInputEnd = true
        let staysOpen: Bool = isClosing ? peer?.hasEnded == false : handler?.inputEnded() ?? false
        guard !staysOpen else { return }
        // A peer that has only half-closed is still reading.
        if let peer, peer.isOutputClosed, !hasSentEnd { deliver(to: peer) { $0.peerEnded() } }
        end(nil)
    }

    private func deliverToHandler() {
        let used: Int = unconsumed.withUnsafeBytes { handler?.received($0) ?? $0.count }
        require(used >= 0 && used <= unconsumed.count, "a handler consumes at most the bytes that it received")
        unconsumed.removeFirst(used)
    }

    /// Lets the other side send more.
    private func acknowledge(_ byteCount: Int) {
        guard let peer else { return }
        let latency: UInt64 = world.network.latencyNanoseconds(from: localMachine, to: remoteMachine)
        _ = world.schedule(afterNanoseconds: latency, on: peer.lane) {
            peer.windowUsedByteCount -= byteCount
            peer.pump()
        }
    }

    private func resetLocalEnd(afterNanoseconds delay: UInt64) {
        _ = world.schedule(afterNanoseconds: delay, on: lane) { [self] in
            end(.failed(code: SystemErrorNumber.connectionReset, reason: "Connection reset by peer"))
        }
    }

    private func end(_ error: NetworkError?) {
        guard !hasEnded else { return }
        hasEnded = true
        world.record("end \(localAddress) \(remoteAddress)")
        let owner: (any ConnectionHandler)? = handler
        // The peer has already seen the half-close. Now it learns that this end has stopped reading too.
        if isOutputClosed, let peer { sendReset(peer) }
        handler = nil
        unsent = []
        unsentStart = 0
        arrived = []
        peer = nil
        world.network.remove(self)
        owner?.closed(error)
    }
}
