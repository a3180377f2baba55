import Environment
import Primitives
import Synchronization

/// One end of a byte stream between two event loops of this process.
///
///     send ─▶ the peer's inbox ─▶ a job on the peer's loop ─▶ its handler
///
/// Bytes count as unsent until the peer has taken them from its inbox, so a paused peer applies backpressure.
/// `Sendable` is unchecked because everything outside the inbox is accessed only on the loop.
final class InProcessConnection: Connection, @unchecked Sendable {
    private struct Inbox {
        var bytes: [UInt8] = []
        /// Whether the peer has finished sending.
        var hasInputEnded: Bool = false
        /// Whether the peer has seen unsent bytes, and waits for `drained`.
        var peerAwaitsDrain: Bool = false
        var isDeliveryScheduled: Bool = false
        /// Whether this end has closed. Its loop may have shut down too.
        var hasEnded: Bool = false
    }

    let loop: any Loop
    let localAddress: SocketAddress
    let remoteAddress: SocketAddress
    private let inbox: Mutex<Inbox> = Mutex(Inbox())
    private var peer: InProcessConnection?
    private var handler: (any ConnectionHandler)?
    /// Bytes that were delivered to the handler but not consumed.
    private var unconsumed: [UInt8] = []
    private var isPaused: Bool = false
    private var hasResumed: Bool = false
    private var isClosing: Bool = false
    private var hasReportedInputEnd: Bool = false

    private init(at local: SocketAddress, on loop: any Loop, to remote: SocketAddress) {
        self.localAddress = local
        self.loop = loop
        self.remoteAddress = remote
    }

    /// Creates both ends of a stream. They keep each other alive until they close.
    static func pair(
        from source: SocketAddress, on sourceLoop: any Loop, to target: SocketAddress, on targetLoop: any Loop
    ) -> (InProcessConnection, InProcessConnection) {
        let client: InProcessConnection = InProcessConnection(at: source, on: sourceLoop, to: target)
        let server: InProcessConnection = InProcessConnection(at: target, on: targetLoop, to: source)
        (client.peer, server.peer) = (server, client)
        return (client, server)
    }

    /// May be read from any thread.
    var hasEnded: Bool { inbox.withLock { $0.hasEnded } }

    func open(_ handler: any ConnectionHandler) {
        handler.opened(self)
        if hasEnded { return handler.closed(.closed) }
        self.handler = handler
        wake()
    }

    // MARK: Connection

    func send(_ bytes: inout ByteWriter) {
        let sent: UnsafeRawBufferPointer = bytes.unsafeBytes
        if !isClosing { peer?.wake { if !$0.hasInputEnded { $0.bytes.append(contentsOf: sent) } } }
        bytes.removeAll()
    }

    var unsentByteCount: Int {
        peer?.inbox.withLock { inbox in
            if !inbox.bytes.isEmpty { inbox.peerAwaitsDrain = true }
            return inbox.bytes.count
        } ?? 0
    }

    func pauseReading() {
        isPaused = true
    }

    func resumeReading() {
        (isPaused, hasResumed) = (false, true)
        wake()
    }

    func endSending() {
        peer?.wake { $0.hasInputEnded = true }
    }

    /// The handler is notified in a later job, never during its own call.
    func close() {
        isClosing = true
        wake()
    }

    /// Closes this end immediately. The peer still receives what was sent.
    func end() {
        inbox.withLock { ($0.hasEnded, $0.bytes) = (true, []) }
        reportDrained()
        endSending()
        let handler: (any ConnectionHandler)? = self.handler
        (self.handler, peer, unconsumed) = (nil, nil, [])
        handler?.closed(nil)
    }

    // MARK: Delivery

    /// Changes the inbox and schedules a delivery. May be called from any thread.
    private func wake(_ change: (inout Inbox) -> Void = { _ in }) {
        inbox.withLock { inbox in
            guard !inbox.hasEnded else { return }
            change(&inbox)
            guard !inbox.isDeliveryScheduled else { return }
            inbox.isDeliveryScheduled = true
            loop.execute { self.deliver() }
        }
    }

    private func deliver() {
        let isReading: Bool = handler != nil && !isPaused
        let (bytes, hasInputEnded): ([UInt8], Bool) = inbox.withLock { inbox in
            inbox.isDeliveryScheduled = false
            defer { if isReading { inbox.bytes = [] } }
            return (isReading ? inbox.bytes : [], inbox.hasInputEnded)
        }
        guard let handler else { return }
        if isClosing { return end() }
        if isReading, hasResumed || !bytes.isEmpty {
            hasResumed = false
            reportDrained()
            unconsumed += bytes
            if !unconsumed.isEmpty { unconsumed.removeFirst(unconsumed.withUnsafeBytes { handler.received($0) }) }
            handler.receiveCompleted()
        }
        guard hasInputEnded, !hasReportedInputEnd, !isClosing else { return }
        hasReportedInputEnd = true
        if !handler.inputEnded() { end() }
    }

    /// Notifies a waiting peer that the inbox has been emptied.
    private func reportDrained() {
        let peerAwaitsDrain: Bool = inbox.withLock { inbox in
            defer { inbox.peerAwaitsDrain = false }
            return inbox.peerAwaitsDrain
        }
        guard peerAwaitsDrain, let peer else { return }
        peer.inbox.withLock { inbox in
            guard !inbox.hasEnded else { return }
            peer.loop.execute { if peer.unsentByteCount == 0 { peer.handler?.drained() } }
        }
    }
}
