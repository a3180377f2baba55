public import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Serves single-row digest and data requests on one loop. It responds once the row is durable.
///
///     request ─▶ owner shard ─▶ (load blocks) ─▶ digest ─▶ durable ─▶ loop of the connection ─▶ response
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
///
/// Hot: one call for each single-row read of which this node is a replica and not the coordinator.
public final class RowReadVerb: RequestHandler, DurabilityWaiter, @unchecked Sendable {
    private let index: Int
    private let messages: ShardMessages
    private let replica: ReplicaShard
    private let slices: ShardSlices
    // Kept between requests so that a warm one allocates nothing.
    private var row = ByteWriter(capacity: 1_024)
    private var hashed = ByteWriter(capacity: 1_024)
    private var columns: [UInt16] = []
    /// The response to the current request if it asks for the row; otherwise empty.
    private var fetched = ByteWriter.unallocated()
    /// Responses that wait for the commit log, indexed by tag.
    private var waiting: ContiguousArray<Waiting?> = []
    private var freeSlots: ContiguousArray<Int> = []
    private var turn: (nanoseconds: UInt64, byteCount: Int) = (0, 0)

    private struct Waiting {
        let digest: RowDigest
        let fetched: [UInt8]
        let position: LogPosition
        let reply: ReplyAddress
    }

    /// The failure code for a row that needs a cursor. The coordinator falls back to the general read path.
    package static let needsPage: UInt16 = 100

    private init(_ index: Int, _ messages: ShardMessages, _ node: NodeReplica) {
        self.index = index
        self.messages = messages
        self.replica = node.shards[index]
        self.slices = node.slices
    }

    /// Registers a handler on each loop. Call once, before any message arrives.
    package static func register(on messages: [ShardMessages], _ node: NodeReplica) -> [RowReadVerb] {
        let all: [RowReadVerb] = messages.enumerated().map { RowReadVerb($0.offset, $0.element, node) }
        for verb in all { verb.messages.handle(.readRow, by: verb) }
        return all
    }

    public func received(_ verb: Verb, from sender: NodeID, body: RawSpan, reply: ReplyAddress) {
        // A request starts with a table ID and a token, like a mutation.
        guard let token = Token(ofMutation: body) else { return reject(reply, "The request is truncated") }
        let shard: Int = slices.shard(of: token)
        guard shard == index else { return messages.pass(verb, from: sender, body: body, reply: reply, to: shard) }
        replica.store.reads.noteRequest(at: messages.now)
        respond(body, reply, loadCount: 0)
    }

    private func respond(_ body: RawSpan, _ reply: ReplyAddress, loadCount: Int) {
        let outcome: Outcome = digest(body)
        if case .notInMemory = outcome, loadCount < BlockLoader.attemptLimit {
            load([UInt8](copying: body), reply, loadCount: loadCount + 1)
        } else if case .digest(let digest, let position) = outcome, !replica.store.isDurable(position) {
            wait(Waiting(digest: digest, fetched: fetched.array(), position: position, reply: reply))
        } else if fetched.isEmpty {
            sendResponse(outcome, reply)
        } else {
            fetched.withUnsafeBytes { messages.reply(reply, $0.bytes) }
        }
        fetched.removeAll(keepingAtMost: RowRead.retainedBufferByteCount)
    }

    /// Loads a missing block and tries again, which saves the coordinator a second round trip.
    private func load(_ request: [UInt8], _ reply: ReplyAddress, loadCount: Int) {
        guard let id = UUID(request.span.bytes), let table = replica.store.table(id) else {
            return sendResponse(.unknownTable, reply)
        }
        let isLoading: Bool = replica.store.loader.load(for: table) { [self] isLoaded in
            if isLoaded {
                respond(request.span.bytes, reply, loadCount: loadCount)
            } else {
                sendResponse(.needsPage, reply)
            }
        }
        if !isLoading { sendResponse(.needsPage, reply) }
    }

    public func expect(_ verb: Verb, body: RawSpan) {
        guard let id = UUID(body), let token = Token(ofMutation: body), slices.shard(of: token) == index else { return }
        replica.store.prefetch(token, in: id)
    }

    private func wait(_ entry: Waiting) {
        let tag: Int = freeSlots.last ?? waiting.count
        let memory: ReadMemory = replica.store.reads.replicas
        guard replica.store.log.failure == nil, entry.fetched.isEmpty || !memory.isExhausted else {
            return sendResponse(.needsPage, entry.reply)
        }
        guard replica.wait(for: entry.position, self, tag: UInt64(tag)) else { return sendResponse(entry) }
        if !entry.fetched.isEmpty { memory.addBuffered(entry.fetched.count) }
        if tag == waiting.count {
            waiting.append(entry)
        } else {
            freeSlots.removeLast()
            waiting[tag] = entry
        }
    }

    public func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        let slotIndex = Int(truncatingIfNeeded: tag)
        guard slotIndex < waiting.count, let entry = waiting[slotIndex] else { return }
        waiting[slotIndex] = nil
        freeSlots.append(slotIndex)
        if !entry.fetched.isEmpty { replica.store.reads.replicas.addBuffered(-entry.fetched.count) }
        if case .durable = end {
            sendResponse(entry)
        } else {
            // The general read path reports commit log failures.
            sendResponse(.needsPage, entry.reply)
        }
    }

    private enum Outcome: Sendable {
        /// The digest, and the last commit log position of the data read.
        case digest(RowDigest, LogPosition)
        /// The row cannot be read from memory; loading its blocks may be enough.
        case notInMemory
        case needsPage
        case unknownTable
        case malformed
    }

    private func sendResponse(_ entry: Waiting) {
        if entry.fetched.isEmpty { return sendResponse(.digest(entry.digest, entry.position), entry.reply) }
        messages.reply(entry.reply, entry.fetched.span.bytes)
    }

    private func sendResponse(_ outcome: Outcome, _ reply: ReplyAddress) {
        switch outcome {
        case .digest(let digest, _):
            withUnsafeBytes(of: (digest.low.bigEndian, digest.high.bigEndian)) {
                messages.reply(reply, unsafe RawSpan(_unsafeBytes: $0))
            }
        case .needsPage, .notInMemory:
            messages.fail(reply, code: RowReadVerb.needsPage, reason: "The row is not in memory")
        case .unknownTable:
            messages.fail(
                reply, code: ReplicaFailure.incompatibleSchema.rawValue, reason: "This node has no such table")
        case .malformed: reject(reply, "The request is malformed")
        }
    }

    private func reject(_ reply: ReplyAddress, _ reason: String) {
        messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: reason)
    }

    private func digest(_ body: RawSpan) -> Outcome {
        do {
            var reader = ByteReader(body)
            let high: UInt64 = try reader.readUInt64()
            let id = UUID(high: high, low: try reader.readUInt64())
            let token = Token(try reader.readInt64())
            let now: Int64 = try reader.readInt64()
            let graceStart: Int64 = try reader.readInt64()
            let key = try reader.readBytes(Int(try reader.readUInt16()))
            let clustering = try reader.readBytes(Int(try reader.readUInt32()))
            columns.removeAll(keepingCapacity: true)
            for _ in 0..<(try reader.readUInt16()) {
                let column: UInt16 = try reader.readUInt16()
                guard columns.last.map({ $0 < column }) ?? true else { return .malformed }
                columns.append(column)
            }
            let wantsRow: Bool = try !reader.isAtEnd && reader.readUInt8() & RowRequest.wantsRow != 0
            guard let table = replica.store.table(id) else { return .unknownTable }
            let frame = RowDigest.Frame(columns: columns, nowSeconds: now, graceStart: graceStart)
            let found: SingleRowResult = try table.readRow(
                token: token, key: key, clustering: clustering, columns: columns, at: now, scratch: &row)
            let shadow: Deletion = replica.store.lastShadow
            let position: LogPosition = replica.store.lastReadPosition
            switch found {
            case .needsCursor: return .notInMemory
            case .none:
                let digest = try RowDigest(nil, shadow: shadow, frame, scratch: &hashed)
                if wantsRow { beginResponse(digest, hasRow: false) }
                return .digest(digest, position)
            case .row(let bytes):
                guard bytes.count <= ReadMemory.smallByteCount || admits(bytes.count, isSent: wantsRow) else {
                    return .needsPage
                }
                let digest = try RowDigest(unsafe RawSpan(_unsafeBytes: bytes), shadow: shadow, frame, scratch: &hashed)
                if wantsRow {
                    beginResponse(digest, hasRow: true)
                    try addToResponse(bytes, of: table, nowSeconds: now)
                }
                return .digest(digest, position)
            }
        } catch is DecodingError {
            return .malformed
        } catch {
            // The general read path reports disk errors.
            return .needsPage
        }
    }

    /// Large rows, and more than a few megabytes in one iteration of the loop, are left to reads that reserve memory.
    private func admits(_ byteCount: Int, isSent: Bool) -> Bool {
        if isSent, byteCount > 128 << 10 { return false }
        if turn.nanoseconds != messages.now { turn = (messages.now, 0) }
        turn.byteCount += isSent ? byteCount : byteCount / 8
        return turn.byteCount <= 2 << 20
    }

    private func beginResponse(_ digest: RowDigest, hasRow: Bool) {
        fetched.write(digest.low)
        fetched.write(digest.high)
        fetched.write(UInt8(hasRow ? 1 : 0))
    }

    /// A small row is not worth rewriting, and the liveness of a view's row depends on all its cells.
    private func addToResponse(_ row: UnsafeRawBufferPointer, of table: TableStore, nowSeconds: Int64)
        throws(DecodingError)
    {
        guard row.count > internalLimit(256, small: 0), columns.count < table.definition.regulars.count,
            !table.definition.isView
        else { return fetched.write(row) }
        do throws(DecodingError) {
            try ColumnProjection.write(row, keeping: columns, nowSeconds: nowSeconds, to: &fetched)
        } catch {
            fetched.removeAll()
            throw error
        }
    }
}
