package import Environment

/// `internode_compression`: which connections carry compressed frames.
package enum InternodeCompression: String, Sendable, CaseIterable {
    case all
    /// Connections to other datacenters.
    case dc
    /// Connections to other racks, which in a cloud are zones with a charge for traffic between them.
    case rack
    case none
}

/// The size limits for the connections of one lane.
package struct LaneLimits: Sendable {
    /// The largest payload of a frame, compressed or not.
    package var frameByteCount: Int
    /// The bytes that a link may queue while it connects or the peer is slow. Further messages are rejected.
    package var waitingByteCount: Int
    /// The unsent bytes that a connection may hold. Further messages stay in the link, where they can still expire.
    package var unsentByteCount: Int

    package init(frameByteCount: Int, waitingByteCount: Int, unsentByteCount: Int) {
        self.frameByteCount = frameByteCount
        self.waitingByteCount = waitingByteCount
        self.unsentByteCount = unsentByteCount
    }

    /// The largest message. It leaves space for the messages that may already be in the frame.
    package var messageByteCount: Int { frameByteCount - MessageFrame.fullByteCount }
}

/// The settings of internode messaging.
package struct MessageSettings: Sendable {
    package var compression: InternodeCompression = .dc
    package var delays = AddedDelays()
    /// The newest format version that this node announces.
    package var formats: FormatVersion = .newest
    /// The timeout for connecting, and again for the handshake response (`internode_tcp_connect_timeout`).
    package var connectTimeout: Duration = .seconds(2)
    /// The peers with which this node uses TLS, and whether it still accepts plaintext connections from them.
    package var encryption: InternodeEncryption = .none
    package var acceptsPlaintext = false
    /// The TLS configurations for inbound and outbound connections. Nil means plaintext.
    package var inboundSecurity: (any TransportSecurity)?
    package var outboundSecurity: (any TransportSecurity)?
    /// How long an accepted connection may take to send its handshake.
    package var helloTimeout: Duration = .seconds(10)
    /// The reconnect backoff. It starts at the first value and doubles with each failure, up to the second.
    package var minimumBackoff: Duration = .milliseconds(50)
    package var maximumBackoff: Duration = .seconds(1)
    package var control = LaneLimits(frameByteCount: 1 << 20, waitingByteCount: 4 << 20, unsentByteCount: 256 << 10)
    package var data = LaneLimits(frameByteCount: 1 << 20, waitingByteCount: 4 << 20, unsentByteCount: 256 << 10)
    package var bulk = LaneLimits(frameByteCount: 64 << 20, waitingByteCount: 16 << 20, unsentByteCount: 4 << 20)
    /// The maximum number of outstanding requests per loop and per link.
    package var outstandingCount: Int = 65_536
    package var outstandingCountPerLink: Int = 32_768
    /// Limits for the request bytes in asynchronous handlers. Above the first, a connection is no longer read. Above
    /// the second, a loop rejects requests.
    package var handledByteCountPerConnection: Int = 4 << 20
    package var handledByteCount: Int = 64 << 20
    /// The maximum number of inbound connections per loop.
    package var acceptedCount: Int = 4_096

    /// A larger message is sent over the bulk lane, regardless of its verb's lane.
    package static let largeByteCount = 64 << 10
    /// The capacity that a buffer keeps between uses.
    static let retainedBufferByteCount = 256 << 10
    /// The maximum length of a cluster name, in UTF-8 bytes.
    package static let clusterNameByteCount = 1_024

    package init() {}

    package func limits(of lane: Lane) -> LaneLimits {
        switch lane {
        case .control: control
        case .data: data
        case .bulk: bulk
        }
    }
}

extension Verb {
    /// The default lane of the verb.
    package var lane: Lane {
        switch self {
        case .ping, .gossipSyn, .gossipAck, .hello, .goodbye, .clock, .hears, .metadataFetch, .metadataPrepare,
            .metadataAccept, .metadataCommit, .ringBarrier, .ringPull, .ringArrival, .ringClear, .ringProgress,
            .ringReady, .metricHistory, .examine,
            .backupProgress, .viewStatus, .changeStatus, .memberClaim, .truncationDeadline, .metadataTurn:
            .control
        case .probe, .mutation, .readRow, .readRepair, .counterMutation, .forwardedMutation, .truncate, .paxosPrepare,
            .paxosPropose, .paxosCommit, .paxosPrepareWrite, .paxosRecordGroup, .intentFence, .paxosHoldingRead,
            .paxosTimedPrepare, .paxosForwardedCommit, .paxosGuestRead, .batchStore, .batchRemove,
            .checkedMutation, .checkedForwardedMutation,
            .changePublish, .changeLookup, .changeRepaired:
            .data
        case .readRange, .findPlaces, .hint, .streamOpen, .streamFile, .streamRows, .streamClose, .streamTruncated,
            .streamDeletions, .streamSize, .streamLeaves, .streamHashes, .backupTask, .viewCheck, .changeRead,
            .repairCut,
            .repairLeaves, .repairUnits, .repairFetch, .repairApply, .repairMark, .repairFetchPart, .repairHold,
            .repairBundle, .repairSums, .repairMissed, .report:
            .bulk
        }
    }
}
