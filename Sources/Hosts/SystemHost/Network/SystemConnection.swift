import Environment
import NIOCore
import Primitives

/// A TCP connection, implemented as a NIO channel handler. Its owner is the `ConnectionHandler` that receives its input
/// and sends through it.
///
/// Hot: `channelRead`, `channelReadComplete` and `send` run once per read of a busy connection, regardless of how many
/// requests the read contains. They allocate nothing in the steady state: NIO reuses its read buffer, and `sendBuffer`
/// is reused as soon as the kernel has accepted its bytes.
///
/// `Sendable` is unchecked because all mutable state is accessed only on the loop.
final class SystemConnection: ChannelInboundHandler, Connection, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    static let receiveAllocator = AdaptiveRecvByteBufferAllocator(minimum: 2_048, initial: 16_384, maximum: 65_536)
    /// Larger buffers are freed, so that one large message does not pin its memory.
    private var retainedByteCount: Int = 256 * 1_024

    private let systemLoop: SystemLoop
    private var makeHandler: (() -> any ConnectionHandler)?
    private var owner: (any ConnectionHandler)?
    private var context: ChannelHandlerContext?
    private var options: (any NIOSynchronousChannelOptions)?
    private(set) var remoteAddress = Environment.SocketAddress(host: [0, 0, 0, 0], port: 0)
    private(set) var localAddress = Environment.SocketAddress(host: [0, 0, 0, 0], port: 0)

    /// Input that the owner has not consumed, or that was not delivered because reading is paused.
    private var pendingInput = ByteBuffer()
    private var sendBuffer = ByteBuffer()
    private var isReading = false
    /// Whether input has been delivered since the last `receiveCompleted`.
    private var hasDeliveredInput = false
    /// The output that was written during the current read, and is flushed after it.
    private var unflushedByteCount: Int = 0
    private var isPaused = false
    private var isClosing = false
    private var awaitsDrain = false
    /// Whether the owner has read a nonzero `unsentByteCount` and therefore expects a call to `drained`.
    private var needsDrainedCall = false
    /// Whether the peer has half-closed the connection.
    private var hasInputEnded = false
    private var firstError: NetworkError?
    /// Whether data can flow. Always true without TLS. With TLS, false until the handshake completes.
    private var isReady = true
    private var opensWhenReady = false
    /// Such handlers queue a copy of the output.
    private var hasTLSHandlers: Bool = false
    /// Fulfilled when the handshake completes.
    private var ready: EventLoopPromise<Void>?
    private(set) var encryptionProtocol: String?
    private(set) var peerCertificate: PeerCertificate?

    init(loop: SystemLoop, makeHandler: @escaping () -> any ConnectionHandler) {
        self.systemLoop = loop
        self.makeHandler = makeHandler
    }

    /// Declares that the channel has TLS handlers. Call it before adding this handler to the pipeline.
    ///
    /// - Parameter ready: fulfilled when the handshake completes. The owner's `opened` is delayed until then. If nil,
    ///   `opened` is called before the handshake.
    func awaitSecurity(_ ready: EventLoopPromise<Void>?) {
        isReady = false
        hasTLSHandlers = true
        opensWhenReady = ready != nil
        self.ready = ready
    }

    var loop: any Loop { systemLoop }

    // MARK: Sending

    func send(_ bytes: inout ByteWriter) {
        defer { bytes.removeAll() }
        guard let context, !isClosing, !bytes.isEmpty else { return }
        // Once the kernel has accepted the previous bytes, the buffer is uniquely referenced, and clearing it keeps its
        // memory.
        sendBuffer.clear()
        bytes.withUnsafeBytes { _ = sendBuffer.writeBytes($0) }
        writeOutput(to: context)
    }

    func send(pieces: [UnsafeRawBufferPointer]) {
        guard let context, !isClosing else { return }
        sendBuffer.clear(minimumCapacity: pieces.reduce(0) { $0 + $1.count })
        for piece in pieces { sendBuffer.writeBytes(piece) }
        writeOutput(to: context)
    }

    private func writeOutput(to context: ChannelHandlerContext) {
        context.write(wrapOutboundOut(sendBuffer), promise: nil)
        unflushedByteCount &+= sendBuffer.readableBytes
        if sendBuffer.capacity > retainedByteCount { sendBuffer = ByteBuffer() }
        if !isReading { flush(context) }
    }

    var unsentByteCount: Int {
        // Querying the channel takes several casts. Unless a drain is awaited, the last flush left nothing queued.
        let count: Int = awaitsDrain ? queuedByteCount : unflushedByteCount
        if count > 0 { needsDrainedCall = true }
        return count
    }

    private var queuedByteCount: Int {
        (try? options?.getOption(.bufferedWritableBytes)) ?? 0
    }

    private func flush(_ context: ChannelHandlerContext) {
        unflushedByteCount = 0
        context.flush()
        if !awaitsDrain, !reclaimSendBuffer(), queuedByteCount > 0 { awaitDrain(context) }
    }

    /// Returns true if the kernel has accepted the last write, and therefore all earlier ones. This costs a small fraction of
    /// `queuedByteCount`: the channel shares the buffer's storage until it is sent, so clearing it earlier moves it.
    private func reclaimSendBuffer() -> Bool {
        guard !hasTLSHandlers, sendBuffer.readableBytes > 0 else { return false }
        let address: UInt = sendBuffer.withVeryUnsafeBytes { UInt(bitPattern: $0.baseAddress) }
        sendBuffer.clear()
        return sendBuffer.withVeryUnsafeBytes { UInt(bitPattern: $0.baseAddress) } == address
    }

    /// Calls `drained` if the owner expects it. Output written during a read is flushed after the read. The owner may
    /// have paused because of that output. If the kernel accepts all of it at once, nothing else calls `drained`.
    private func notifyDrained() {
        guard needsDrainedCall, !awaitsDrain, !isClosing else { return }
        needsDrainedCall = false
        owner?.drained()
    }

    /// Cold: the peer is not keeping up. An empty write queued after all others signals when they have been sent.
    private func awaitDrain(_ context: ChannelHandlerContext) {
        awaitsDrain = true
        let promise: EventLoopPromise<Void> = context.eventLoop.makePromise()
        promise.futureResult.assumeIsolated().whenSuccess { [self] in
            awaitsDrain = false
            guard let context = self.context else { return }
            if queuedByteCount > 0 {
                awaitDrain(context)
            } else if !isClosing {
                needsDrainedCall = false
                owner?.drained()
            }
        }
        context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: promise)
    }

    func endSending() {
        guard !isClosing, let context else { return }
        context.flush()
        context.close(mode: .output, promise: nil)
    }

    func close() {
        guard !isClosing, let context else { return }
        isClosing = true
        if !isReady {
            // Do not flush: queued output is waiting for a handshake that is no longer needed.
            context.eventLoop.assumeIsolated().execute { [self] in self.context?.close(promise: nil) }
            return
        }
        let promise: EventLoopPromise<Void> = context.eventLoop.makePromise()
        promise.futureResult.assumeIsolated().whenComplete { [self] _ in
            // Close asynchronously, so that `closed` is called only after the owner's call has returned.
            context.eventLoop.assumeIsolated().execute { self.context?.close(promise: nil) }
        }
        context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: promise)
    }

    func abort() {
        isClosing = true

        context?.eventLoop.assumeIsolated().execute { [self] in
            context?.close(promise: nil)
        }
    }

    func limitBuffers(to byteCount: Int) {
        retainedByteCount = byteCount
        guard byteCount < SystemConnection.receiveAllocator.maximum else { return }
        let allocator: AdaptiveRecvByteBufferAllocator = AdaptiveRecvByteBufferAllocator(
            minimum: 2_048, initial: 2_048, maximum: byteCount)
        // This fails only on a closed channel.
        try? options?.setOption(.recvAllocator, value: allocator)
    }

    // MARK: Receiving

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let startNanoseconds: UInt64 = SystemTime.coarseNanoseconds
        systemLoop.queue.lastReadNanoseconds = startNanoseconds
        read(unwrapInboundIn(data))
        systemLoop.stallDetector.check("requests", SystemTime.coarseNanoseconds &- startNanoseconds)
    }

    private func read(_ buffer: ByteBuffer) {
        // A peer that is rejected after the handshake may have sent data along with its last handshake message.
        guard isReady, !isClosing, let owner else { return }
        isReading = true
        if isPaused || pendingInput.readableBytes > 0 {
            pendingInput.writeImmutableBuffer(buffer)
            if !isPaused { deliverPendingInput(to: owner) }
            return
        }
        hasDeliveredInput = true
        buffer.withUnsafeReadableBytes { bytes in
            let consumedByteCount: Int = owner.received(bytes)
            require(
                consumedByteCount >= 0 && consumedByteCount <= bytes.count,
                "a handler consumes at most the bytes that it received")
            if consumedByteCount < bytes.count {
                pendingInput.clear()
                pendingInput.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[consumedByteCount...]))
            }
        }
    }

    private func deliverPendingInput(to owner: any ConnectionHandler) {
        hasDeliveredInput = true
        let consumedByteCount: Int = pendingInput.withUnsafeReadableBytes { owner.received($0) }
        require(
            consumedByteCount >= 0 && consumedByteCount <= pendingInput.readableBytes,
            "a handler consumes at most the bytes that it received")
        pendingInput.moveReaderIndex(forwardBy: consumedByteCount)
        if pendingInput.readableBytes == 0 {
            if pendingInput.capacity > retainedByteCount {
                pendingInput = ByteBuffer()
            } else {
                pendingInput.clear()
            }
        } else if consumedByteCount > 0, pendingInput.capacity > retainedByteCount,
            pendingInput.readableBytes <= retainedByteCount
        {
            pendingInput = pendingInput.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }
        } else {
            // Discarding consumed bytes copies the unread ones, so do it only when at least half of the buffered bytes
            // are consumed.
            if pendingInput.readerIndex >= pendingInput.readableBytes { pendingInput.discardReadBytes() }
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        if hasDeliveredInput {
            hasDeliveredInput = false
            if !isClosing { owner?.receiveCompleted() }
        }
        isReading = false
        guard unflushedByteCount > 0 else { return }
        flush(context)
        notifyDrained()
    }

    func pauseReading() {
        guard !isPaused else { return }
        isPaused = true
        setAutomaticReading(false)
    }

    func resumeReading() {
        guard isPaused else { return }
        isPaused = false
        // Redeliver unconsumed input after the owner's call returns, because nothing more may ever arrive. Use a loop
        // job, so that an owner that pauses repeatedly does not starve the loop's sockets.
        systemLoop.execute { [self] in
            redeliverInput()
            // Read from the socket only after redelivery. Otherwise the buffer would grow faster than an owner that
            // keeps pausing consumes it.
            if !isPaused { setAutomaticReading(true) }
        }
    }

    private func redeliverInput() {
        guard let owner, let context, !isPaused, !isClosing else { return }
        if pendingInput.readableBytes > 0 {
            isReading = true
            deliverPendingInput(to: owner)
        } else {
            // After a half-close, the owner needs `receiveCompleted` to check whether it is done.
            guard hasInputEnded else { return }
            hasDeliveredInput = true
        }
        channelReadComplete(context: context)
    }

    private func setAutomaticReading(_ isOn: Bool) {
        // This fails only on a closed channel, which reads nothing anyway.
        try? options?.setOption(.autoRead, value: isOn)
    }

    // MARK: Lifecycle

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        self.options = context.channel.syncOptions
        if context.channel.isActive { open(context) }
    }

    func channelActive(context: ChannelHandlerContext) {
        open(context)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .inputClosed? = event as? ChannelEvent { return inputEnded(context) }
        guard let event = event as? ChannelReady else { return context.fireUserInboundEventTriggered(event) }
        isReady = true
        encryptionProtocol = event.encryptionProtocol
        peerCertificate = event.peerCertificate
        if opensWhenReady { open(context) }
        ready?.succeed()
        ready = nil
    }

    private func inputEnded(_ context: ChannelHandlerContext) {
        hasInputEnded = true
        // A closing connection ends when its last response has been sent.
        guard !isClosing, owner?.inputEnded() != true else { return }
        context.close(promise: nil)
    }

    private func open(_ context: ChannelHandlerContext) {
        guard isReady || !opensWhenReady, let makeHandler else { return }
        self.makeHandler = nil
        if let address = context.remoteAddress.flatMap(Environment.SocketAddress.init(native:)) {
            remoteAddress = address
        }
        if let address = context.localAddress.flatMap(Environment.SocketAddress.init(native:)) {
            localAddress = address
        }
        let owner: any ConnectionHandler = makeHandler()
        self.owner = owner
        owner.opened(self)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Keep the first error, which is more informative than its consequences.
        if firstError == nil { firstError = NetworkError(error, remoteAddress) }
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        let formerOwner: (any ConnectionHandler)? = owner
        owner = nil
        makeHandler = nil
        self.context = nil
        options = nil
        pendingInput = ByteBuffer()
        sendBuffer = ByteBuffer()
        ready?.fail(firstError ?? .closed)
        ready = nil
        formerOwner?.closed(firstError)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        options = nil
        ready?.fail(firstError ?? .closed)
        ready = nil
    }
}
