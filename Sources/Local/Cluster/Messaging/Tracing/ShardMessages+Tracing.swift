import Environment
package import Primitives

/// Traced messages. All of this is cold, because few requests are traced.
///
///     request  := session (16) · body
///     response := events · body
extension ShardMessages {
    private static let sessionByteCount = 16

    /// Returns the trace of an incoming request, or nil if it is not traced.
    package func trace(of replyAddress: ReplyAddress) -> RequestTrace? {
        replyAddress.isTraced ? openTraces.find(replyAddress.trace) : nil
    }

    /// Returns a reply address whose response carries `trace` instead of the message's own trace.
    package func tracedAddress(_ replyAddress: ReplyAddress, with trace: RequestTrace) -> ReplyAddress {
        replyAddress.with(trace: openTraces.insert(trace, until: replyAddress.deadlineNanoseconds, now: now))
    }

    /// Creates a trace that starts on this node now.
    package func makeTrace(_ id: UUID) -> RequestTrace {
        RequestTrace(id: id, source: context.identity.address, host: context.host)
    }

    /// Returns a node's address as shown in traces.
    package func traceText(of node: NodeID) -> String {
        let address: SocketAddress? =
            node == context.identity.node ? context.identity.address : directory.locations[node]?.address
        return address.traceText
    }

    func dispatchTraced(_ body: UnsafeRawBufferPointer, _ link: PeerLink, _ replyAddress: ReplyAddress) {
        let span = unsafe RawSpan(_unsafeBytes: body)
        guard let session = UUID(span) else {
            return fail(replyAddress, code: TransportFailure.handlerFailed, reason: "The message is truncated")
        }
        let trace: RequestTrace = makeTrace(session)
        let verb: String = Verb(rawValue: replyAddress.verbNumber)?.traceName ?? "UNKNOWN"
        trace.add("\(verb)_REQ message received from \(link.traceText)")
        let rest = UnsafeRawBufferPointer(rebasing: body[ShardMessages.sessionByteCount...])
        invokeHandler(rest, link, self.tracedAddress(replyAddress, with: trace))
    }

    /// Passes the events of a traced response to its receiver. Returns the rest of the body, or nil if it is corrupt.
    func extractTraceEvents(
        of body: UnsafeRawBufferPointer, for receiver: any ReplyReceiver
    ) -> UnsafeRawBufferPointer? {
        var reader = ByteReader(unsafe RawSpan(_unsafeBytes: body))
        guard let events = try? TraceEvent.read(from: &reader) else { return nil }
        (receiver as? TracedReceiver)?.addEvents(events)
        return UnsafeRawBufferPointer(rebasing: body[reader.offset...])
    }

    /// Begins a response with the events that were recorded on this node.
    func beginTracedReply(_ replyAddress: ReplyAddress, _ flags: UInt8, _ link: PeerLink) -> PeerLink? {
        guard let trace = openTraces.remove(replyAddress.trace) else {
            return link.beginResponse(replyAddress, flags) ? link : nil
        }
        guard link.beginResponse(replyAddress, flags | MessageHeader.traced) else { return nil }
        trace.add("Enqueuing response to \(link.traceText)")
        TraceEvent.write(trace.takeEvents(), to: &link.output)
        return link
    }
}

extension PeerLink {
    /// The peer's address as shown in traces.
    var traceText: String { role == .local ? shard.traceText(of: peer) : address.traceText }

    /// Begins a request that belongs to `trace`, or an ordinary request if `trace` is nil.
    ///
    /// Hot: once per message of a write. An untraced request costs only a nil check.
    @inlinable
    public func begin(
        _ verb: Verb, for receiver: any ReplyReceiver, tag: UInt64, timeoutMilliseconds: UInt32, placement: UInt64 = 0,
        trace: RequestTrace?
    ) -> SendOutcome {
        guard let trace else {
            return begin(
                verb, for: receiver, tag: tag, timeoutMilliseconds: timeoutMilliseconds, placement: placement)
        }
        return beginTraced(verb, receiver, tag, timeoutMilliseconds, placement, trace)
    }

    @usableFromInline
    func beginTraced(
        _ verb: Verb, _ receiver: any ReplyReceiver, _ tag: UInt64, _ timeoutMilliseconds: UInt32,
        _ placement: UInt64, _ trace: RequestTrace
    ) -> SendOutcome {
        let traced: any ReplyReceiver = self.traced(receiver, trace, verb)
        let outcome: SendOutcome = begin(
            verb, for: traced, tag: tag, timeoutMilliseconds: timeoutMilliseconds, placement: placement)
        if outcome == .ready {
            trace.add("Sending \(verb.traceName)_REQ message to \(traceText)")
            markTraced(trace.id)
        } else {
            trace.add("Cannot send a \(verb.traceName)_REQ message to \(traceText)")
        }
        return outcome
    }

    /// Wraps `receiver` so that the response from this link is recorded in the trace.
    package func traced(_ receiver: any ReplyReceiver, _ trace: RequestTrace, _ verb: Verb) -> any ReplyReceiver {
        TracedReceiver(receiver, trace, verb, from: traceText)
    }
}
