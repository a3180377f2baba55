import Cluster
package import Environment
package import Primitives

/// Decides which internode messages are lost, duplicated or reordered.
///
/// A broken connection loses the data in flight, and retransmissions then arrive twice or late. This simulates the same
/// effects on individual frames, at a higher rate.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class Unreliability: @unchecked Sendable {
    /// The probability that a frame is affected, from 0 to 1.
    package var probability: Double = 0
    /// The number of affected frames, by effect.
    package fileprivate(set) var lostCount = 0
    package fileprivate(set) var duplicatedCount = 0
    package fileprivate(set) var lateCount = 0
    private var generator: SeededGenerator

    package init(generator: SeededGenerator) {
        self.generator = generator
    }

    enum Delivery {
        case onTime
        case lost
        case duplicated
        case delayed(Duration)
    }

    func nextDelivery() -> Delivery {
        guard generator.chance(probability) else { return .onTime }
        switch generator.below(4) {
        case 0: return .duplicated
        case 1: return .delayed(.microseconds(100 + generator.below(300_000)))
        default: return .lost
        }
    }
}

/// A network with unreliable internode connections. Client connections are unaffected.
package struct UnreliableNetwork: Network {
    private let network: any Network
    private let internodePort: UInt16
    private let unreliability: Unreliability

    package init(_ network: any Network, internodePort: UInt16, _ unreliability: Unreliability) {
        self.network = network
        self.internodePort = internodePort
        self.unreliability = unreliability
    }

    package func listen(
        at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener {
        guard address.port == internodePort else {
            return try await network.listen(at: address, on: loops, security: security, makeHandler: makeHandler)
        }
        let unreliability: Unreliability = self.unreliability
        return try await network.listen(at: address, on: loops, security: security) {
            UnreliableHandler(makeHandler($0), unreliability)
        }
    }

    package func connect(
        to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection {
        guard address.port == internodePort else {
            return try await network.connect(
                to: address, on: loop, security: security, timeout: timeout, makeHandler: makeHandler)
        }
        let unreliability: Unreliability = self.unreliability
        return try await network.connect(to: address, on: loop, security: security, timeout: timeout) {
            UnreliableHandler(makeHandler(), unreliability)
        }
    }

    package func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [SocketAddress] {
        try await network.resolve(host, port: port)
    }
}

/// Sits between a connection and its handler, and drops, duplicates or delays incoming frames.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
private final class UnreliableHandler: ConnectionHandler, @unchecked Sendable {
    private let owner: any ConnectionHandler
    private let unreliability: Unreliability
    private var connection: (any Connection)?
    private var isHandshakeDone = false
    /// Whether the owner has seen the first frame without consuming it, and may have handled part of it.
    private var isInsideFrame = false

    init(_ owner: any ConnectionHandler, _ unreliability: Unreliability) {
        self.owner = owner
        self.unreliability = unreliability
    }

    func opened(_ connection: any Connection) {
        self.connection = connection
        owner.opened(connection)
    }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        // Pass through data that arrives with the handshake, because the start of the first frame is unknown here.
        guard isHandshakeDone, unreliability.probability > 0 || isInsideFrame else {
            let consumedByteCount: Int = owner.received(bytes)
            if consumedByteCount > 0 { isHandshakeDone = true }
            isInsideFrame = isHandshakeDone && consumedByteCount < bytes.count
            return consumedByteCount
        }
        var offset = 0
        while let frame = UnreliableHandler.firstFrame(of: UnsafeRawBufferPointer(rebasing: bytes[offset...])) {
            if !isInsideFrame, injectFault(frame) {
                offset += frame.count
                continue
            }
            let consumedByteCount: Int = owner.received(frame)
            isInsideFrame = consumedByteCount < frame.count
            offset += consumedByteCount
            if isInsideFrame { return offset }
        }
        return offset + owner.received(UnsafeRawBufferPointer(rebasing: bytes[offset...]))
    }

    func receiveCompleted() { owner.receiveCompleted() }

    func drained() { owner.drained() }

    func inputEnded() -> Bool { owner.inputEnded() }

    func closed(_ error: NetworkError?) {
        connection = nil
        owner.closed(error)
    }

    /// Applies a random fault to a frame. Returns false if the frame should be delivered normally.
    private func injectFault(_ frame: UnsafeRawBufferPointer) -> Bool {
        switch unreliability.nextDelivery() {
        case .onTime: return false
        case .lost:
            unreliability.lostCount += 1
            return true
        case .duplicated:
            guard UnreliableHandler.mayBeDuplicated(frame) else { return false }
            unreliability.duplicatedCount += 1
            deliver([UInt8](frame), after: .zero)
            return false
        case .delayed(let delay):
            unreliability.lateCount += 1
            deliver([UInt8](frame), after: delay)
            return true
        }
    }

    private func deliver(_ frame: [UInt8], after delay: Duration) {
        _ = connection?.loop.schedule(after: delay) { [self] in
            // Drop the frame if the owner is in the middle of another, because it would be read as part of that one.
            guard connection != nil, !isInsideFrame else { return }
            let consumedByteCount: Int = frame.withUnsafeBytes { owner.received($0) }
            // A partly consumed frame cannot be redelivered here, so close the connection.
            if consumedByteCount < frame.count { connection?.close() }
            owner.receiveCompleted()
        }
    }

    /// Returns the first frame, or nil if it is incomplete.
    private static func firstFrame(of bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard bytes.count >= MessageFrame.headerByteCount else { return nil }
        let payload = Int(UInt32(bigEndian: bytes.loadUnaligned(as: UInt32.self)))
        let (end, overflow) = payload.addingReportingOverflow(MessageFrame.headerByteCount)
        guard !overflow, bytes.count >= end else { return nil }
        return UnsafeRawBufferPointer(rebasing: bytes[..<end])
    }

    /// Whether nodes would retry all requests in the frame after a timeout. Counter mutations and truncations are never
    /// retried, and no real connection delivers them twice.
    private static func mayBeDuplicated(_ frame: UnsafeRawBufferPointer) -> Bool {
        let uncompressed: UInt32 = frame.loadUnaligned(fromByteOffset: 4, as: UInt32.self)
        guard uncompressed == 0 else { return false }
        let payload = UnsafeRawBufferPointer(rebasing: frame[MessageFrame.headerByteCount...])
        var offset = 0
        while let header = MessageHeader(payload, at: offset) {
            let nonIdempotentVerbs: [UInt8] = [Verb.counterMutation.rawValue, Verb.truncate.rawValue]
            if !header.isResponse, nonIdempotentVerbs.contains(header.verbNumber) { return false }
            offset += header.messageByteCount
        }
        return true
    }
}
