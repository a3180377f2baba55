import DataModel
import Environment
import Primitives
import Synchronization

/// An edit that only creates tables, which a node has forwarded to a voter instead of competing for an epoch. The voter joins
/// the drafts of all nodes into one edit.
///
/// Its author has checked the statements against the metadata before `edit`. Those checks hold for as long as the names are
/// free and every later edit has only created tables. Any other edit voids the draft for good, so a delayed one cannot undo a DROP.
///
///     request := 2 · expiry i64 · commit        response := the epoch that has the tables u64, or 0
struct TableDraft: Sendable {
    let clusterID: UUID
    let edit: MetadataEdit
    /// The wall-clock time after which it is not proposed. A voter that was paused cannot tell the age of a message otherwise.
    let expiryMicroseconds: Int64

    static let requestKind: UInt8 = 2
    /// How long it may wait at the voter.
    static let lifetime: Duration = .milliseconds(1_500)

    private struct Outdated: Error {}

    var request: [UInt8] {
        var writer = ByteWriter()
        writer.write(TableDraft.requestKind)
        writer.write(expiryMicroseconds)
        writer.write(MetadataMessages.encode(MetadataMessages.Commit(clusterID: clusterID, edit: edit)))
        return writer.array()
    }

    /// Whether a decided edit has its tables. Their IDs are unique, so no other statement makes equal entries.
    func isPart(of decided: MetadataEdit) -> Bool {
        decided.epoch >= edit.epoch && edit.changes.allSatisfy { !$0.isOfTable || decided.changes.contains($0) }
    }

    /// Proposes a draft that has arrived, and returns the response.
    static func serve(_ message: IncomingMessage, _ log: MetadataLog, _ time: any TimeSource) async throws -> [UInt8] {
        let draft = try TableDraft(request: message.body)
        let remaining: Duration = .microseconds(max(0, draft.expiryMicroseconds &- time.wallMicroseconds))
        let deadline = Deadline(min(remaining, lifetime), time)
        // With a wrong clock or a disk that hangs, this node fails early, and the author turns to the next voter.
        guard remaining > .zero, await log.lock(.write, until: Deadline(lifetime / 4, time)) else {
            throw Refusal(code: 1, reason: "the draft cannot be proposed in time")
        }
        await log.unlock(.write)
        if log.epoch < draft.edit.epoch &- 1 { _ = await log.catchUp(from: message.sender) }
        // After any failure, the author proposes by itself and finds out what has happened.
        let result: ClusterMetadata? = try? await log.change(by: deadline, sharing: .drafts) { [run = log.creations] in
            try draft.applied(to: $0, run)
        }
        var writer = ByteWriter(capacity: 8)
        writer.write(result?.epoch ?? 0)
        return writer.array()
    }

    private func applied(to current: ClusterMetadata, _ run: CreationRun) throws -> ClusterMetadata {
        guard run.leads(from: edit.epoch &- 1, to: current.epoch), current.clusterID == clusterID,
            edit.onlyCreatesTables(in: current)
        else { throw Outdated() }
        let drafted: ClusterMetadata = try current.applying(
            MetadataEdit(epoch: current.epoch &+ 1, id: edit.id, changes: edit.changes.filter { !$0.isBookkeeping }))
        var after: ClusterMetadata = current
        after.set(drafted.schema)
        after.access = drafted.access
        return after
    }
}

extension TableDraft {
    fileprivate init(request: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(request.span.bytes)
        try reader.skip(1)
        let expiry: Int64 = try reader.readInt64()
        let commit: MetadataMessages.Commit = try MetadataMessages.decodeCommit(try reader.readArray(reader.remaining))
        self.init(clusterID: commit.clusterID, edit: commit.edit, expiryMicroseconds: expiry)
    }
}

/// The latest consecutive epochs between which only tables were created.
final class CreationRun: Sendable {
    private let epochs = Mutex<ClosedRange<UInt64>?>(nil)

    /// Records a decided edit before its result is published.
    func note(_ edit: MetadataEdit, after before: ClusterMetadata) {
        guard edit.onlyCreatesTables(in: before) else { return }
        epochs.withLock { $0 = ($0?.upperBound == before.epoch ? $0?.lowerBound ?? 0 : before.epoch)...edit.epoch }
    }

    fileprivate func leads(from first: UInt64, to last: UInt64) -> Bool {
        first == last || epochs.withLock { $0?.contains(first) == true && $0?.upperBound == last }
    }
}

extension MetadataEdit {
    /// Whether it adds tables whose names are free, and changes nothing else but the permissions of their creators.
    func onlyCreatesTables(in metadata: ClusterMetadata) -> Bool {
        changes.contains(where: \.isOfTable)
            && changes.allSatisfy { change in
                let path: [String] = MetadataEntries.path(of: change.key).map(String.init)
                guard change.isOfTable else { return change.isBookkeeping || path[0] == "grant" && change.value != nil }
                return change.value != nil && path.count == 3 && metadata.schema.table(path[1], path[2]) == nil
            }
    }
}

extension MetadataEdit.Change {
    fileprivate var isOfTable: Bool { key.hasPrefix("table/") }
    fileprivate var isBookkeeping: Bool { key == "schema" || key == "lineage" }
}
