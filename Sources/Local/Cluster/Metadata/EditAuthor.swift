import Environment
import Primitives

/// Makes the edits that this node proposes.
struct EditAuthor {
    var sizeLimit: MetadataSizeLimit = MetadataSizeLimit()
    private let local: NodeID
    private let entropy: any Entropy
    /// Identifies this process in the lineage, from its first edit on.
    private var proposerID: UInt64?

    init(local: NodeID, entropy: any Entropy) { (self.local, self.entropy) = (local, entropy) }

    mutating func edit(from before: ClusterMetadata, to after: ClusterMetadata, isJoined: Bool = false) throws
        -> MetadataEdit?
    {
        let id = UUID.version4(high: entropy.next(), low: entropy.next())
        var (desired, edit): (ClusterMetadata, MetadataEdit) = (after, MetadataEdit(from: before, to: after, id: id))
        if edit.isEmpty { return nil }
        if recordProposer(of: id, at: edit.epoch, in: &desired) {
            edit = MetadataEdit(from: before, to: desired, id: id)
        }
        try sizeLimit.check(edit, from: before, to: desired)
        // A decided edit that no node can apply would block all later ones. A sole voter decides by applying it.
        if before.voters != [local] || isJoined { _ = try before.applying(edit) }
        return edit
    }

    /// Returns an edit that only uses up the next epoch. No edit that was proposed earlier can be decided after it.
    mutating func fence(after before: ClusterMetadata) -> MetadataEdit {
        let id = UUID.version4(high: entropy.next(), low: entropy.next())
        var after: ClusterMetadata = before
        _ = recordProposer(of: id, at: before.epoch + 1, in: &after)
        return MetadataEdit(from: before, to: after, id: id)
    }

    /// Returns whether the lineage has changed.
    private mutating func recordProposer(of edit: UUID, at epoch: UInt64, in desired: inout ClusterMetadata) -> Bool {
        let proposer: UInt64 = proposerID ?? edit.low
        proposerID = proposer
        return desired.formats >= .rangeStates && desired.lineage.record(proposer, at: epoch)
    }
}
