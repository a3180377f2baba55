/// The type of an internode message.
///
/// The raw value is sent on the wire, so a number must never be reused.
public enum Verb: UInt8, Sendable, CaseIterable {
    // Liveness.
    case ping = 1
    case gossipSyn = 2
    case gossipAck = 3
    case hello = 4
    case goodbye = 5
    case clock = 6
    /// Asks whether the receiver is in contact with a third node.
    case hears = 7
    /// Presents the history of the sender's data directory.
    case memberClaim = 8
    /// Measures the response time of a peer that gets no reads. An earlier release refuses it, which serves as well.
    case probe = 9

    // Consensus on the cluster metadata.
    case metadataFetch = 16
    case metadataPrepare = 17
    case metadataAccept = 18
    case metadataCommit = 19
    case metadataTurn = 20

    // Reads and writes.
    case mutation = 32
    case readRow = 33
    case readRange = 34
    case readRepair = 35
    case counterMutation = 36
    case forwardedMutation = 37
    case truncate = 38
    /// Searches an index.
    case findPlaces = 39
    /// `mutation` and `forwardedMutation` with a ticket in front of the mutation (`FormatVersion.checkedWrites`).
    case checkedMutation = 40
    case checkedForwardedMutation = 41
    /// Asks the sender of `truncate` or `streamTruncated` how much longer it waits.
    case truncationDeadline = 42

    // Lightweight transactions.
    case paxosPrepare = 48
    case paxosPropose = 49
    case paxosCommit = 50
    /// `paxosPrepare` with the ID of a repeatable write in front.
    case paxosPrepareWrite = 51
    /// All mutations of a transaction, for the receiver's backups.
    case paxosRecordGroup = 52
    /// Excludes transactions from tables that are about to be truncated or dropped.
    case intentFence = 53
    /// `paxosPrepare` without a ballot, for a reader that younger requests must wait for.
    case paxosHoldingRead = 54
    /// One of the prepares, after the time that a round takes for its proposer (`FormatVersion.distantRounds`).
    case paxosTimedPrepare = 55
    /// `paxosCommit` for several replicas of a remote datacenter.
    case paxosForwardedCommit = 56
    /// `paxosPrepare` for a read that uses the ballot of another. Its promise has no mutations.
    case paxosGuestRead = 57

    // Hints and the batchlog.
    case hint = 64
    case batchStore = 65
    case batchRemove = 66

    // Streaming.
    case streamOpen = 84
    case streamFile = 85
    case streamRows = 86
    case streamClose = 87
    case streamTruncated = 88
    case streamDeletions = 89
    case streamSize = 90
    case streamLeaves = 91
    case streamHashes = 92

    // Ring changes.
    case ringBarrier = 96
    case ringPull = 97
    case ringArrival = 98
    case ringClear = 99
    case ringProgress = 100
    case ringReady = 101

    // Repair.
    case repairCut = 128
    case repairLeaves = 129
    case repairUnits = 130
    case repairFetch = 131
    case repairApply = 132
    case repairMark = 133
    case repairFetchPart = 134
    /// Keeps the tombstones of a table while another node imports it.
    case repairHold = 135
    /// Several of the requests above.
    case repairBundle = 136
    case repairSums = 137
    /// Tells the repairer of some ranges that writes were missed in them.
    case repairMissed = 138

    // Monitoring.
    /// The metric history of a node, for the dashboard.
    case metricHistory = 160
    /// A node's measurements, for `nodetool doctor`.
    case examine = 161
    /// A node's part of a report on the whole cluster.
    case report = 162
    // Backup and restore.
    /// Starts a node's task of a backup job, or asks for its progress.
    case backupTask = 176
    /// Asks the node that drives a job for its progress.
    case backupProgress = 177

    // Materialized views.
    case viewStatus = 192
    case viewCheck = 193

    // Change feeds.
    case changeStatus = 208
    case changeRead = 209
    case changePublish = 210
    case changeLookup = 211
    case changeRepaired = 212
}

extension Verb {
    /// Whether requests of this verb are routed by the sender's data placement.
    var followsPlacement: Bool {
        switch self {
        case .mutation, .readRow, .readRange, .findPlaces, .readRepair, .counterMutation, .forwardedMutation: true
        case .checkedMutation, .checkedForwardedMutation, .paxosCommit, .paxosForwardedCommit: true
        default: false
        }
    }

    /// Whether a replica must first have applied the sender's placement. Mutations use tickets for that instead, and
    /// ballots use stamps.
    var waitsForPlacement: Bool {
        switch self {
        case .readRow, .readRange, .findPlaces, .readRepair, .counterMutation, .paxosCommit, .paxosForwardedCommit: true
        // The metadata decides which rows these delete.
        case .ringPull, .ringClear: true
        default: false
        }
    }

    /// Whether the response is a few bytes. It is sent even if the queue is full, or large reads would make writes time out.
    var isAcknowledged: Bool {
        switch self {
        case .mutation, .forwardedMutation, .checkedMutation, .checkedForwardedMutation, .counterMutation: true
        case .readRepair, .batchStore, .paxosPropose, .paxosCommit, .paxosForwardedCommit: true
        default: false
        }
    }

    /// Whether the response has rows. The sender learns if they did not fit into the queue, and may ask again.
    var isAnsweredWithRows: Bool {
        switch self {
        case .readRow, .readRange, .findPlaces: true
        case .paxosPrepare, .paxosPrepareWrite, .paxosHoldingRead, .paxosTimedPrepare, .paxosGuestRead: true
        default: false
        }
    }
}

/// The classes of internode connections, which keep large messages from delaying urgent ones.
public enum Lane: UInt8, Sendable, CaseIterable {
    /// Gossip, votes, metadata.
    case control = 0
    /// Mutations, reads and their responses.
    case data = 1
    /// Large bodies, hints, scans.
    case bulk = 2
}
