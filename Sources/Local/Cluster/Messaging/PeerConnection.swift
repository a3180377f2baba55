import Environment
import Primitives

/// One internode connection on its loop. It performs the handshake, then reads frames and dispatches their messages.
///
///     bytes ─▶ handshake ─▶ FrameReader ─▶ messages ─▶ ShardMessages ─▶ request handlers or reply receivers
///
/// The link writes the outgoing bytes. Corrupt input closes only this connection. `Sendable` is unchecked because the
/// object is confined to its loop.
final class PeerConnection: ConnectionHandler, @unchecked Sendable {
    private enum Phase {
        /// Waiting for the peer's `Hello`, or for the response to ours.
        case handshaking
        case open
        case ended
    }

    private let shard: ShardMessages
    /// The link that opened the connection. For an accepted connection, the link created after the handshake.
    private(set) var link: PeerLink?
    private let isOutbound: Bool
    private let attempt: UInt32
    private(set) var connection: (any Connection)?
    private var phase: Phase = .handshaking
    private var frames = FrameReader(frameByteCount: 0)
    private var isPaused = false
    /// The number of bytes already handled in the first buffered frame, if reading paused inside it.
    private var handledOffset = 0
    private var timer: (any LoopTimer)?
    /// Exists from the first frame that is delayed.
    private(set) var delayLine: DelayLine?
    /// The run of the peer's process, if the connection was admitted as that of a member.
    private(set) var memberRun: UInt64?
    /// Whether the peer may be a copy of a member, whose epochs say nothing about this cluster.
    private var isUnverified: Bool = false

    init(_ shard: ShardMessages, calling link: PeerLink, attempt: UInt32) {
        self.shard = shard
        self.link = link
        self.isOutbound = true
        self.attempt = attempt
    }

    init(accepting shard: ShardMessages) {
        self.shard = shard
        self.isOutbound = false
        self.attempt = 0
    }

    func opened(_ connection: any Connection) {
        self.connection = connection
        let settings: MessageSettings = shard.context.settings
        if isOutbound {
            guard let link, link.attempt == attempt, link.state == .connecting else { return close() }
            var helloBytes = ByteWriter(capacity: 512)
            shard.hello(to: link).write(to: &helloBytes)
            connection.send(&helloBytes)
        } else {
            guard shard.admit(self) else { return close() }
        }
        let timeout: Duration = isOutbound ? settings.connectTimeout : settings.helloTimeout
        timer = shard.loop.schedule(after: timeout) { [self] in
            if phase == .handshaking { abort() }
        }
    }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        var used = 0
        if phase == .handshaking {
            shard.beginReading()
            used = readHandshake(bytes)
        }
        guard phase == .open else { return phase == .ended ? bytes.count : used }
        shard.beginReading()
        if isOutbound { link?.unansweredSinceNanoseconds = 0 }
        while phase == .open, !isPaused {
            switch frames.next(UnsafeRawBufferPointer(rebasing: bytes[used...])) {
            case .needMore: return used
            case .frame(let payload, let consumed):
                if let fault = handle(payload) {
                    malformed(fault)
                    return bytes.count
                }
                // The rest of the frame stays in the buffer until reading resumes.
                guard handledOffset == 0 else { return used }
                used += consumed
            case .malformed(let fault):
                malformed(fault)
                return bytes.count
            }
        }
        return phase == .ended ? bytes.count : used
    }

    @inline(never)
    func send(_ frames: borrowing ByteWriter, after delay: Duration) {
        guard let connection else { return }
        delayLine = delayLine ?? DelayLine(connection, on: shard.loop, shard.context.host.time)
        delayLine?.send(frames.array(), after: delay)
        if delay == .zero, delayLine?.isEmpty == true { delayLine = nil }
    }

    func receiveCompleted() {
        shard.endReading()
    }

    func drained() {
        if let link, link.isCongested { link.release() }
        applyBackpressure()
    }

    func closed(_ error: NetworkError?) {
        timer?.cancel()
        delayLine.take()?.discard()
        if case .insecure(let fault) = error, let address = connection?.remoteAddress {
            shard.context.callbacks.event(.insecure(address, fault))
        }
        connection = nil
        if !isOutbound { shard.forget(self) }
        let wasEnded: Bool = phase == .ended
        phase = .ended
        shard.readingStopped()
        if !wasEnded { notifyLink() }
        link = nil
    }

    /// Closes the connection without notifying its link.
    func close() {
        phase = .ended
        timer?.cancel()
        shard.readingStopped()
        connection?.close()
    }

    /// Closes an unusable connection and notifies its link.
    private func abort() {
        close()
        notifyLink()
    }

    private func notifyLink() {
        guard let link else { return }
        if isOutbound {
            guard link.attempt == attempt, link.wire === self || link.state == .connecting else { return }
        } else {
            guard link.wire === self else { return }
        }
        link.ended()
    }

    private func malformed(_ fault: FrameFault) {
        if let link { link.traffic.counts.malformed &+= 1 }
        if let address = connection?.remoteAddress { shard.context.callbacks.event(.malformed(address, fault)) }
        abort()
    }

    /// Pauses reading from a peer that does not read its responses, or sends requests faster than they are handled.
    /// Outbound connections are always read: responses need no buffering, and two nodes that paused each other would
    /// deadlock.
    func applyBackpressure() {
        guard !isOutbound, let link, let connection else { return }
        let limit: Int = shard.context.settings.handledByteCountPerConnection
        let isFull: Bool = link.isCongested || link.handledByteCount > limit
        if isFull, !isPaused {
            isPaused = true
            connection.pauseReading()
        } else if isPaused, !isFull, link.handledByteCount <= limit / 2 {
            isPaused = false
            connection.resumeReading()
        }
    }

    /// Pauses reading until the large backlog of responses from this read has been sent.
    private func pauseUntilSent(_ link: PeerLink) {
        guard let connection, !isPaused else { return }
        isPaused = true
        connection.pauseReading()
        link.sendAndCheckCongestion()
    }

    /// Reads the `Hello` or its response, and returns the number of bytes consumed.
    private func readHandshake(_ bytes: UnsafeRawBufferPointer) -> Int {
        if isOutbound {
            switch HandshakeResponse.read(bytes) {
            case .needMore: return 0
            case .malformed: abort()
            case .complete(let answer, let consumed):
                processHandshake(answer)
                return consumed
            }
        } else {
            switch Hello.read(bytes) {
            case .needMore: return 0
            case .malformed: abort()
            case .complete(let hello, let consumed):
                processHandshake(hello)
                return consumed
            }
        }
        return bytes.count
    }

    private func processHandshake(_ answer: HandshakeResponse) {
        guard let link, link.attempt == attempt, link.state == .connecting else { return close() }
        let refusal: HandshakeRefusal
        switch answer {
        case .welcome(let welcome):
            if let reason = shard.identity(for: link).validate(welcome, expectedPeer: link.peer) {
                refusal = reason
            } else {
                guard let address = link.address,
                    admit(welcome.node, welcome.history, at: address, isAddressed: link.role == .addressed)
                else { return abort() }
                open(link.limits)
                if !isUnverified { shard.observeEpoch(welcome.epoch, of: welcome.node) }
                return link.opened(self, welcome)
            }
        case .refusal(let reason): refusal = reason
        }
        close()
        link.refused(refusal)
    }

    private func processHandshake(_ hello: Hello) {
        let answer: HandshakeResponse = shard.answer(to: hello, isEncrypted: connection?.encryptionProtocol != nil)
        // To a process that is not admitted, this node is down. It learns the reason when it sends its claim.
        if case .welcome = answer,
            !admit(hello.sender, hello.history, at: hello.address, isAddressed: hello.expectedPeer == .none)
        {
            return close()
        }
        var bytes = ByteWriter(capacity: 512)
        answer.write(to: &bytes)
        connection?.send(&bytes)
        guard phase == .handshaking else { return }  // the send found the connection closed
        switch answer {
        case .welcome:
            let link: PeerLink = shard.makeAccepted(hello, self)
            self.link = link
            open(link.limits)
            if !isUnverified { shard.observeEpoch(hello.epoch, of: hello.sender) }
            shard.context.callbacks.event(.opened(hello.sender, hello.lane))
        case .refusal(let refusal):
            if let address = connection?.remoteAddress { shard.context.callbacks.event(.refused(address, refusal)) }
            close()
        }
    }

    private func admit(_ node: NodeID, _ history: DiskHistory?, at address: SocketAddress, isAddressed: Bool) -> Bool {
        memberRun = isAddressed ? nil : history?.current.run
        isUnverified = isAddressed && history != nil
        return shard.admits(node, history, at: address, isAddressed: isAddressed)
    }

    private func open(_ limits: LaneLimits) {
        phase = .open
        frames = FrameReader(frameByteCount: limits.frameByteCount)
        timer?.cancel()
        timer = nil
    }

    /// Dispatches the messages of a frame. Stops early if too many responses are unsent.
    ///
    /// Hot: once per frame.
    private func handle(_ payload: UnsafeRawBufferPointer) -> FrameFault? {
        guard let link else { return nil }
        var offset: Int = handledOffset
        handledOffset = 0
        var latestClock: Int64 = .min
        var ahead: Int = isOutbound ? payload.count : offset
        for _ in 1..<ShardMessages.prefetchDistance where ahead < payload.count {
            ahead = shard.expect(at: ahead, of: payload)
        }
        while offset < payload.count {
            if ahead < payload.count { ahead = shard.expect(at: ahead, of: payload) }
            guard let header = MessageHeader(payload, at: offset) else { return .corruptMessage }
            if isOutbound, !header.isResponse { return .unexpectedRequest }
            let end: Int = offset &+ header.messageByteCount
            let body = UnsafeRawBufferPointer(rebasing: payload[(offset &+ MessageHeader.byteCount)..<end])
            if header.epoch > shard.turn.epoch, !isUnverified { shard.observeEpoch(header.epoch, of: link.peer) }
            if header.clock > latestClock {
                latestClock = header.clock
                shard.context.callbacks.clockSeen(latestClock, header.flags & MessageHeader.skewed != 0)
            }
            shard.dispatch(header, body, link)
            guard phase == .open else { return nil }
            offset = end
            if !isOutbound, link.output.count > link.limits.unsentByteCount { pauseUntilSent(link) }
            if isPaused, offset < payload.count {
                handledOffset = offset
                break
            }
        }
        return nil
    }
}
