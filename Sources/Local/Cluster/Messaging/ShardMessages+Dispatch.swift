import Environment
import Primitives

/// Dispatching incoming messages and sending their responses.
extension ShardMessages {
    /// Hot: once per message.
    func dispatch(_ header: MessageHeader, _ body: UnsafeRawBufferPointer, _ link: PeerLink) {
        link.traffic.counts.receivedMessages &+= 1
        link.traffic.counts.receivedBytes &+= UInt64(header.messageByteCount)
        if header.isResponse { return complete(header, body, link) }
        guard header.timeoutMilliseconds > 0 else {
            link.traffic.counts.expiredIncoming &+= 1
            return
        }
        let deadline: UInt64 = now &+ UInt64(header.timeoutMilliseconds) &* 1_000_000
        let replyAddress = ReplyAddress(
            loopIndex: Int32(truncatingIfNeeded: loopIndex), link: link.index, serial: link.serial,
            verbNumber: header.verbNumber, trace: 0, id: header.id, deadlineNanoseconds: deadline)
        if header.epoch > appliedEpoch, postponeIfBehind(header, body, link, replyAddress) { return }
        admit(header, body, link, replyAddress)
    }

    @inline(__always)
    func admit(_ header: MessageHeader, _ body: UnsafeRawBufferPointer, _ link: PeerLink, _ replyAddress: ReplyAddress)
    {
        if header.epoch < requiredEpoch, rejectIfStale(header, replyAddress) { return }
        if header.isTraced { return dispatchTraced(body, link, replyAddress) }
        invokeHandler(body, link, replyAddress)
    }

    @inline(__always)
    func invokeHandler(_ body: UnsafeRawBufferPointer, _ link: PeerLink, _ replyAddress: ReplyAddress) {
        if let handler = handler(of: replyAddress.verbNumber), let verb = Verb(rawValue: replyAddress.verbNumber) {
            handler.received(verb, from: link.peer, body: unsafe RawSpan(_unsafeBytes: body), reply: replyAddress)
        } else {
            handleAsynchronously(body, link, replyAddress)
        }
    }

    /// How many requests ahead a handler may prefetch.
    static var prefetchDistance: Int { 8 }

    /// Lets the handler prefetch for the request at `offset` of a frame. Returns the offset of the next message.
    func expect(at offset: Int, of payload: UnsafeRawBufferPointer) -> Int {
        guard let header = MessageHeader(payload, at: offset) else { return payload.count }
        let end: Int = offset &+ header.messageByteCount
        if header.flags == 0, let verb = Verb(rawValue: header.verbNumber) {
            let body = UnsafeRawBufferPointer(rebasing: payload[(offset &+ MessageHeader.byteCount)..<end])
            handler(of: header.verbNumber)?.expect(verb, body: unsafe RawSpan(_unsafeBytes: body))
        }
        return end
    }

    /// Cold: rejects a request that was routed by a stale placement. The sender learns from the epoch in the response
    /// header that it is behind.
    private func rejectIfStale(_ header: MessageHeader, _ replyAddress: ReplyAddress) -> Bool {
        guard let verb = Verb(rawValue: header.verbNumber), verb.followsPlacement else { return false }
        fail(
            replyAddress, code: TransportFailure.stalePlacement,
            reason: "The request used the placement of epoch \(header.epoch), but epoch \(requiredEpoch) is required")
        return true
    }

    private func complete(_ header: MessageHeader, _ body: UnsafeRawBufferPointer, _ link: PeerLink) {
        let loopIndex: Int = RequestTable.loopIndex(of: header.id)
        if loopIndex != self.loopIndex {
            guard loopIndex < siblings.count else {
                link.traffic.counts.lateResponses &+= 1
                return
            }
            // A large response arrived on a separate connection, and its request belongs to another loop.
            let bytes = [UInt8](body)
            let sibling: ShardMessages = siblings[loopIndex]
            let node: NodeID = link.peer
            let lane: Lane = link.lane
            sibling.run { shard in
                let counter: TrafficCounter = shard.traffic(of: node, lane)
                bytes.withUnsafeBytes { shard.complete(header, $0, from: node, over: -1, counter) }
            }
            return
        }
        complete(header, body, from: link.peer, over: link.index, link.traffic)
    }

    private func complete(
        _ header: MessageHeader, _ body: UnsafeRawBufferPointer, from node: NodeID, over index: Int32,
        _ counter: TrafficCounter
    ) {
        let requestLink: Int32 = requests.link(of: header.id)
        // Only the node that the request was sent to may respond.
        guard requestLink >= 0, requestLink == index || links[requestLink]?.peer == node,
            let removed = requests.remove(header.id)
        else {
            counter.counts.lateResponses &+= 1
            return
        }
        if let link = links[requestLink], removed.kind != .untimed || link.condition.isSilent {
            noteAnswer(to: removed, over: link, isRefusal: header.isFailure)
        }
        guard let payload = header.isTraced ? extractTraceEvents(of: body, for: removed.receiver) : body else {
            counter.counts.failedRequests &+= 1
            let failure = MessageFailure.malformed(node, "The trace events are corrupt")
            return removed.receiver.failed(removed.tag, from: node, failure)
        }
        let span = unsafe RawSpan(_unsafeBytes: payload)
        if header.isFailure {
            counter.counts.failedRequests &+= 1
            let failure: (code: UInt16, reason: String) = FailureBody.read(span)
            removed.receiver.failed(
                removed.tag, from: node, .refused(node, code: failure.code, reason: failure.reason))
        } else {
            counter.counts.answeredRequests &+= 1
            removed.receiver.replied(removed.tag, from: node, body: span)
        }
    }

    /// Dispatches the messages that this node has sent to itself.
    func deliverLocally(_ link: PeerLink) {
        swap(&link.output, &local)
        local.withUnsafeBytes { bytes in
            var offset = 0
            while let header = MessageHeader(bytes, at: offset) {
                let end: Int = offset &+ header.messageByteCount
                dispatch(
                    header, UnsafeRawBufferPointer(rebasing: bytes[(offset &+ MessageHeader.byteCount)..<end]), link)
                offset = end
            }
        }
        local.removeAll(keepingAtMost: MessageSettings.retainedBufferByteCount)
    }

    /// Begins the response to a request. The caller writes the body into the `output` of the returned link and calls
    /// its `end`. Returns nil if the sender no longer waits for it.
    ///
    /// Hot: once per request.
    public func beginReply(_ replyAddress: ReplyAddress) -> PeerLink? {
        beginReply(replyAddress, MessageHeader.response)
    }

    /// Responds with a failure: a code that the verb defines, and a message.
    public func fail(_ replyAddress: ReplyAddress, code: UInt16, reason: String) {
        guard ownsConnection(replyAddress) else {
            siblings.first { $0.ownsConnection(replyAddress) }?.run {
                $0.fail(replyAddress, code: code, reason: reason)
            }
            return
        }
        guard let link = beginReply(replyAddress, MessageHeader.response | MessageHeader.failure) else { return }
        FailureBody.write(code: code, reason: reason, into: &link.output)
        link.end()
    }

    func failUnhandled(_ replyAddress: ReplyAddress) {
        fail(
            replyAddress, code: TransportFailure.noHandler,
            reason: "This node has no handler for message type \(replyAddress.verbNumber)")
    }

    private func beginReply(_ replyAddress: ReplyAddress, _ flags: UInt8) -> PeerLink? {
        guard replyAddress.expectsResponse, let link = links[replyAddress.link], link.serial == replyAddress.serial
        else {
            return nil
        }
        guard now < replyAddress.deadlineNanoseconds else {
            link.traffic.counts.expiredOutgoing &+= 1
            return nil
        }
        if replyAddress.isTraced { return beginTracedReply(replyAddress, flags, link) }
        return link.beginResponse(replyAddress, flags) ? link : nil
    }

    /// Sends a complete message over the bulk lane. Fails the request if it cannot be sent.
    func sendBulk(_ message: [UInt8], _ id: UInt64, isResponse: Bool, from link: PeerLink) {
        let bulk: PeerLink = self.link(to: link.peer, lane: .bulk)
        let milliseconds: UInt32 = message.withUnsafeBytes {
            UInt32(bigEndian: $0.loadUnaligned(fromByteOffset: MessageHeader.timeoutOffset, as: UInt32.self))
        }
        let timeoutMilliseconds: UInt64 = isResponse ? 10_000 : UInt64(milliseconds)
        let outcome: SendOutcome = bulk.adopt(message, deadline: now &+ timeoutMilliseconds &* 1_000_000)
        if outcome == .ready {
            if !isResponse { requests.move(id, to: bulk.index) }
        } else if let failure = outcome.failure(of: link.peer) {
            failLater(id, isResponse: isResponse, link, failure)
        }
    }

    /// Fails a request that cannot be sent, after the sending call has returned. For a response that cannot be sent, it
    /// sends a failure to the requester instead.
    func failLater(_ id: UInt64, isResponse: Bool, _ link: PeerLink, _ failure: MessageFailure) {
        link.traffic.counts.undelivered &+= 1
        if isResponse {
            let replyAddress = ReplyAddress(
                loopIndex: Int32(truncatingIfNeeded: loopIndex), link: link.index, serial: link.serial,
                verbNumber: 0, trace: 0, id: id, deadlineNanoseconds: .max)
            let code: UInt16 =
                if case .overloaded = failure { TransportFailure.overloaded } else { TransportFailure.tooLarge }
            return fail(replyAddress, code: code, reason: "The response cannot be sent: \(failure)")
        }
        loop.execute { [self] in
            guard let removed = requests.remove(id) else { return }
            removed.receiver.failed(removed.tag, from: link.peer, failure)
        }
    }

    /// Runs the asynchronous handler of a request on loop 0.
    private func handleAsynchronously(_ body: UnsafeRawBufferPointer, _ link: PeerLink, _ replyAddress: ReplyAddress) {
        // A probe must measure this loop, as a read would.
        if replyAddress.verbNumber == Verb.probe.rawValue { return answerProbe(replyAddress, over: link) }
        guard let verb = Verb(rawValue: replyAddress.verbNumber), let handler = context.handler(of: verb) else {
            return failUnhandled(replyAddress)
        }
        guard beginHandling(body.count, link) else {
            link.traffic.counts.overloadedIncoming &+= 1
            return fail(
                replyAddress, code: TransportFailure.overloaded, reason: "This node has too many requests in progress")
        }
        let message = IncomingMessage(verb: verb, sender: link.peer, body: [UInt8](body))
        let context: MessageContext = self.context
        context.host.background.run("message", on: context.host.loops[0]) { [self] in
            guard context.host.time.monotonicNanoseconds < replyAddress.deadlineNanoseconds else {
                return run { $0.expired(message, link) }
            }
            do {
                let answer: [UInt8] = try await handler(message)
                run { $0.handled(message, link, replyAddress, answer) }
            } catch let refusal as Refusal {
                run { $0.refused(message, link, replyAddress, refusal) }
            } catch {
                let refusal = Refusal(code: TransportFailure.handlerFailed, reason: "\(error)")
                run { $0.refused(message, link, replyAddress, refusal) }
            }
        }
    }

    private func expired(_ message: IncomingMessage, _ link: PeerLink) {
        link.traffic.counts.expiredIncoming &+= 1
        endHandling(message.body.count, link)
    }

    private func handled(_ message: IncomingMessage, _ link: PeerLink, _ replyAddress: ReplyAddress, _ answer: [UInt8])
    {
        endHandling(message.body.count, link)
        guard let target = beginReply(replyAddress) else { return }
        target.output.write(answer)
        target.end()
    }

    private func refused(_ message: IncomingMessage, _ link: PeerLink, _ replyAddress: ReplyAddress, _ refusal: Refusal)
    {
        endHandling(message.body.count, link)
        fail(replyAddress, code: refusal.code, reason: refusal.reason)
    }
}
