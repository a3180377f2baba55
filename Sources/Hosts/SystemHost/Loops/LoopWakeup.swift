import Glibc
import NIOCore

/// Runs a callback on a loop after the loop has polled all its sockets, by writing to a self-pipe.
///
/// `Sendable` is unchecked because everything except initialization runs on the loop.
final class LoopWakeup: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    private let eventLoop: any EventLoop
    /// The write end of the pipe. Negative if the pipe is not open.
    private var descriptor: Int32 = -1
    private var callback: (@Sendable () -> Void)?

    init(eventLoop: any EventLoop) {
        self.eventLoop = eventLoop
        eventLoop.execute { self.open() }
    }

    private func open() {
        var ends: [Int32] = [-1, -1]
        // Without a pipe, work still runs, but sockets are polled only after all of it has finished.
        guard pipe(&ends) == 0 else { return }
        let (input, output): (Int32, Int32) = (ends[0], ends[1])
        _ = fcntl(input, F_SETFD, FD_CLOEXEC)
        _ = fcntl(output, F_SETFD, FD_CLOEXEC)
        eventLoop.watch(input, with: self) { result in
            switch result {
            case .success(let channel) where channel.isActive: self.descriptor = output
            case .success: close(output)
            case .failure:
                close(input)
                close(output)
            }
        }
    }

    /// Runs `callback` after the pending socket events have been handled.
    func runAfterPoll(_ callback: @escaping @Sendable () -> Void) {
        var byte: UInt8 = 1
        guard descriptor >= 0, write(descriptor, &byte, 1) == 1 else { return eventLoop.execute(callback) }
        self.callback = callback
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        runCallback()
    }

    func channelInactive(context: ChannelHandlerContext) {
        if descriptor >= 0 { close(descriptor) }
        descriptor = -1
        runCallback()
    }

    private func runCallback() {
        guard let callback else { return }
        self.callback = nil
        eventLoop.execute(callback)
    }
}
