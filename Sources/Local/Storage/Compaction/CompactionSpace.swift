import DataModel
import Environment

/// Fits one compaction into the disk space that the ledger allows, and holds its reservation.
struct CompactionSpace {
    enum Plan {
        case merge(IncrementalCompaction)
        /// One input is first rewritten as small SSTables, which the merge can then free one by one.
        case split(IncrementalCompaction)
        /// Another task wants the inputs, and the compaction has not had its turn.
        case yielded
    }

    private static let smallByteCount: Int = 1 << 20

    let table: TableStore
    let shard: ShardStore
    let kind: CompactionKind
    /// An automatic compaction leaves room for writes.
    let isAutomatic: Bool
    /// Set if the caller continues after `.split` and `.yielded`.
    var claim: SSTableClaim?
    var mayOmitInputs: Bool = true
    private(set) var reservation: DiskReservation?
    /// The live bytes of each input, by generation.
    private var sizes: [UInt64: Int] = [:]
    private var pieceByteLimit: Int = .max
    private var copies: SnapshotCopies

    init(_ table: TableStore, _ kind: CompactionKind, isAutomatic: Bool) {
        (self.table, self.shard, self.kind, self.isAutomatic) = (table, table.shard, kind, isAutomatic)
        self.copies = SnapshotCopies(table: table)
    }

    /// Returns what fits: all inputs, or else the split of a large one, or else all but the largest.
    mutating func plan(_ inputs: [LiveSSTable]) async throws(StorageError) -> Plan {
        copies = try await SnapshotCopies(of: inputs, in: table, isAutomatic: isAutomatic)
        try await copies.admit(inputs, for: nil)
        let plan: Plan = try await fit(inputs)
        guard case .merge(let chosen) = plan, let reservation else {
            // The input of a split is not kept.
            if case .split(let split) = plan {
                copies = try await SnapshotCopies(of: split.inputs, in: table, isAutomatic: isAutomatic)
            }
            return plan
        }
        if chosen.inputs.count < inputs.count {
            copies = try await SnapshotCopies(of: chosen.inputs, in: table, isAutomatic: isAutomatic)
        }
        try await copies.admit(chosen.inputs, for: reservation)
        return plan
    }

    private mutating func fit(_ inputs: [LiveSSTable]) async throws(StorageError) -> Plan {
        for file in inputs { sizes[file.generation] = try await byteCount(of: file, in: file.entry.tokens) }
        var balance: DiskBalance = try await shard.ledger.measure()
        pieceByteLimit = balance.pieceByteLimit
        let whole: IncrementalCompaction = try await allowingForGarbage(compaction(of: inputs), at: balance)
        balance = try await shard.balance(needing: whole.neededByteCount, of: \.rewriteLimit)
        if whole.neededByteCount <= unreservedLimit(balance), copies.lastingByteCount == 0 {
            return .merge(try await choose(from: whole, at: balance))
        }
        // What would not fit even after the running rewrites must not hold up the queue.
        balance.freeByteCount += exchange(&balance.returningByteCount, with: 0)
        let split: IncrementalCompaction? =
            claim != nil && whole.neededByteCount > balance.sharedRewriteLimit
            ? try await split(of: whole, at: balance) : nil
        let hoped: IncrementalCompaction = if let split { split } else { try await choose(from: whole, at: balance) }
        guard try await waitForTurn(of: hoped) else { return .yielded }
        balance = try await shard.balance(needing: hoped.neededByteCount, of: \.rewriteLimit)
        if hoped.neededByteCount <= balance.rewriteLimit { return split == nil ? .merge(hoped) : .split(hoped) }
        return .merge(try await choose(from: whole, at: balance))
    }

    /// A compaction of this size takes no turn. Several can run on each shard, and together they must leave most of the floor.
    private func unreservedLimit(_ balance: DiskBalance) -> Int {
        min(Self.smallByteCount, balance.floorByteCount / (16 * shard.slices.count))
    }

    private func limit(_ balance: DiskBalance) -> Int {
        isAutomatic ? sharedLimit(balance) : balance.rewriteLimit
    }

    /// Lasting copies have their own limit, so only the rest of an automatic compaction shares the space of rewrites.
    private func sharedLimit(_ balance: DiskBalance) -> Int {
        let lasting: Int = isAutomatic ? min(copies.lastingByteCount, balance.freeByteCount) : 0
        var rest: DiskBalance = balance
        rest.freeByteCount -= lasting
        return min(balance.rewriteLimit, lasting + rest.sharedRewriteLimit)
    }

    private func compaction(of files: [LiveSSTable]) -> IncrementalCompaction {
        IncrementalCompaction(
            files, sizes: sizes, pieceByteLimit: pieceByteLimit, kept: copies.kept, of: table, in: shard)
    }

    private func byteCount(of file: LiveSSTable, in tokens: ClosedRange<Token>) async throws(StorageError) -> Int {
        file.table.scale(try await file.table.byteCount(in: tokens, shard.cache))
    }

    /// Omits the kept inputs, and then the largest, until the rest fits.
    private func choose(from whole: IncrementalCompaction, at balance: DiskBalance) async throws(StorageError)
        -> IncrementalCompaction
    {
        let available: Int = limit(balance)
        // With kept inputs, the need rests on a sample of the garbage, and a mistake would strand the output.
        let isCertain: Bool = copies.kept.isEmpty || whole.keptShare == 1
        if whole.neededByteCount <= (isCertain ? available : sharedLimit(balance)) { return whole }
        func order(_ file: LiveSSTable) -> (Int, Int, UInt64) {
            (copies.kept.contains(file.generation) ? 1 : 0, file.byteCount, file.generation)
        }
        let sorted: [LiveSSTable] = whole.inputs.sorted { order($0) < order($1) }
        let count: Int = sorted.indices.bisect { compaction(of: Array(sorted[...$0])).neededByteCount > available }
        let chosen: [LiveSSTable] = Array(sorted[..<count])
        guard mayOmitInputs, OverlapSet.depth(chosen.map(\.entry.tokens)) > 1 else {
            if whole.neededByteCount <= available { return whole }
            throw copies.kept.isEmpty
                ? shard.shortage(of: .compaction, needing: whole.neededByteCount, available: available)
                : try await copies.refusal(of: whole.inputs, needing: whole.neededByteCount, available: available)
        }
        let generations: Set<UInt64> = Set(chosen.map(\.generation))
        return compaction(of: whole.inputs.filter { generations.contains($0.generation) })
    }

    /// Returns the rewrite of the largest input that fits, frees its space, and becomes SSTables of at most half its size.
    private func split(of whole: IncrementalCompaction, at balance: DiskBalance) async throws(StorageError)
        -> IncrementalCompaction?
    {
        guard whole.inputs.count > 1 else { return nil }
        let large: [LiveSSTable] = whole.inputs.filter { $0.byteCount > 2 * pieceByteLimit && !$0.isShared }
        for file in large.sorted(by: { ($1.byteCount, $0.generation) < ($0.byteCount, $1.generation) }) {
            let split: IncrementalCompaction = compaction(of: [file])
            guard split.neededByteCount <= limit(balance), !copies.kept.contains(file.generation) else { continue }
            // A large partition cannot be divided.
            var largest: Int = 0
            for tokens in split.pieceTokens { largest = max(largest, try await byteCount(of: file, in: tokens)) }
            if largest <= file.byteCount / 2 { return split }
        }
        return nil
    }

    /// Measures how much smaller the output will be, if the compaction would otherwise not fit beside the writes. Each piece is
    /// still checked at its full size before it is written.
    private func allowingForGarbage(_ compaction: IncrementalCompaction, at balance: DiskBalance)
        async throws(StorageError) -> IncrementalCompaction
    {
        guard compaction.isInPieces, compaction.inputs.count > 1,
            compaction.neededByteCount > max(Self.smallByteCount, balance.sharedRewriteLimit / 2)
        else { return compaction }
        var measured: IncrementalCompaction = compaction
        if let known = table.compaction.garbage, known.generations == compaction.inputs.map(\.generation).sorted() {
            measured.keptShare = min(1, 1.02 - Double(known.garbageByteCount) / Double(max(1, known.byteCount)))
            return measured
        }
        do {
            measured.keptShare = min(1, try await 1.02 - GarbageSurvey(compaction.inputs, of: table).garbageShare())
        } catch .damaged {
            // The corruption is reported or skipped when the rows are read.
        }
        return measured
    }

    private mutating func waitForTurn(of compaction: IncrementalCompaction) async throws(StorageError)
        -> Bool
    {
        let turn: DiskReservation = shard.ledger.reserve(
            compaction.peakByteCount, for: .compaction, table: table.displayName)
        reservation = turn
        if shard.ledger.begin(turn, at: try await shard.ledger.measure()) { return true }
        try shard.maintenance.compactor.checkIsStillValid(compaction.inputs.map(\.generation), of: table)
        // Operators see a waiting compaction, and they and truncations can cancel it.
        let waiting: ActiveCompaction = ActiveCompaction(
            CompactionRun(inputs: compaction.inputs.map(\.table)), kind, id: shard.host.makeID())
        table.compaction.begin(waiting)
        defer {
            table.compaction.end(waiting)
            waiting.resumeWaiters()
        }
        return try await shard.waitForTurn(of: turn) { [claim] () throws(StorageError) in
            if waiting.isCancelled { throw .cancelled }
            return claim?.isWanted ?? false
        }
    }

    /// Rechecks the free space before a piece. A compaction relies on freeing finished inputs, but snapshots, backups and
    /// readers may pin them, and its estimates may be wrong. It then waits for the rewrites ahead of it, so that it does not
    /// take the space that they need to finish.
    mutating func checkFreeSpace(
        for compaction: inout IncrementalCompaction, upTo end: Token, of running: ActiveCompaction
    )
        async throws(StorageError)
    {
        reservation?.resize(to: compaction.peakByteCount, heldByteCount: compaction.heldByteCount)
        if reservation != nil || compaction.isInPieces { try await copies.update(&compaction, for: reservation) }
        guard compaction.isInPieces else { return }
        var needed: Int = 0
        for file in compaction.inputs where file.entry.tokens.lowerBound <= end {
            needed += try await byteCount(of: file, in: file.entry.tokens.clamped(to: .minimum...end))
        }
        needed = compaction.withIndexes(needed)
        while true {
            let ahead: Int? = reservation.flatMap(shard.ledger.byteCount(aheadOf:))
            let balance: DiskBalance = try await shard.balance(needing: needed, of: \.rewriteLimit)
            let available: Int = balance.rewriteLimit
            if running.isCancelled { throw .cancelled }
            if needed + (ahead ?? 0) <= available { return }
            try await copies.update(&compaction, for: reservation)
            if ahead == nil { throw shard.shortage(of: .compaction, needing: needed, available: available) }
            do { try await shard.host.time.sleep(for: .milliseconds(250)) } catch { throw .cancelled }
        }
    }
}
