import NodeCore

/// The resource limits and timeouts of client connections.
package struct SessionLimits: Sendable {
    /// The largest message, in bytes (`native_transport_max_frame_size`).
    package var frameByteCount: Int = 16 << 20
    /// The in-flight request bytes of one address above which its connections are paused
    /// (`native_transport_max_request_data_in_flight_per_ip`).
    package var inFlightByteCount: Int = 16 << 20
    /// The same for all addresses together (`native_transport_max_request_data_in_flight`).
    package var nodeInFlightByteCount: Int = 128 << 20
    /// The unsent response bytes above which a client's requests are no longer read.
    package var unsentByteCount: Int = 8 << 20
    /// How long a connection may take to complete its handshake.
    package var handshakeTimeout: Duration = .seconds(30)
    /// How long a connection may be idle; zero for no limit (`native_transport_idle_timeout`).
    package var idleTimeout: Duration = .zero
    /// How long a request may be queued before it is shed (`native_transport_timeout`).
    package var queueTimeout: Duration = .seconds(12)
    /// Whether clients may use older protocol versions (`native_transport_allow_older_protocols`).
    package var allowsOlderProtocols = true
    /// The connection limits of the node and of one address; −1 for no limit.
    package var connectionCount: Int = -1
    package var connectionCountPerAddress: Int = -1

    /// How many of a connection's requests may wait for disks and replicas on the hot path; the second applies while the
    /// shard is congested.
    static var pendingLimits: (normal: Int, congested: Int) { (2_048, 32) }
    /// Asynchronous responses are coalesced up to this size. More would exceed the retained buffer and the CPU caches.
    static let coalescedByteCount = 96 << 10
    /// The number of stream IDs in the protocol.
    static let streamLimit = 32_768

    package init() {}

    /// Returns the size that each buffer of a new connection may keep. All connections' buffers together then grow only with
    /// the logarithm of their number, until each has the minimum.
    static func bufferByteCount(connectionCount: Int) -> Int {
        1 << (Int.bitWidth - 1 - min(256 << 10, max(4 << 10, (4 << 20) / max(1, connectionCount))).leadingZeroBitCount)
    }
}

extension NodeConfiguration {
    var sessions: SessionLimits {
        var limits = SessionLimits()
        limits.frameByteCount = self[.nativeTransportMaxFrameSize]
        limits.inFlightByteCount = self[.nativeTransportMaxRequestDataInFlightPerIP]
        limits.nodeInFlightByteCount = self[.nativeTransportMaxRequestDataInFlight]
        limits.connectionCount = self[.nativeTransportMaxConcurrentConnections]
        limits.connectionCountPerAddress = self[.nativeTransportMaxConcurrentConnectionsPerIP]
        limits.idleTimeout = self[.nativeTransportIdleTimeout]
        limits.queueTimeout = self[.nativeTransportTimeout]
        limits.allowsOlderProtocols = self[.nativeTransportAllowOlderProtocols]
        return limits
    }
}
