package import Environment
import NIOCore
import NIOPosix
import Primitives

/// The operating system as a `Host`: NIO event loops, sockets, POSIX files and the clocks.
///
/// The only target that touches any of them. The process makes one and shuts it down at its end.
package final class OperatingSystem: Sendable {
    /// What a node or a client is given.
    package let host: Host
    private let group: MultiThreadedEventLoopGroup
    private let threads: BlockingThreads
    private let disk: SystemDisk

    /// Starts the loops; the threads for the disk start when they are needed.
    ///
    /// - Parameters:
    ///   - loopCount: one for each shard, each a thread of its own.
    ///   - diskThreadCount: how many blocking calls run at once. By default as many that reads are not kept waiting by what
    ///     each shard writes meanwhile, which waits for the disk.
    ///   - securing: what encrypts streams; without it none can be.
    ///   - passwords: what works out the hashes of passwords; without it nobody can be asked for one.
    ///   - objects: makes the S3 service; without it backups go only to folders.
    package init(
        loopCount: Int, diskThreadCount: Int? = nil, securing: (any ChannelSecuring)? = nil,
        passwords: (any PasswordHashing)? = nil, objects: ((any TimeSource, any Entropy) -> any ObjectService)? = nil
    ) {
        let diskThreadCount: Int = diskThreadCount ?? 12 + 6 * loopCount
        require(loopCount > 0 && diskThreadCount > 0, "a host has at least one loop and one disk thread")
        let group = MultiThreadedEventLoopGroup(numberOfThreads: loopCount)
        let loops: [SystemLoop] = group.makeIterator().enumerated().map { index, eventLoop in
            SystemLoop(index: index, eventLoop: eventLoop)
        }
        self.group = group
        self.threads = BlockingThreads(limit: diskThreadCount)
        self.disk = SystemDisk(threads: threads)
        let (time, entropy): (SystemTime, SystemEntropy) = (SystemTime(), SystemEntropy())
        self.host = Host(
            time: time, entropy: entropy, disk: disk,
            network: SystemNetwork(group: group, loops: loops, threads: threads, securing: securing),
            background: SystemBackground(), loops: loops, passwords: passwords, objects: objects?(time, entropy))
    }

    /// Closes all connections, ends all threads and lets go of all folders. Nothing of the host may be used afterwards.
    package func shutdown() async {
        // The only error is that it was shut down before, which is what is wanted.
        try? await group.shutdownGracefully()
        disk.unlockDirectories()
        await disk.logThread.shutdown()
        await threads.shutdown()
    }
}
