package import DataModel
import Primitives
import Storage

/// Remembers that a table had a shorter `gc_grace_seconds` before. Raising it does not bring purged tombstones back, so
/// it must not make old hints, batches or Paxos decisions acceptable again.
///
///     extension := floor in microseconds since 1970 i64
extension TableOptions {
    private static let graceFloorName = "martlet_grace_floor"

    /// The extensions that the database uses internally. Users can neither see nor set them.
    package static let hiddenExtensionNames: Set<String> = historyExtensionNames.union([
        CompactStorage.extensionName, viewName, changeOptionsName, changeFeedName, TransactionalMode.extensionName,
    ])

    /// The hidden extensions that record the history of one table. Copies of the table do not inherit them.
    package static let historyExtensionNames: Set<String> = [incarnationName, graceFloorName, restoredName]

    /// Present, and empty, in a table that RESTORE has created: its first rows were never written as mutations.
    package static let restoredName: String = "martlet_restored"

    /// Tombstones from before this time outlived a former, shorter grace period; `.min` if there was none.
    package var graceFloorMicroseconds: Int64 {
        guard let bytes = extensions[TableOptions.graceFloorName] else { return .min }
        var reader = ByteReader(bytes.span.bytes)
        return (try? reader.readInt64()) ?? .min
    }

    package var purgesImmediately: Bool { tombstoneGC["mode"] == "immediate" }

    /// Records the grace period that these options replace, if it was shorter. The mode `immediate` had none.
    package mutating func noteFormerGrace(of former: TableOptions, atMicroseconds now: Int64) {
        let seconds: Int32 = former.purgesImmediately && !purgesImmediately ? 0 : former.gcGraceSeconds
        guard seconds < gcGraceSeconds else { return }
        var writer = ByteWriter(capacity: 8)
        writer.write(max(graceFloorMicroseconds, now &- Int64(seconds) &* 1_000_000))
        extensions[TableOptions.graceFloorName] = writer.array()
    }
}
