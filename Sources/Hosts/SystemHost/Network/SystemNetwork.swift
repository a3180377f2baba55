import Environment
import Glibc
package import NIOCore
import NIOPosix

/// TCP connections, each on the event loop of its owner.
struct SystemNetwork: Network {
    let group: MultiThreadedEventLoopGroup
    let loops: [SystemLoop]
    let threads: BlockingThreadPool
    let securing: (any ChannelSecuring)?

    func listen(
        at address: Environment.SocketAddress, on requestedLoops: [any Loop], security: (any TransportSecurity)?,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener {
        let chosen: [SystemLoop] = requestedLoops.compactMap { $0 as? SystemLoop }
        guard let first = chosen.first, chosen.count == requestedLoops.count else { throw .closed }
        let security: (any ChannelSecurity)? = try channelSecurity(security)
        if chosen.count == 1 || chosen.count == loops.count {
            let children: any EventLoopGroup = chosen.count == 1 ? first.eventLoop : group
            let socketOptions = ListeningSocketOptions(
                loop: first, children: children, reusesPort: false, security: security)
            let channel = try await bind(address, socketOptions, makeHandler)
            return try SystemListener(channels: [channel])
        }
        // NIO distributes connections over either one loop or all of them. For a subset, each loop gets its own socket
        // and the kernel distributes them.
        var channels: [any Channel] = []
        var bound: Environment.SocketAddress = address
        for loop in chosen {
            do throws(NetworkError) {
                let socketOptions = ListeningSocketOptions(
                    loop: loop, children: loop.eventLoop, reusesPort: true, security: security)
                channels.append(try await bind(bound, socketOptions, makeHandler))
            } catch {
                for channel in channels { channel.close(promise: nil) }
                throw error
            }
            if let port = channels.first?.localAddress?.port {
                bound = SocketAddress(host: address.host, port: UInt16(truncatingIfNeeded: port))
            }
        }
        return try SystemListener(channels: channels)
    }

    /// The configuration of one listening socket.
    private struct ListeningSocketOptions {
        let loop: SystemLoop
        let children: any EventLoopGroup
        /// Whether other sockets listen on the same port.
        let reusesPort: Bool
        let security: (any ChannelSecurity)?
    }

    private func bind(
        _ address: Environment.SocketAddress, _ socketOptions: ListeningSocketOptions,
        _ makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Channel {
        let loops: [SystemLoop] = self.loops
        let security: (any ChannelSecurity)? = socketOptions.security
        let target: NIOCore.SocketAddress = try native(address)
        do {
            return try await ServerBootstrap(group: socketOptions.loop.eventLoop, childGroup: socketOptions.children)
                .serverChannelOption(.backlog, value: 1_024)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .serverChannelOption(
                    .socket(SocketOptionLevel(SOL_SOCKET), SO_REUSEPORT), value: socketOptions.reusesPort ? 1 : 0
                )
                .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                .childChannelOption(.socketOption(.so_keepalive), value: 1)
                .childChannelOption(KeepAlive.idle, value: KeepAlive.idleSeconds)
                .childChannelOption(KeepAlive.interval, value: KeepAlive.intervalSeconds)
                .childChannelOption(KeepAlive.count, value: KeepAlive.probeCount)
                .childChannelOption(.recvAllocator, value: SystemConnection.receiveAllocator)
                // TLS connections do not support half-closure.
                .childChannelOption(.allowRemoteHalfClosure, value: security == nil)
                .childChannelInitializer { channel in
                    guard let owner = loops.first(where: { $0.eventLoop === channel.eventLoop }) else {
                        return channel.eventLoop.makeFailedFuture(ChannelError.inappropriateOperationForState)
                    }
                    return channel.eventLoop.makeCompletedFuture {
                        let connection = SystemConnection(loop: owner) { makeHandler(owner) }
                        if let security {
                            connection.awaitSecurity(nil)
                            try security.secure(channel, within: nil)
                        }
                        try channel.pipeline.syncOperations.addHandler(connection)
                    }
                }
                .bind(to: target).get()
        } catch {
            throw NetworkError(error, address)
        }
    }

    func connect(
        to address: Environment.SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection {
        guard let loop = loop as? SystemLoop else { throw .closed }
        let target: NIOCore.SocketAddress = try native(address)
        let security: (any ChannelSecurity)? = try channelSecurity(security)
        let connection = SystemConnection(loop: loop, makeHandler: makeHandler)
        let ready: EventLoopPromise<Void>? = security.map { _ in loop.eventLoop.makePromise() }
        do {
            _ = try await ClientBootstrap(group: loop.eventLoop)
                .connectTimeout(.nanoseconds(timeout.wholeNanoseconds))
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .channelOption(.socketOption(.so_keepalive), value: 1)
                .channelOption(KeepAlive.idle, value: KeepAlive.idleSeconds)
                .channelOption(KeepAlive.interval, value: KeepAlive.intervalSeconds)
                .channelOption(KeepAlive.count, value: KeepAlive.probeCount)
                .channelOption(.recvAllocator, value: SystemConnection.receiveAllocator)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        if let security {
                            connection.awaitSecurity(ready)
                            try security.secure(channel, within: timeout)
                        }
                        try channel.pipeline.syncOperations.addHandler(connection)
                    }
                }
                .connect(to: target).get()
            if let ready { try await ready.futureResult.get() }
        } catch {
            ready?.fail(error)
            throw NetworkError(error, address)
        }
        return connection
    }

    func prepare(_ security: ServerSecurity) async throws(NetworkError) -> any TransportSecurity {
        guard let securing else { throw .insecure(.unavailable) }
        return try await prepared { () throws(SecurityFault) in
            try securing.make(security, atSeconds: SystemTime().wallSeconds)
        }
    }

    func prepare(_ security: ClientSecurity) async throws(NetworkError) -> any TransportSecurity {
        guard let securing else { throw .insecure(.unavailable) }
        return try await prepared { () throws(SecurityFault) in
            try securing.make(security, atSeconds: SystemTime().wallSeconds)
        }
    }

    /// Runs on the thread pool, because the system trust store is read from files.
    private func prepared(
        _ make: @escaping @Sendable () throws(SecurityFault) -> any ChannelSecurity
    ) async throws(NetworkError) -> any TransportSecurity {
        do throws(SecurityFault) {
            return try await threads.run(make)
        } catch {
            throw .insecure(error)
        }
    }

    private func channelSecurity(
        _ security: (any TransportSecurity)?
    ) throws(NetworkError) -> (any ChannelSecurity)? {
        guard let security else { return nil }
        guard let known = security as? any ChannelSecurity else { throw .insecure(.unavailable) }
        return known
    }

    func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [Environment.SocketAddress] {
        try await threads.run { () throws(NetworkError) in
            var hints = addrinfo()
            hints.ai_family = AF_UNSPEC
            hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
            var results: UnsafeMutablePointer<addrinfo>?
            guard getaddrinfo(host, nil, &hints, &results) == 0 else { throw .unknownHost(host) }
            defer { freeaddrinfo(results) }
            var found: [Environment.SocketAddress] = []
            var next: UnsafeMutablePointer<addrinfo>? = results
            while let result = next {
                next = result.pointee.ai_next
                guard let bytes = hostBytes(result.pointee.ai_addr, Int(result.pointee.ai_addrlen)) else { continue }
                let address = SocketAddress(host: bytes, port: port)
                if !found.contains(address) { found.append(address) }
            }
            if found.isEmpty { throw .unknownHost(host) }
            return found
        }
    }
}

/// TCP keepalive settings that detect a dead peer on an idle connection within a minute.
private enum KeepAlive {
    static let idleSeconds: Int = 30
    static let intervalSeconds: Int = 10
    static let probeCount: Int = 3

    static let idle = ChannelOptions.Types.SocketOption(level: .tcp, name: NIOBSDSocket.Option(rawValue: TCP_KEEPIDLE))
    static let interval = ChannelOptions.Types.SocketOption(
        level: .tcp, name: NIOBSDSocket.Option(rawValue: TCP_KEEPINTVL))
    static let count = ChannelOptions.Types.SocketOption(level: .tcp, name: NIOBSDSocket.Option(rawValue: TCP_KEEPCNT))
}

/// A set of listening sockets.
final class SystemListener: Listener {
    let address: Environment.SocketAddress
    private let channels: [any Channel]

    init(channels: [any Channel]) throws(NetworkError) {
        guard let bound = channels.first?.localAddress, let address = Environment.SocketAddress(native: bound) else {
            for channel in channels { channel.close(promise: nil) }
            throw .closed
        }
        self.address = address
        self.channels = channels
    }

    func close() async {
        for channel in channels {
            // The only possible error is that the channel is already closed.
            try? await channel.close().get()
        }
    }
}

/// Returns the address bytes of a `sockaddr`, or nil if it is not an IP address.
private func hostBytes(_ address: UnsafePointer<sockaddr>?, _ byteCount: Int) -> [UInt8]? {
    guard let address else { return nil }
    let bytes = UnsafeRawBufferPointer(start: address, count: byteCount)
    switch Int32(address.pointee.sa_family) {
    case AF_INET where byteCount >= 8: return [UInt8](bytes[4..<8])
    case AF_INET6 where byteCount >= 24: return [UInt8](bytes[8..<24])
    default: return nil
    }
}

private func native(_ address: Environment.SocketAddress) throws(NetworkError) -> NIOCore.SocketAddress {
    do {
        return try NIOCore.SocketAddress(packedIPAddress: ByteBuffer(bytes: address.host), port: Int(address.port))
    } catch {
        throw .failed(code: EINVAL, reason: "\(address.host.count) bytes are not an Internet address")
    }
}

extension Environment.SocketAddress {
    /// Converts from NIO's type. Returns nil if it is not an IP address.
    package init?(native: NIOCore.SocketAddress) {
        let port = UInt16(truncatingIfNeeded: native.port ?? 0)
        let bytes: [UInt8]? = native.withSockAddr { address, byteCount in hostBytes(address, byteCount) }
        guard let bytes else { return nil }
        // A dual-stack socket reports IPv4 peers as ::ffff:a.b.c.d.
        let isMapped: Bool =
            bytes.count == 16 && bytes[..<10].allSatisfy { $0 == 0 } && bytes[10] == 255 && bytes[11] == 255
        self.init(host: isMapped ? [UInt8](bytes[12...]) : bytes, port: port)
    }
}

extension NetworkError {
    /// Converts a NIO error for an address.
    init(_ error: any Error, _ address: Environment.SocketAddress) {
        switch error {
        case let error as NetworkError:
            self = error
        case let error as NIOConnectionError:
            guard let first = error.connectionErrors.first else {
                self = .unknownHost(error.host)
                return
            }
            self.init(first.error, address)
        case ChannelError.connectTimeout:
            self = .timedOut(address)
        case let error as IOError:
            switch error.errnoCode {
            case ECONNREFUSED: self = .refused(address)
            case ETIMEDOUT: self = .timedOut(address)
            case EADDRINUSE: self = .addressInUse(address)
            default: self = .failed(code: error.errnoCode, reason: systemReason(error.errnoCode))
            }
        case is ChannelError, is EventLoopError:
            self = .closed
        default:
            self = .failed(code: 0, reason: String(describing: error))
        }
    }
}
