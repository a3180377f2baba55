import Environment
public import Primitives

/// The channel from one loop of this node to a peer over one lane. Messages are written directly into it.
///
///     begin ─▶ the body into `output` ─▶ end ─▶ … ─▶ one frame and one send per loop iteration
///
/// An outgoing link connects on first use, and reconnects on the next use after its connection breaks. It lives as long
/// as the node, so callers may keep it. An accepted link carries responses and ends with its connection. While the link
/// connects or the peer is slow, messages are queued unframed in `output`, so that they can expire.
///
/// `Sendable` is unchecked because the link is confined to its loop.
///
/// Hot: for every message. It does not allocate once warm.
public final class PeerLink: @unchecked Sendable {
    enum Role {
        case outgoing
        /// To an address, for a single request. The handshake reveals the node ID.
        case addressed
        case accepted
        /// To the local node. Messages never leave the loop.
        case local
    }

    enum State {
        case idle, connecting, open, closed
    }

    /// The node at the other end, or `.none` while it is unknown.
    public internal(set) var peer: NodeID
    public let lane: Lane
    /// Where the body of a message is written, between `begin` and `end`.
    public var output = ByteWriter(capacity: 1_024)

    let shard: ShardMessages
    let role: Role
    let limits: LaneLimits
    let traffic: TrafficCounter
    /// The index among the loop's links, which is reused, and a serial number, which is unique on the loop.
    let index: Int32
    let serial: UInt32
    var state: State = .idle
    var address: SocketAddress?
    var wire: PeerConnection?
    var compresses = false
    /// Whether the peer has rejected a plaintext connection.
    var isAskedToEncrypt = false
    /// Whether the connection has reached its limit of unsent bytes.
    var isCongested = false
    /// The bytes of this link's requests that are in asynchronous handlers.
    var handledByteCount = 0

    /// The deadlines of the messages in `output` while they are queued unframed.
    var waiting: ContiguousArray<UInt64> = []
    var earliestDeadline: UInt64 = .max
    private var messageStart = -1
    private var frameStart = -1
    private var isDirty = false

    /// Counts connection attempts, so that late events of an earlier attempt are ignored.
    var attempt: UInt32 = 0
    /// Nil until a connection fails.
    var backoff: Backoff?
    var retryAtNanoseconds: UInt64 = 0
    var openedAtNanoseconds: UInt64 = 0
    /// The send time of the first request since data last arrived from the peer, or 0 if there is none.
    var unansweredSinceNanoseconds: UInt64 = 0
    /// See `AddedDelays`.
    var delay: Duration?
    var times = ResponseTimes()
    /// When this loop may next ask for a probe of the peer.
    var nextProbeNanoseconds: UInt64 = 0
    /// On the data lane, the peer's health as of the last `ShardMessages.refreshConditions`.
    package internal(set) var condition = PeerCondition()
    /// On the data lane, the size of the writes whose clients have their responses and that the peer has not acknowledged.
    package var backlogByteCount = 0

    init(
        _ shard: ShardMessages, _ role: Role, peer: NodeID, lane: Lane, address: SocketAddress?, index: Int32,
        serial: UInt32
    ) {
        self.shard = shard
        self.role = role
        self.peer = peer
        self.lane = lane
        self.address = address
        self.limits = shard.context.settings.limits(of: lane)
        self.traffic = shard.traffic(of: peer, lane)
        self.index = index
        self.serial = serial
    }

    // MARK: Writing messages

    /// Begins a request. If the outcome is `.ready`, the caller writes the body into `output` and calls `end`, and the
    /// receiver is later notified exactly once. Any other outcome has no effect, and the receiver is not notified.
    ///
    /// A request to several nodes uses one slot per node, with the same receiver and tags that the receiver defines.
    ///
    /// - Parameter placement: the epoch of the placement that routed the request, or 0 if it does not depend on one. A
    ///   node that knows that data has moved since then rejects the request.
    public func begin(
        _ verb: Verb, for receiver: any ReplyReceiver, tag: UInt64, timeoutMilliseconds: UInt32, placement: UInt64 = 0
    ) -> SendOutcome {
        let outcome: SendOutcome = admit()
        guard outcome == .ready else { return outcome }
        let now: UInt64 = shard.now
        let deadline: UInt64 = now &+ UInt64(timeoutMilliseconds) &* 1_000_000
        let kind: RequestClass = lane == .data ? verb.requestClass : .untimed
        let id: UInt64 = shard.requests.add(receiver, tag: tag, link: index, kind: kind, now: now, deadline: deadline)
        guard id != 0 else {
            traffic.counts.overloadedOutgoing &+= 1
            return .overloaded
        }
        shard.scheduleExpiry(deadline)
        if kind != .untimed || verb.isRoutedByHealth { shard.noteTimedRequest(verb) }
        if unansweredSinceNanoseconds == 0 { unansweredSinceNanoseconds = now }
        start(verb.rawValue, 0, id, timeoutMilliseconds, deadline, placement: placement)
        return .ready
    }

    /// Keeps the request that has just begun out of the peer's health, because the peer waits for third nodes.
    package func leaveUntimed() { shard.requests.leaveLatestUntimed(of: index) }

    /// The number of requests that await their responses.
    package var outstandingCount: Int { shard.requests.count(of: index) }

    /// Reserves a slot for an additional response, to a request that the peer derives from the current message. The
    /// message must carry the returned ID, and the response arrives over this link (`ReplyAddress.forRequest`). Returns 0
    /// if too many requests are outstanding; the receiver is then not notified.
    public func expectAnswer(for receiver: any ReplyReceiver, tag: UInt64, timeoutMilliseconds: UInt32) -> UInt64 {
        let now: UInt64 = shard.now
        let deadline: UInt64 = now &+ UInt64(timeoutMilliseconds) &* 1_000_000
        let id: UInt64 = shard.requests.add(receiver, tag: tag, link: index, now: now, deadline: deadline)
        if id == 0 { traffic.counts.overloadedOutgoing &+= 1 } else { shard.scheduleExpiry(deadline) }
        return id
    }

    /// Begins a one-way message, which is dropped if it has not been read after `timeoutMilliseconds`.
    public func begin(_ verb: Verb, timeoutMilliseconds: UInt32 = 10_000) -> SendOutcome {
        let outcome: SendOutcome = admit()
        guard outcome == .ready else { return outcome }
        start(verb.rawValue, 0, 0, timeoutMilliseconds, shard.now &+ UInt64(timeoutMilliseconds) &* 1_000_000)
        return .ready
    }

    /// Begins the response to a request. Returns false if it cannot be sent.
    func beginResponse(_ replyAddress: ReplyAddress, _ flags: UInt8) -> Bool {
        let outcome: SendOutcome = admit(responseTo: replyAddress.verbNumber)
        guard outcome == .ready else {
            if outcome == .overloaded,
                lane == .bulk || Verb(rawValue: replyAddress.verbNumber)?.isAnsweredWithRows == true
            {
                refuseAsFull(replyAddress)
            }
            return false
        }
        start(replyAddress.verbNumber, flags, replyAddress.id, 0, replyAddress.deadlineNanoseconds)
        return true
    }

    /// Responds that the send queue is full, so that the requester need not time out. The response exceeds the queue limit by a few
    /// bytes, but a congested connection reads no more requests.
    @inline(never)
    private func refuseAsFull(_ replyAddress: ReplyAddress) {
        start(
            replyAddress.verbNumber, MessageHeader.response | MessageHeader.failure, replyAddress.id, 0,
            replyAddress.deadlineNanoseconds)
        FailureBody.write(code: TransportFailure.overloaded, reason: "The send queue is full", into: &output)
        end()
    }

    /// Cold: marks the current request as part of a trace.
    func markTraced(_ session: UUID) {
        output.overwrite(MessageHeader.traced | shard.skewFlag(for: self), at: messageStart + MessageHeader.flagsOffset)
        output.write(session.high)
        output.write(session.low)
    }

    /// Finishes the message. It is sent with the others of this loop iteration, over the bulk lane if it is large.
    /// Before this call, no other message to the same node may be begun on this lane or the bulk lane.
    public func end() {
        require(messageStart >= 0, "a message is begun before it is ended")
        let byteCount: Int = MessageHeader.end(in: &output, from: messageStart)
        let isLarge: Bool = byteCount > MessageSettings.largeByteCount
        if isLarge, rerouteLargeMessage(byteCount) { return }
        messageStart = -1
        traffic.counts.sentMessages &+= 1
        traffic.counts.sentBytes &+= UInt64(byteCount)
        if frameStart >= 0, output.count &- frameStart >= MessageFrame.fullByteCount { endFrame() }
        if !isDirty, state != .connecting {
            isDirty = true
            shard.markDirty(self)
        }
    }

    /// Discards the current message. Its receiver is not notified.
    public func abandon() {
        require(messageStart >= 0, "a message is begun before it is abandoned")
        let id: UInt64 = messageID
        if !isResponse { _ = shard.requests.remove(id) }
        dropMessage()
    }

    /// Checks whether the link can accept a message now, and connects if necessary.
    private func admit(responseTo verbNumber: UInt8 = 0) -> SendOutcome {
        shard.loop.mustBeCurrent()
        require(messageStart < 0, "a message is ended before the next begins")
        switch state {
        case .open, .connecting: break
        case .closed: return shard.isStopped ? .closed : .unreachable
        case .idle:
            guard address != nil, shard.now >= retryAtNanoseconds else {
                traffic.counts.undelivered &+= 1
                return .unreachable
            }
            connect()
        }
        guard output.count >= limits.waitingByteCount else { return .ready }
        if isWaiting, earliestDeadline <= shard.now { dropExpired() }
        guard output.count >= limits.waitingByteCount else { return .ready }
        // Their number is limited, because a congested connection reads no more requests.
        if role == .accepted, Verb(rawValue: verbNumber)?.isAcknowledged == true { return .ready }
        traffic.counts.overloadedOutgoing &+= 1
        return .overloaded
    }

    /// Whether the send queue has no space for another message.
    package var isFull: Bool { output.count >= limits.waitingByteCount }

    /// Whether messages are currently queued instead of sent.
    var isWaiting: Bool { isCongested || state == .connecting }

    private func start(
        _ verbNumber: UInt8, _ flags: UInt8, _ id: UInt64, _ timeoutMilliseconds: UInt32, _ deadline: UInt64,
        placement: UInt64 = 0
    ) {
        if isWaiting {
            waiting.append(deadline)
            if deadline < earliestDeadline { earliestDeadline = deadline }
        } else if frameStart < 0, role != .local {
            frameStart = MessageFrame.begin(in: &output)
        }
        messageStart = output.count
        let header = MessageHeader(
            verbNumber: verbNumber, flags: flags | shard.skewFlag(for: self), id: id,
            epoch: placement == 0 ? shard.turn.epoch : placement, clock: shard.turn.clock,
            timeoutMilliseconds: timeoutMilliseconds)
        header.begin(in: &output)
    }

    private var messageID: UInt64 {
        output.withUnsafeBytes { bytes in
            UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: messageStart + 8, as: UInt64.self))
        }
    }

    private var isResponse: Bool {
        output.withUnsafeBytes { $0[messageStart + 5] } & MessageHeader.response != 0
    }

    private func dropMessage() {
        output.truncate(to: messageStart)
        messageStart = -1
        if isWaiting {
            waiting.removeLast()
        } else if frameStart >= 0, output.count == frameStart + MessageFrame.headerByteCount {
            output.truncate(to: frameStart)
            frameStart = -1
        }
    }

    /// Cold: reroutes a message that is too large for its lane over the bulk lane, or fails it if it is too large for
    /// that too. Returns false if the message can stay on this link.
    private func rerouteLargeMessage(_ byteCount: Int) -> Bool {
        if role == .local { return false }
        let isResponse: Bool = self.isResponse
        // A response uses the connection of its request as long as it fits.
        let isWithinLimit: Bool = byteCount <= limits.messageByteCount
        if isWithinLimit, isResponse || lane == .bulk { return false }
        let id: UInt64 = messageID
        let message: [UInt8] = output.withUnsafeBytes { [UInt8]($0[messageStart...]) }
        dropMessage()
        let bulkLimit: Int = shard.context.settings.bulk.messageByteCount
        if byteCount <= bulkLimit, lane != .bulk, role != .addressed {
            shard.sendBulk(message, id, isResponse: isResponse, from: self)
        } else {
            shard.failLater(
                id, isResponse: isResponse, self,
                .refused(
                    peer, code: TransportFailure.tooLarge,
                    reason: "A message of \(byteCount) bytes is larger than the limit of \(bulkLimit)"))
        }
        return true
    }

    /// Enqueues a complete message that was written elsewhere.
    func adopt(_ message: [UInt8], deadline: UInt64) -> SendOutcome {
        let outcome: SendOutcome = admit()
        guard outcome == .ready else { return outcome }
        if isWaiting {
            waiting.append(deadline)
            earliestDeadline = min(earliestDeadline, deadline)
        } else if frameStart < 0 {
            frameStart = MessageFrame.begin(in: &output)
        }
        messageStart = output.count
        output.write(message)
        end()
        return .ready
    }

    // MARK: Sending

    /// Sends what this loop iteration has written.
    func flush() {
        isDirty = false
        guard state == .open else { return }
        if role == .local { return shard.deliverLocally(self) }
        guard let connection = wire?.connection else { return }
        if isCongested {
            guard connection.unsentByteCount <= limits.unsentByteCount else { return }
            release()
            wire?.applyBackpressure()
            return
        }
        send()
    }

    func send() {
        guard let unsent = sendFrames(), unsent > limits.unsentByteCount else { return }
        scheduleCongestionCheck()
    }

    /// Sends the frames of `output`, and schedules a congestion check.
    func sendAndCheckCongestion() {
        if !isWaiting { _ = sendFrames() }
        scheduleCongestionCheck()
    }

    /// Defers the congestion check, because a connection that is being read holds back its output until the read ends.
    private func scheduleCongestionCheck() {
        shard.loop.execute { [self] in noteCongestion() }
    }

    private func noteCongestion() {
        guard state == .open, !isCongested else { return }
        // The messages of this iteration are already framed.
        let unsent: Int = sendFrames() ?? wire?.connection?.unsentByteCount ?? 0
        guard state == .open else { return }
        isCongested = unsent > limits.unsentByteCount
        wire?.applyBackpressure()
    }

    /// Hands the written frames to the connection. Returns its total unsent bytes, or nil if there was nothing to send.
    private func sendFrames() -> Int? {
        guard let wire, let connection = wire.connection, !output.isEmpty else { return nil }
        if frameStart >= 0 { endFrame() }
        // The connection, and with it this link, may close during the call.
        swap(&output, &shard.sending)
        if delay == nil, wire.delayLine == nil {
            connection.send(&shard.sending)
        } else {
            wire.send(shard.sending, after: delay ?? .zero)
        }
        shard.sending.removeAll(keepingAtMost: MessageSettings.retainedBufferByteCount)
        return self.wire === wire ? connection.unsentByteCount : nil
    }

    func beginFrame() {
        if frameStart < 0 { frameStart = MessageFrame.begin(in: &output) }
    }

    func endFrame() {
        MessageFrame.end(in: &output, from: frameStart, compressing: compresses, scratch: &shard.scratch)
        frameStart = -1
    }

    var isFrameFull: Bool { frameStart >= 0 && output.count &- frameStart >= MessageFrame.fullByteCount }

    func clearOutput() {
        output.removeAll(keepingAtMost: MessageSettings.retainedBufferByteCount)
        waiting.removeAll(keepingCapacity: true)
        earliestDeadline = .max
        messageStart = -1
        frameStart = -1
        isCongested = false
    }
}
