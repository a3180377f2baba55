import CryptoHost
package import Environment
import NIOCore
import NIOPosix
import Primitives

/// The operating system as a `Host`: NIO event loops, sockets, POSIX files and the clocks.
///
/// This is the only target that uses any of them. The process creates one instance and shuts it down before it exits.
package final class OperatingSystem: Sendable {
    /// The host to pass to a node or a client.
    package let host: Host
    private let group: MultiThreadedEventLoopGroup
    private let threads: BlockingThreadPool
    private let disk: SystemDisk

    /// Starts the loops. Disk threads start on demand.
    ///
    /// - Parameters:
    ///   - loopCount: one loop for each shard, each with a dedicated thread.
    ///   - diskThreadCount: the maximum number of concurrent blocking calls. The default is large enough that reads do
    ///     not queue behind the shards' blocked writes.
    ///   - securing: the TLS implementation. Without it, connections cannot be encrypted.
    ///   - passwords: the password hasher. Without it, password authentication is unavailable.
    ///   - ring: the queue for reads of single blocks. Without it, they use the disk threads.
    ///   - objects: creates the S3 service. Without it, backups can go only to directories.
    ///   - longestSlice: how long a loop runs jobs before it polls its sockets.
    package init(
        loopCount: Int, diskThreadCount: Int? = nil, securing: (any ChannelSecuring)? = nil,
        passwords: (any PasswordHashing)? = nil, ring: (any ReadRing.Type)? = nil,
        objects: ((any TimeSource, any Entropy) -> any ObjectService)? = nil,
        longestSlice: Duration = .milliseconds(1)
    ) {
        let diskThreadCount: Int = diskThreadCount ?? 12 + 6 * loopCount
        require(loopCount > 0 && diskThreadCount > 0, "a host has at least one loop and one disk thread")
        let group = MultiThreadedEventLoopGroup(numberOfThreads: loopCount)
        let loops: [SystemLoop] = group.makeIterator().enumerated().map { index, eventLoop in
            SystemLoop(index: index, eventLoop: eventLoop, ring: ring, longestSlice: longestSlice)
        }
        self.group = group
        self.threads = BlockingThreadPool(limit: diskThreadCount)
        self.disk = SystemDisk(threads: threads)
        let (time, entropy): (SystemTime, SystemEntropy) = (SystemTime(), SystemEntropy())
        self.host = Host(
            time: time, entropy: entropy, disk: disk,
            network: SystemNetwork(group: group, loops: loops, threads: threads, securing: securing),
            background: SystemBackground(), loops: loops, passwords: passwords, objects: objects?(time, entropy),
            cryptography: Libcrypto())
    }

    /// Closes all connections, stops all threads and releases all directory locks. The host must not be used afterward.
    package func shutdown() async {
        // The only possible error is that the group is already shut down.
        try? await group.shutdownGracefully()
        disk.unlockDirectories()
        await disk.logThread.shutdown()
        await threads.shutdown()
    }
}
