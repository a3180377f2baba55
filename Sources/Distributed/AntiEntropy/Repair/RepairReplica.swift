package import Cluster
package import Coordination
package import DataModel
package import Environment
package import Primitives
package import Storage

/// The replica side of repairs, whether this node or another one coordinates them.
///
///     cut ─▶ flush the range's memtables      leaves ─▶ hash trees ─▶ (SSTables)      units ─▶ memtables and SSTables
///     fetch ─▶ versions of units      apply ─▶ commit log and memtable, durable      mark ─▶ watermark of the range
///
/// Requests are not trusted, so this node applies its own limits.
package final class RepairReplica: Sendable {
    package static let malformedCode: UInt16 = 1
    package static let failureCode: UInt16 = 2
    package static let unknownTableCode: UInt16 = 3
    /// The first entry of a fetch does not fit in one response.
    package static let tooLargeCode: UInt16 = 4

    /// The response to a mark. Older releases treat everything except `agreed` as a rejection.
    enum MarkResponse: UInt8 {
        /// This replica knows of other owners, or of pending ones.
        case otherOwners = 0
        case agreed = 1
        /// The replica has restarted since the cut, or has received rows from a stream or an import.
        case cannotVouch = 2
    }

    /// The maximum number of leaves per response.
    package static let leafLimit = 4_096
    /// An owner's repair that is no older has not waited for a hung node.
    private static let briefRepairSeconds: Int64 = 10

    private let node: NodeReplica
    private let engine: StorageEngine
    private let watermarks: RepairWatermarks
    private let missed: MissedWrites?
    private let owners: @Sendable (UUID, ClosedRange<Token>) -> Set<NodeID>?
    private let purgedBefore: @Sendable (UUID) -> Int64
    private let isReplica: @Sendable (UUID, ClosedRange<Token>) -> Bool
    private let host: Host
    private let fragmentByteLimit: Int
    private let openRepairs = OpenRepairs()

    /// - Parameters:
    ///   - fragmentByteLimit: larger fragments are fetched in parts. It is well below the message size limit.
    ///   - purgedBefore: the second before which a table's grace period allows tombstones to be purged.
    ///   - isReplica: whether this node is a natural or pending replica of an entire token range of a table.
    ///   - owners: the owners of a token range of a table, as far as this node knows. Nil if they differ within the
    ///     range or are about to change.
    package init(
        node: NodeReplica, engine: StorageEngine, watermarks: RepairWatermarks, missed: MissedWrites? = nil, host: Host,
        fragmentByteLimit: Int = 24 << 20, purgedBefore: @escaping @Sendable (UUID) -> Int64 = { _ in .min },
        isReplica: @escaping @Sendable (UUID, ClosedRange<Token>) -> Bool = { _, _ in true },
        owners: @escaping @Sendable (UUID, ClosedRange<Token>) -> Set<NodeID>?
    ) {
        self.fragmentByteLimit = fragmentByteLimit
        self.missed = missed
        self.owners = owners
        self.purgedBefore = purgedBefore
        self.isReplica = isReplica
        self.node = node
        self.engine = engine
        self.watermarks = watermarks
        self.host = host
    }

    /// Registers the handlers of the repair verbs. Called once, before messages arrive.
    package func register(on messenger: any Messenger) {
        let verbs: [Verb] = [
            .repairCut, .repairLeaves, .repairSums, .repairUnits, .repairFetch, .repairFetchPart, .repairApply,
            .repairMark, .repairHold, .repairBundle,
        ]
        for verb in verbs {
            messenger.handle(verb) { [self] incoming in
                let message = RepairMessageState(coordinator: incoming.sender)
                do {
                    let response: [UInt8] =
                        verb == .repairBundle
                        ? try await bundle(incoming.body, message) : try await respond(verb, incoming.body, message)
                    try await makeDurable(message)
                    return response
                } catch { throw RepairReplica.refusal(error) }
            }
        }
    }

    private func respond(_ verb: Verb, _ body: [UInt8], _ message: RepairMessageState) async throws -> [UInt8] {
        switch verb {
        case .repairCut: try await cut(body, message)
        case .repairLeaves: try await leaves(body)
        case .repairSums: try await sums(body, message.coordinator)
        case .repairUnits: try await units(body, message.coordinator)
        case .repairFetch: try await fetch(body)
        case .repairFetchPart: try await fetchPart(body)
        case .repairApply: try await apply(body, message)
        case .repairMark: [try await mark(body, message).rawValue]
        case .repairHold: try await hold(body)
        default: throw DecodingError.invalid(offset: 0, what: "a verb that is not part of a repair")
        }
    }

    /// Replies to the first requests of a bundle, as many as its time slice and size limit allow.
    private func bundle(_ body: [UInt8], _ message: RepairMessageState) async throws -> [UInt8] {
        let deadline = Deadline(RepairBundle.timeSlice, host.time)
        var response = ByteWriter(capacity: 4_096)
        let (byteLimit, requests): (Int, [RepairBundle.Request]) = try RepairBundle.requests(body)
        for (index, request) in requests.enumerated() {
            // The next message would flush the table again.
            let isLate: Bool = deadline.hasPassed(host.time) && !message.hasFlushed(for: request)
            if index > 0, response.count >= byteLimit || isLate { break }
            let reply: RepairBundle.Reply
            do { reply = .success(try await respond(request.verb, request.body, message)) } catch {
                reply = .failure(RepairReplica.refusal(error))
            }
            RepairBundle.write(reply, to: &response)
            // This loop also serves clients.
            if index % 32 == 31 || ![.repairCut, .repairMark].contains(request.verb) { await Task.yield() }
        }
        return response.array()
    }

    /// Waits once for all that the requests of a message have written.
    private func makeDurable(_ message: RepairMessageState) async throws {
        _ = try await node.run(onEach: message.written.keys.sorted()) { [written = message.written] shard in
            try await shard.waitUntilDurable(written[shard.store.index] ?? .start)
        }
        if message.mustSaveWatermarks { try await watermarks.save() }
    }

    private static func refusal(_ error: any Error) -> Refusal {
        switch error {
        case let refusal as Refusal: refusal
        case is DecodingError: Refusal(code: malformedCode, reason: "\(error)")
        case ReplicaError.unknownTable(let id): Refusal(code: unknownTableCode, reason: "This node has no table \(id)")
        default: Refusal(code: failureCode, reason: "\(error)")
        }
    }

    /// Returns a shard's store of a table. Must be called on the shard's loop.
    private static func table(_ id: UUID, _ shard: ReplicaShard) throws(ReplicaError) -> TableStore {
        guard let table = shard.store.table(id) else { throw .unknownTable(id) }
        return table
    }

    /// Rejects ranges in which this replica has lost data. It may have lost tombstones too, so a repair would spread
    /// the rows that they shadowed. Its cached hashes also still describe the lost data. A former replica rejects too,
    /// because it has missed later deletions whose tombstones may be purged.
    private func requireIntact(_ table: UUID, _ tokens: ClosedRange<Token>) throws(Refusal) {
        try requireReplica(table, tokens)
        guard let state = engine.health.state(denying: .vouch, of: table, in: tokens) else { return }
        throw Refusal(
            code: RepairReplica.failureCode,
            reason: state.reason == nil
                ? "The range is \(state) there, because the ring has changed; run the repair again"
                : "It has lost data in this range and has not recovered it yet; see nodetool status")
    }

    private func requireReplica(_ table: UUID, _ tokens: ClosedRange<Token>) throws(Refusal) {
        if isReplica(table, tokens) { return }
        throw Refusal(
            code: RepairReplica.failureCode,
            reason: "It is no longer a replica of this range, because the ring has changed; run the repair again")
    }

    /// Rejects rows that a paused coordinator may have fetched before a cleanup, or before a deletion that is purged by
    /// now.
    ///
    /// - Parameter start: when the coordinator's repair of the token began here, or nil if none is open.
    private func requireCurrent(_ table: UUID, _ token: Token, from coordinator: NodeID, since start: Int64?)
        throws(Refusal)
    {
        let tokens: ClosedRange<Token> = token...token
        try requireReplica(table, tokens)
        let currentOwners: Set<NodeID> = owners(table, tokens) ?? []
        let now: Int64 = host.time.wallSeconds
        // No watermark advances while an owner is paused. But a session also waits for the replicas of its other ranges.
        if currentOwners.contains(coordinator), now - (start ?? now) <= RepairReplica.briefRepairSeconds { return }
        // A node that has become the only replica purges without repairs.
        let watermark: Int64 =
            currentOwners.count == 1 ? now : watermarks.highestWatermark(table: table, token: token, nowSeconds: now)
        // A repair that is not open started before a restart, and there is no record of what was purged since.
        if let start, start >= watermark { return }
        guard start ?? .min < purgedBefore(table) else { return }
        throw Refusal(
            code: RepairReplica.failureCode,
            reason: "It may have purged tombstones since this repair began; run the repair again")
    }

    // MARK: Comparing

    /// Flushes the memtables, because leaf hashes are computed from SSTables.
    private func cut(_ body: [UInt8], _ message: RepairMessageState) async throws -> [UInt8] {
        let request = try CutRequest(decoding: body.span.bytes)
        let scope: RepairScope = request.scope
        try requireIntact(scope.table, scope.tokens)
        let cut: RepairMessageState.TableCut
        if let earlier = message.cut(for: request) {
            cut = earlier
        } else {
            cut = try await cutTable(request)
            message.cuts[scope.table] = cut
        }
        if !request.isPreview {
            openRepairs.begin(scope, of: message.coordinator, session: request.session, cut.repair)
        }
        var response = RepairMessage.Cut(partitionCount: cut.partitionCount, depth: nil)
        response.watermarkSeconds = watermarks.watermark(table: scope.table, tokens: scope.tokens)
        response.isEmpty = cut.repair.wasEmpty
        if response.isEmpty { return response.encoded() }
        let (first, last): (UInt64, UInt64) = (scope.tokens.lowerBound.ordinal, scope.tokens.upperBound.ordinal)
        let middle = Token(ordinal: first + (last - first) / 2)
        response.depth = try await node.run(on: node.slices.shard(of: middle)) { shard in
            try RepairReplica.table(scope.table, shard).knownLeaf(at: middle).flatMap { LeafGrid.depth(ofPart: $0) }
        }
        return response.encoded()
    }

    private func cutTable(_ request: CutRequest) async throws -> RepairMessageState.TableCut {
        let table: UUID = request.scope.table
        // The generation comes first, so that no stream can end unnoticed after the SSTables were counted.
        var repair = OpenRepairs.Repair(
            holdGeneration: watermarks.holds.generation(of: table, nowSeconds: host.time.wallSeconds),
            startedAtNanoseconds: host.time.monotonicNanoseconds, startedAtSeconds: host.time.wallSeconds)
        switch request.extent {
        case .nothing: break
        case .range: try await flush(table, request.scope.tokens)
        case .table: try await flush(table, .minimum ... .maximum)
        }
        let shards: [TableStatistics] = try await node.run(onEach: Array(node.shards.indices)) {
            try RepairReplica.table(table, $0).statistics
        }
        repair.wasEmpty = shards.allSatisfy { $0.sstableCount == 0 }
        return RepairMessageState.TableCut(
            extent: request.extent, repair: repair,
            partitionCount: shards.reduce(0) {
                $0 &+ UInt64(clamping: max($1.estimatedPartitionCount, $1.diskByteCount / LeafGrid.partitionByteLimit))
            })
    }

    /// Flushes a table if its memtables have any data in the range.
    private func flush(_ table: UUID, _ tokens: ClosedRange<Token>) async throws {
        for shard in node.slices.shards(in: tokens) {
            let isUnflushed: Bool = try await node.run(on: shard) { shard in
                try RepairReplica.table(table, shard).hasUnflushed(tokens)
            }
            if isUnflushed { return try await engine.flush(tables: [table]) }
        }
    }

    private func leaves(_ body: [UInt8]) async throws -> [UInt8] {
        let request = try LeavesRequest(decoding: body.span.bytes)
        try requireIntact(request.scope.table, request.scope.tokens)
        let all: [ClosedRange<Token>] = LeafGrid(tokens: request.scope.tokens, depth: request.depth)
            .leaves(limit: RepairReplica.leafLimit)
        guard let first = all.first, let last = all.last else { return HashedLeaves().encoded() }
        let deadline: UInt64 = Deadline(RepairBundle.timeSlice, host.time).nanoseconds
        var response = HashedLeaves()
        response.hashes = Array(repeating: .empty, count: all.count)
        var doneCount: Int = all.count
        let slices: ShardSlices = node.slices
        let parts: [([Int], HashedLeaves)] = try await node.run(
            onEach: slices.shards(in: first.lowerBound...last.upperBound)
        ) { shard in
            let slice: ClosedRange<Token> = slices.tokens(of: shard.store.index)
            let touched: [Int] = all.indices.filter {
                all[$0].overlaps(slice) && shard.store.stripe.intersects(all[$0])
            }
            let table: TableStore = try RepairReplica.table(request.scope.table, shard)
            return (
                touched,
                try await table.hash(
                    touched.map { all[$0].clamped(to: slice) }, request.frame, request.mode, deadline: deadline)
            )
        }
        for (touched, part) in parts {
            for (index, hash) in zip(touched, part.hashes) { response.hashes[index].add(hash) }
            response.knownCount += part.knownCount
            response.wrongCount += part.wrongCount
            response.readByteCount += part.readByteCount
            if part.hashes.count < touched.count { doneCount = min(doneCount, touched[part.hashes.count]) }
        }
        response.hashes.removeLast(all.count - doneCount)
        return response.encoded()
    }

    private func units(_ body: [UInt8], _ coordinator: NodeID) async throws -> [UInt8] {
        var response = ByteWriter(capacity: 4_096)
        try await page(try RowHashesRequest(decoding: body.span.bytes), coordinator).write(to: &response)
        return response.array()
    }

    private func sums(_ body: [UInt8], _ coordinator: NodeID) async throws -> [UInt8] {
        var reader = ByteReader(body.span.bytes)
        let level: UInt8 = try reader.readUInt8()
        let rest: [UInt8] = try reader.readArray(reader.remaining)
        var request = try RowHashesRequest(decoding: rest.span.bytes)
        // A reply without any segment end would have all its rows compared, so this takes longer than a time slice.
        let deadline = Deadline(RepairBundle.timeSlice * 10, host.time)
        var sums = SegmentSums()
        repeat {
            sums.add(try await page(request, coordinator), level: level)
            request.mark = sums.covered
        } while sums.covered != nil && sums.byteCount < RowHashPage.byteLimit && !deadline.hasPassed(host.time)
        return sums.encoded()
    }

    private func page(_ request: RowHashesRequest, _ coordinator: NodeID) async throws -> RowHashPage {
        try requireIntact(request.scope.table, request.scope.tokens)
        openRepairs.noteRows(in: request.scope, of: coordinator)
        let scan: ShardScan = ShardScan(
            request.command, of: request.scope.table, on: node, nowSeconds: host.time.wallSeconds)
        let writer = RowHashPageWriter(request.frame, after: request.mark, through: request.last)
        while !writer.isFull, let step = try await scan.next(rowCount: RepairReplica.leafLimit) {
            let before: Int = writer.readByteCount
            switch step {
            case .gathered(let cursor): try await writer.fill(from: cursor)
            case .shard(let index, let command):
                try await node.run(on: index) {
                    try await writer.fill(from: RepairReplica.table(request.scope.table, $0).cursor(command))
                }
            }
            try await node.shards[0].store.hashThrottle.spend(writer.readByteCount - before)
        }
        return writer.page()
    }

    // MARK: Exchanging

    /// Responds with one fragment per entry, up to the size limit.
    private func fetch(_ body: [UInt8]) async throws -> [UInt8] {
        let request = try FetchRequest(decoding: body.span.bytes)
        var response = ByteWriter(capacity: 4_096)
        // Read the truncation first, so that all fetched data postdates it.
        response.write(node.truncations?.finished(request.table) ?? 0)
        for (index, entry) in request.entries.enumerated() {
            guard let fragment = try await fragment(of: entry, in: request.table, byteLimit: fragmentByteLimit) else {
                if index > 0 { break }
                throw Refusal(code: RepairReplica.tooLargeCode, reason: "The rows are too large for one message")
            }
            Fragments.write(fragment, to: &response)
            if response.count >= Fragments.byteLimit { break }
        }
        return response.array()
    }

    /// Responds with one part of the fetch response for a single unit. The unit is read again for each part.
    private func fetchPart(_ body: [UInt8]) async throws -> [UInt8] {
        var reader = ByteReader(body.span.bytes)
        let offset: UInt64 = try reader.readUInt64()
        let rest: [UInt8] = try reader.readArray(reader.remaining)
        let request = try FetchRequest(decoding: rest.span.bytes)
        var response = ByteWriter(capacity: 4_096)
        response.write(node.truncations?.finished(request.table) ?? 0)
        guard let entry = request.entries.first, entry.unitCount == 1,
            let fragment = try await fragment(of: entry, in: request.table, byteLimit: Int(UInt32.max))
        else { throw DecodingError.invalid(offset: 0, what: "a partial fetch must name exactly one row or header") }
        Fragments.write(fragment, to: &response)
        return RepairFetch.part(of: response.array(), at: offset, byteLimit: fragmentByteLimit)
    }

    /// Returns nil if the fragment exceeds `byteLimit`.
    private func fragment(of entry: RowFetchEntry, in table: UUID, byteLimit: Int) async throws -> [UInt8]? {
        try requireIntact(table, entry.token...entry.token)
        return try await node.run(on: node.slices.shard(of: entry.token)) { shard in
            try await RowFetch(table, entry, byteLimit: byteLimit).run(RepairReplica.table(table, shard))
        }
    }

    private func apply(_ body: [UInt8], _ message: RepairMessageState) async throws -> [UInt8] {
        let coordinator: NodeID = message.coordinator
        var reader = ByteReader(body.span.bytes)
        let table: UUID = try reader.readIdentifier()
        let span = try TruncationSpan(from: &reader)
        await node.observeTruncation(span, of: table)
        let ticket = WriteTicket(.repair, truncation: span.oldest)
        var byShard: [[[UInt8]]] = node.shards.map { _ in [] }
        for mutation in try Fragments.read(&reader) {
            guard let token = Token(ofMutation: mutation.span.bytes), UUID(mutation.span.bytes) == table else {
                throw DecodingError.invalid(offset: 0, what: "a mutation of another table")
            }
            byShard[node.slices.shard(of: token)] += try MutationSplitter.split(mutation, byteLimit: node.mutationLimit)
        }
        for (index, mutations) in byShard.enumerated() where !mutations.isEmpty {
            let position: LogPosition = try await node.run(on: index) { [self] shard in
                let table: TableStore = try RepairReplica.table(table, shard)
                if table.definition.isChangeLog { try await shard.changes?.recover(mutations, table.id) }
                var last: LogPosition = .start
                let madeAt: Int64? = shard.hintTimeForStoredRows(in: table.id)
                // All mutations of a request are of one range.
                let first: [UInt8] = mutations[0]
                let start: Int64? = Token(ofMutation: first.span.bytes).flatMap {
                    openRepairs.latestStartSeconds(at: $0, in: table.id, of: coordinator)
                }
                for mutation in mutations {
                    if let token = Token(ofMutation: mutation.span.bytes) {
                        try requireCurrent(table.id, token, from: coordinator, since: start)
                    }
                    do throws(ReplicaError) {
                        last = max(last, try await shard.applyWhenAdmitted(mutation, to: table, ticket))
                    } catch {
                        if case .storage(let failure) = error { throw failure }
                        throw Refusal(
                            code: RepairReplica.failureCode,
                            reason: span.isMixed
                                ? "A TRUNCATE of the table has not reached all replicas. If it failed, run it again, "
                                    + "or repair again in ten minutes to keep the remaining rows"
                                : "The table was truncated or dropped during the repair")
                    }
                    node.forwardToPendingOwners(mutation, on: index, madeAt: madeAt)
                }
                return last
            }
            message.written[index] = max(position, message.written[index] ?? .start)
        }
        return []
    }

    // MARK: Vouching

    /// Agrees to a watermark, and records it once it is final. Replicas may purge tombstones after all have agreed.
    /// This replica therefore agrees only if everything that it had or received during the repair is still present and
    /// durable.
    private func mark(_ body: [UInt8], _ message: RepairMessageState) async throws -> MarkResponse {
        let coordinator: NodeID = message.coordinator
        let request: RepairMark = try RepairMark(decoding: body.span.bytes)
        let mark: RepairMark = request.bounded(nowSeconds: host.time.wallSeconds)
        let scope: RepairScope = mark.scope
        guard let repair = openRepairs.repair(scope, of: coordinator, session: mark.session) else {
            return .cannotVouch
        }
        // The coordinator would record this watermark, and so vouch for deletions that came after the cut.
        if request.watermarkSeconds > repair.startedAtSeconds + RepairWatermarks.skewSeconds { return .cannotVouch }
        if !mark.isFinal, repair.hasComparedRows {
            try await engine.makeDurable(table: scope.table, tokens: scope.tokens)
        }
        guard isReplica(scope.table, scope.tokens) else { return .otherOwners }
        try requireIntact(scope.table, scope.tokens)
        guard let generation = repair.holdGeneration,
            generation == watermarks.holds.generation(of: scope.table, nowSeconds: host.time.wallSeconds)
        else { return .cannotVouch }
        // The generation dates from the cut request, which may have reused an earlier flush.
        if watermarks.holds.hasImportEnded(
            of: scope.table, afterSeconds: mark.cutSeconds, nowSeconds: host.time.wallSeconds)
        {
            return .cannotVouch
        }
        guard owners(scope.table, scope.tokens) == Set(mark.owners) else { return .otherOwners }
        guard mark.isFinal else { return .agreed }
        openRepairs.end(scope, of: coordinator, session: mark.session)
        let former: Int64 = watermarks.watermark(table: scope.table, tokens: scope.tokens)
        watermarks.note(scope.table, scope.tokens, repairedAtSeconds: mark.watermarkSeconds)
        watermarks.noteCut(scope.table, scope.tokens, atSeconds: mark.cutSeconds)
        // Save now if this replica may purge by the new watermark, because other replicas need it for self-healing.
        // Otherwise it can be saved later.
        let hasRows: Bool = !repair.wasEmpty || repair.hasComparedRows
        if hasRows || watermarks.isCheapToSave, former < purgedBefore(scope.table) { message.mustSaveWatermarks = true }
        missed?.clear(scope.table, scope.tokens, cutAtSeconds: mark.cutSeconds)
        return .agreed
    }

    /// Grants or releases the lease that keeps a table's tombstones during an import on another node.
    private func hold(_ body: [UInt8]) async throws -> [UInt8] {
        let request = try HoldRequest(decoding: body.span.bytes)
        let expiry: Int64? = request.isHeld ? host.time.wallSeconds + PurgeHolds.leaseSeconds : nil
        if !request.isHeld { watermarks.holds.noteImportEnd(of: request.table, atSeconds: host.time.wallSeconds) }
        try await watermarks.holds.setLease(
            request.table, holder: request.holder, untilSeconds: expiry, nowSeconds: host.time.wallSeconds)
        watermarks.noteImport(request.table)
        try await watermarks.save()
        return []
    }
}
