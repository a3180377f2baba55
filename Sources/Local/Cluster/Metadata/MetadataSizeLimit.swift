import DataModel

/// Rejects edits that nodes could store but not read back, since those nodes would no longer start.
struct MetadataSizeLimit {
    /// An upper bound for the snapshot size at an epoch, so that most checks need not encode a snapshot.
    private var bound: (epoch: UInt64, byteCount: Int) = (0, 0)

    /// Snapshot space that schema changes may not use, so that the ring can still change.
    private static let reserveByteCount: Int = 1 << 20

    mutating func note(decided edit: MetadataEdit) {
        if bound.epoch &+ 1 == edit.epoch { bound = (edit.epoch, bound.byteCount + edit.byteCount) }
    }

    mutating func check(
        _ edit: MetadataEdit, from before: ClusterMetadata, to after: ClusterMetadata
    ) throws(MetadataFailure) {
        let byteCount: Int = MetadataCodec.encode(edit).count
        guard byteCount <= MetadataEdit.maximumByteCount / 2,
            edit.changes.allSatisfy({ $0.key.utf8.count <= MetadataEntries.maximumKeyByteCount }),
            edit.changes.allSatisfy({ $0.value?.count ?? 0 <= MetadataEntries.maximumValueByteCount })
        else { throw .tooLarge(byteCount: byteCount) }
        let reserve: Int = after.schema.epoch == before.schema.epoch ? 0 : Self.reserveByteCount
        let limit: Int = MetadataEntries.maximumByteCount - reserve
        if bound.epoch == before.epoch, bound.byteCount + edit.byteCount <= limit { return }
        bound = (before.epoch, MetadataCodec.encode(before).count)
        guard MetadataCodec.encode(after).count <= max(limit, bound.byteCount) else {
            throw .tooLarge(byteCount: byteCount)
        }
    }
}
