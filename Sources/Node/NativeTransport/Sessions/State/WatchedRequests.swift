import Environment
import NodeRuntime
import Query

/// The hot path requests of a session that have a timeout of their own or are audited, by their tags.
///
/// Hot: most such requests end within the call that starts them, and are never hashed.
struct WatchedRequests {
    struct Entry {
        let tag: UInt64
        /// Nil for a batch.
        let statement: FastStatement?
        let startNanoseconds: UInt64
        let deadlineNanoseconds: UInt64
        let audit: AuditTemplate?
        /// Whether the client has got a timeout, and may have reused the stream ID.
        var isAbandoned: Bool = false
    }

    /// A batch, with a template for each statement if it is audited.
    typealias Batch = (write: SplitWrite, audit: [AuditTemplate])

    /// The request that is being started.
    private var current: Entry?
    private(set) var pending: [UInt64: Entry] = [:]
    /// The batches among them. A further field would make every entry costlier to copy.
    var batches: [UInt64: Batch] = [:]
    /// Stored, so that other requests do not touch the dictionary.
    private(set) var isEmpty: Bool = true
    /// Fires at `dueNanoseconds`, to abandon the requests whose deadlines have passed.
    var timer: (any LoopTimer)?
    var dueNanoseconds: UInt64 = .max
    /// The templates of the prepared statements that were audited last.
    var templates: [AuditTemplate] = []

    mutating func begin(_ entry: Entry) { (current, isEmpty) = (entry, false) }

    /// Ends the start of a request. Returns its deadline if it is still pending.
    mutating func keepCurrent() -> UInt64? {
        guard let entry = current.take() else { return nil }
        pending[entry.tag] = entry
        return entry.deadlineNanoseconds
    }

    @inline(__always)
    mutating func remove(_ tag: UInt64) -> Entry? {
        let entry: Entry? = current?.tag == tag ? current.take() : removePending(tag)
        isEmpty = current == nil && pending.isEmpty
        return entry
    }

    @inline(never)
    private mutating func removePending(_ tag: UInt64) -> Entry? {
        if !batches.isEmpty { batches[tag] = nil }
        return pending.removeValue(forKey: tag)
    }

    mutating func abandon(_ tag: UInt64) { pending[tag]?.isAbandoned = true }
}
