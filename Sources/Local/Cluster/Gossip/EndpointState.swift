/// The key of a value that a node publishes through gossip.
///
/// The numbers and names match Cassandra's, because users and scripts read the output of `gossipinfo`. An unknown
/// number comes from a newer node and is forwarded unchanged.
package struct ApplicationState: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt8

    package init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    package static let status = ApplicationState(rawValue: 0)
    package static let load = ApplicationState(rawValue: 1)
    package static let schema = ApplicationState(rawValue: 2)
    package static let datacenter = ApplicationState(rawValue: 3)
    package static let rack = ApplicationState(rawValue: 4)
    package static let releaseVersion = ApplicationState(rawValue: 5)
    package static let severity = ApplicationState(rawValue: 10)
    package static let hostID = ApplicationState(rawValue: 12)
    package static let tokens = ApplicationState(rawValue: 13)
    package static let nativeReady = ApplicationState(rawValue: 14)
    package static let internodeAddress = ApplicationState(rawValue: 15)
    package static let nativeAddress = ApplicationState(rawValue: 16)
    package static let statusWithPort = ApplicationState(rawValue: 17)
    /// Whether the node is above a guardrail on disk usage.
    package static let diskUsage = ApplicationState(rawValue: 19)
    /// The epoch of the metadata that the node has applied.
    package static let metadataEpoch = ApplicationState(rawValue: 128)
    /// What the node currently cannot do (`NodeHealth`).
    package static let condition = ApplicationState(rawValue: 129)
    /// The newest format version that the node supports (`FormatVersion`).
    package static let formats = ApplicationState(rawValue: 130)
    /// The node's Martlet release. `releaseVersion` is the Cassandra version that drivers see.
    package static let martletRelease = ApplicationState(rawValue: 131)

    private static let names: [String] = [
        "STATUS", "LOAD", "SCHEMA", "DC", "RACK", "RELEASE_VERSION", "REMOVAL_COORDINATOR", "INTERNAL_IP",
        "RPC_ADDRESS", "X_11_PADDING", "SEVERITY", "NET_VERSION", "HOST_ID", "TOKENS", "RPC_READY",
        "INTERNAL_ADDRESS_AND_PORT", "NATIVE_ADDRESS_AND_PORT", "STATUS_WITH_PORT", "SSTABLE_VERSIONS", "DISK_USAGE",
        "INDEX_STATUS",
    ]

    private static let ownNames: [ApplicationState: String] = [
        .metadataEpoch: "METADATA_EPOCH", .condition: "CONDITION", .formats: "FORMATS",
        .martletRelease: "MARTLET_RELEASE",
    ]

    package var description: String {
        if let name = ApplicationState.ownNames[self] { return name }
        let index = Int(rawValue)
        return index < ApplicationState.names.count ? ApplicationState.names[index] : "STATE_\(index)"
    }

    package static func < (left: ApplicationState, right: ApplicationState) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// A node's generation and a time within that generation, on the node's own monotonic clock.
package struct Heartbeat: Hashable, Comparable, Sendable {
    /// Increases with every start of the node.
    package var generation: Int32
    /// Milliseconds since a fixed point in this generation.
    package var milliseconds: UInt64

    /// About 34 years: longer than any uptime, and small enough that adding a time to it cannot overflow.
    package static let maximumMilliseconds: UInt64 = 1 << 40

    package init(generation: Int32, milliseconds: UInt64) {
        self.generation = generation
        self.milliseconds = milliseconds
    }

    package static func < (left: Heartbeat, right: Heartbeat) -> Bool {
        (left.generation, left.milliseconds) < (right.generation, right.milliseconds)
    }
}

/// The gossip state that a node has published about itself.
package struct EndpointState: Hashable, Sendable {
    package struct Entry: Hashable, Sendable {
        package let key: ApplicationState
        package let value: String
        /// The node's version when it set the value.
        package let version: UInt32
    }

    /// The maximum number of entries per node, and the maximum size of a value.
    package static let maximumEntryCount = 64
    package static let maximumValueByteCount = 4_096

    package let id: NodeID
    package var heartbeat: Heartbeat
    /// Counts the heartbeats and state changes of this generation.
    package var version: UInt32
    /// Sorted by key.
    package internal(set) var entries: [Entry] = []

    package init(id: NodeID, heartbeat: Heartbeat, version: UInt32) {
        self.id = id
        self.heartbeat = heartbeat
        self.version = version
    }

    package subscript(key: ApplicationState) -> String? {
        entries.first { $0.key == key }?.value
    }

    /// Whether the node has announced its shutdown.
    package var hasStopped: Bool { self[.statusWithPort] == EndpointState.stoppedStatus }

    /// The status of a node that shuts down cleanly.
    package static let stoppedStatus = "shutdown,true"

    /// Returns the state with only the entries that are newer than `version`.
    func changes(since version: UInt32) -> EndpointState {
        var state = EndpointState(id: id, heartbeat: heartbeat, version: self.version)
        state.entries = entries.filter { $0.version > version }
        return state
    }

    mutating func put(_ entry: Entry) {
        let index: Int = entries.firstIndex { $0.key >= entry.key } ?? entries.count
        if index < entries.count, entries[index].key == entry.key {
            if entry.version > entries[index].version { entries[index] = entry }
        } else if entries.count < EndpointState.maximumEntryCount {
            entries.insert(entry, at: index)
        }
    }

    /// The approximate size of the state in a message.
    var estimatedByteCount: Int {
        entries.reduce(48) { $0 + 12 + $1.value.utf8.count }
    }
}
