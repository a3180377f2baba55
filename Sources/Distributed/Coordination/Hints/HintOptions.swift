internal import Primitives

/// The startup options of hinted handoff, with their configuration keys.
package struct HintOptions: Sendable {
    /// When a hint counts as stored.
    package enum Durability: Sendable, Hashable {
        /// Once it survives a process crash (`commitlog_sync: periodic`).
        case written
        /// Once it survives a power failure (`commitlog_sync: batch` and `group`).
        case synced
    }

    /// `hints_directory`.
    package var directory: String
    /// The directory of the hint file inventory, which is used to detect lost files; nil for no inventory.
    package var inventoryDirectory: String?
    package var durability: Durability = .synced
    /// `hinted_handoff_enabled`.
    package var isEnabled = true
    /// `hinted_handoff_disabled_datacenters`.
    package var disabledDatacenters: [String] = []
    /// `max_hint_window`.
    package var window: Duration = .seconds(3 * 3_600)
    /// `max_hints_size_per_host`; 0 for no limit.
    package var maximumBytesPerTarget = 0
    /// `max_hints_file_size`.
    package var fileByteCount: Int = 128 << 20
    /// `hints_flush_period`.
    package var flushPeriod: Duration = .seconds(10)
    /// The limit on buffered hints, for all loops together. The same amount again may be in the middle of a flush.
    package var bufferByteCount: Int = 32 << 20
    /// `hinted_handoff_throttle` in bytes per second; 0 for no limit. It is divided by the number of peers, because all
    /// of them may have hints for the replica that has come back.
    package var throttleBytesPerSecond: Int = 1_024 << 10
    package var batchTimeout: Duration = .seconds(10)
    package var batchByteCount: Int = 64 << 10
    /// The limit on unacknowledged hints for one replica. It fills a link of 100 MB/s with a round trip of 80 ms.
    package var inFlightByteCount: Int = 8 << 20
    /// A table leaves the inventory after one or two such periods without writes. It exceeds the write timeouts.
    package var quietPeriod: Duration = .seconds(10)

    package init(directory: String) {
        self.directory = directory
    }
}

/// Why a hint was not stored.
package enum HintRejection: Error, Hashable, Sendable {
    /// Hinted handoff is disabled, globally or for the replica's datacenter.
    case disabled
    /// The replica has been down for longer than the hint window, and needs a repair.
    case windowPassed
    /// The hint buffer is full.
    case overloaded
    /// The replica's hints have reached `max_hints_size_per_host`.
    case targetFull
    case tooLarge
    case closed
    case disk(String)
}

/// A problem with hints that needs an operator's attention.
package enum HintProblem: Hashable, Sendable, CustomStringConvertible {
    /// Hints could not be written and are lost.
    case lost(path: String, hintCount: Int, reason: String)
    /// Some records of a file are corrupt. The others are delivered.
    case corrupt(path: String, recordCount: Int)
    /// A file is entirely unreadable and has been renamed.
    case unreadable(path: String, reason: String)
    /// A file has been removed or truncated.
    case missing(path: String, byteCount: Int, expected: Int)
    /// A file could not be read or removed. The operation will be retried.
    case failed(path: String, reason: String)

    package var description: String {
        let repair = "The target node lacks these writes until it is repaired: run nodetool repair."
        return switch self {
        case .lost(let path, let hintCount, let reason):
            "\(hintCount) hints could not be written to \(path) and are lost: \(reason). \(repair)"
        case .corrupt(let path, let recordCount):
            "\(recordCount) hints in \(path) are corrupt; the others were delivered. \(repair)"
        case .unreadable(let path, let reason):
            "\(path) is unreadable and was renamed: \(reason). \(repair)"
        case .missing(let path, let byteCount, let expected):
            "The hint file \(path) has \(byteCount) of its \(expected) bytes; the other hints are lost. \(repair)"
        case .failed(let path, let reason): "\(path) could not be read or removed; retrying: \(reason)"
        }
    }
}
