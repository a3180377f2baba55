import AdminProtocol
import DataModel
import Primitives
import Synchronization

/// The newest time that each schedule's destination was last seen to be able to restore. The node that runs the schedules finds them,
/// and the others copy them. A time stays while the destination cannot be read, so that its age grows.
package final class RestorableTimes: Sendable {
    /// By archive ID.
    private let times: Mutex<[String: Int64]> = Mutex([:])

    /// The schedule's creation stands for no time at all.
    package func newest(of schedule: BackupSchedule) -> Int64 {
        times.withLock { $0["\(schedule.archiveID)"] } ?? schedule.lastSuccessMicroseconds
            ?? schedule.createdMicroseconds
    }

    func set(_ time: Int64?, of schedule: BackupSchedule) {
        times.withLock { $0["\(schedule.archiveID)"] = time ?? schedule.createdMicroseconds }
    }

    var bytes: [UInt8] { Array(JSONValue.options(times.withLock { $0.mapValues { "\($0)" } }).compactText.utf8) }

    func copy(_ bytes: [UInt8]) throws {
        for member in try JSONValue(parsing: String(decoding: bytes, as: UTF8.self)).members {
            times.withLock { $0[member.name] = Int64(member.value.plainText).map { max(0, $0) } }
        }
    }
}
