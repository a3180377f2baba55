import NIOCore
import NIOPosix

extension EventLoop {
    /// Passes what arrives on a descriptor to a handler. The channel owns the descriptor, unless this fails. Call it on the loop.
    func watch(
        _ descriptor: Int32, with handler: some ChannelHandler & Sendable,
        completion: @escaping (Result<any Channel, any Error>) -> Void
    ) {
        NIOPipeBootstrap(group: self)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(handler) }
            }
            .takingOwnershipOfDescriptor(input: descriptor)
            .assumeIsolated()
            .whenComplete(completion)
    }
}
