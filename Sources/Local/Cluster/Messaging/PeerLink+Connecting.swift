import Environment

/// Connecting a link, and handling the loss of its connection.
extension PeerLink {
    /// Starts connecting. Messages are queued in the meantime.
    func connect() {
        guard let address else { return }
        state = .connecting
        attempt &+= 1
        traffic.counts.attempts &+= 1
        let current: UInt32 = attempt
        let context: MessageContext = shard.context
        let loop: any Loop = shard.loop
        let security: (any TransportSecurity)? = shard.security(for: self)
        context.host.background.run("connect to a node", on: loop) { [self] in
            do throws(NetworkError) {
                _ = try await context.host.network.connect(
                    to: address, on: loop, security: security, timeout: context.settings.connectTimeout
                ) {
                    PeerConnection(self.shard, calling: self, attempt: current)
                }
            } catch {
                connectFailed(current, error)
            }
        }
    }

    private func connectFailed(_ previous: UInt32, _ error: NetworkError) {
        guard previous == attempt, state == .connecting else { return }
        backOff()
        shard.context.callbacks.event(.unreachable(peer, lane, error))
        dropConnection(.unreachable(peer))
    }

    /// Called when the peer has accepted the handshake.
    func opened(_ connection: PeerConnection, _ welcome: Welcome) {
        if role == .addressed { peer = welcome.node }
        wire = connection
        unansweredSinceNanoseconds = 0
        state = .open
        openedAtNanoseconds = shard.now
        traffic.counts.connections &+= 1
        shard.configure(self)
        shard.context.callbacks.event(.opened(peer, lane))
        release()
    }

    /// Called when the peer has rejected the handshake or is not the expected node.
    func refused(_ refusal: HandshakeRefusal) {
        if switchToTLS(after: refusal) { return connect() }
        traffic.counts.refusals &+= 1
        backOff()
        if let address { shard.context.callbacks.event(.refused(address, refusal)) }
        dropConnection(
            .refused(
                peer, code: TransportFailure.refusedConnection + UInt16(refusal.code), reason: refusal.reason))
    }

    /// Called when the connection has closed, or failed before the handshake completed.
    func ended() {
        if state == .open {
            // Reconnect without backoff, unless the connection broke right after it was established.
            if shard.now &- openedAtNanoseconds >= 1_000_000_000 {
                resetBackoff()
            } else {
                backOff()
            }
            if !shard.isStopped { shard.context.callbacks.event(.closed(peer, lane)) }
        } else {
            backOff()
            if role != .accepted { shard.context.callbacks.event(.unreachable(peer, lane, .closed)) }
        }
        dropConnection(.unreachable(peer))
    }

    /// Resets the link to the disconnected state and fails its pending requests.
    func dropConnection(_ failure: MessageFailure) {
        wire = nil
        unansweredSinceNanoseconds = 0
        traffic.counts.undelivered &+= UInt64(waiting.count)
        clearOutput()
        switch role {
        case .outgoing: state = shard.isStopped ? .closed : .idle
        case .addressed, .accepted, .local: state = .closed
        }
        // This comes last because the notified receivers may use the link again.
        shard.failRequests(of: self, failure)
        if role == .accepted { shard.remove(self) }
    }

    /// Closes the connection from this side.
    func close(_ failure: MessageFailure) {
        guard state != .closed else { return }
        let previous: PeerConnection? = wire
        // A connection attempt in progress is closed when it completes.
        attempt &+= 1
        dropConnection(failure)
        if shard.isStopped || role != .outgoing { state = .closed }
        previous?.close()
    }

    /// Resets the backoff, so that the next message connects immediately.
    func resetBackoff() {
        backoff = nil
        retryAtNanoseconds = 0
    }

    /// Handles a request timeout. If nothing at all has arrived for a while, a device between the nodes may have
    /// dropped the connection silently. It is then closed, and the next request opens a new one.
    func requestExpired(at now: UInt64) {
        guard role == .outgoing, state == .open, unansweredSinceNanoseconds != 0 else { return }
        let silence: UInt64 = now &- unansweredSinceNanoseconds
        if silence >= HealthEstimate.ceilingNanoseconds { shard.noteSilence(of: peer, isUnreachable: false) }
        guard silence >= (lane == .bulk ? PeerLink.bulkSilenceLimitNanoseconds : PeerLink.silenceLimitNanoseconds)
        else { return }
        close(.unreachable(peer))
    }

    /// How long a peer may be silent before its connection is closed. Requests on the bulk lane take longer.
    private static let silenceLimitNanoseconds: UInt64 = 3_000_000_000
    private static let bulkSilenceLimitNanoseconds: UInt64 = 30_000_000_000

    /// Delays the next connection attempt by exponential backoff with jitter.
    private func backOff() {
        let settings: MessageSettings = shard.context.settings
        backoff =
            backoff
            ?? Backoff(from: settings.minimumBackoff, to: settings.maximumBackoff, jitter: shard.context.host.entropy)
        retryAtNanoseconds = shard.now &+ (backoff?.next().clampedNanoseconds ?? 0)
        if role == .outgoing, lane == .data { shard.noteSilence(of: peer, isUnreachable: true) }
    }
}

extension Duration {
    /// The duration in whole milliseconds, from 1 to one day.
    var timeoutMilliseconds: UInt32 {
        UInt32(clamping: max(1, min(86_400_000, (clampedNanoseconds + 999_999) / 1_000_000)))
    }
}
