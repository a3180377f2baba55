import DataModel
import Environment

/// The right to rewrite or drop some SSTables of a table. No two granted claims share an SSTable, and the table's other SSTables
/// are compacted meanwhile.
///
///     waiting ─▶ due ─▶ granted ─▶ released
///        ▲                 │
///        └───── yield ─────┘
///
/// A waiting claim is due unless one of at least its priority is ahead of it for one of its SSTables. A due claim keeps new
/// automatic work from its SSTables, and asks their holders to yield. A task must not wait for a second claim on the same table.
///
/// `Sendable` is unchecked because it is used only on the event loop of the shard that owns the table.
final class SSTableClaim: @unchecked Sendable {
    enum Priority: Comparable {
        /// The scheduler's work. It takes only SSTables that no other work has, so it never waits.
        case automatic
        /// A compaction that a command has requested.
        case requested
        /// Work that removes or restores data, and that does not yield.
        case urgent
    }

    let priority: Priority
    /// Replaced SSTables stay in it, so that the next holder still waits for the one that has replaced them.
    private(set) var generations: Set<UInt64>
    /// Those of the SSTables whose compaction writes must not outrun.
    let backlog: Set<UInt64>
    /// Whether the claim extends to the SSTables into which other work rewrites its own while it waits.
    let followsRewrites: Bool
    /// Whether it also extends to the holder's own output, which is then only a step towards the result.
    var keepsOutput: Bool = false
    /// Whether an operator or a barrier has stopped it while it waited. The holder must then only release it.
    private(set) var isCancelled: Bool = false
    /// If set, it is listed as such a compaction while it waits, and can be cancelled.
    private var kind: CompactionKind?
    private let table: TableStore
    private(set) var isGranted: Bool
    private var waiter: UnsafeContinuation<Void, Never>?

    /// Claims free SSTables for the scheduler. `release` must follow.
    init(automatic generations: [UInt64], settled: [UInt64] = [], of table: TableStore) {
        assert(table.compaction.granted.isDisjoint(with: generations), "The scheduler chose a claimed SSTable.")
        (self.table, self.priority, self.generations) = (table, .automatic, Set(generations))
        (backlog, followsRewrites, isGranted) = (Set(generations).subtracting(settled), false, true)
        table.compaction.claims.append(self)
    }

    /// Waits until the claim is granted. `release` must follow.
    init(
        _ generations: [UInt64], of table: TableStore, _ priority: Priority, as kind: CompactionKind? = nil,
        followsRewrites: Bool = false
    ) async {
        (self.table, self.priority, self.generations) = (table, priority, Set(generations))
        (backlog, self.followsRewrites, isGranted) = ([], followsRewrites, false)
        self.kind = kind
        let place: Int? = table.compaction.claims.firstIndex { $0.priority < priority }
        table.compaction.claims.insert(self, at: place ?? table.compaction.claims.endIndex)
        await waitUntilGranted()
    }

    /// The claimed SSTables that are still live.
    var sstables: [LiveSSTable] { table.sstables.filter { generations.contains($0.generation) } }

    /// Whether the scheduler must leave its SSTables alone.
    var excludesAutomaticWork: Bool { isGranted || isDue }

    /// Whether the holder should stop at its next opportunity.
    var isWanted: Bool { rivals.contains { !$0.isGranted && $0.isDue } }

    /// Lets the claims of a higher priority go first, and waits to be granted again.
    func yield() async {
        generations = Set(sstables.map(\.generation))
        isGranted = false
        await waitUntilGranted()
    }

    /// Gives up some of the SSTables.
    func release(_ released: some Sequence<UInt64>) {
        generations.subtract(released)
        grantNext()
    }

    func release() {
        table.compaction.claims.removeAll { $0 === self }
        grantNext()
    }

    /// Call it in the step that replaces SSTables.
    func follow(_ removed: [UInt64], into added: [LiveSSTable]) {
        #if PLANTS
        if InjectedBug.isEnabled(.claimIgnoresRewrites) { return }
        #endif
        guard followsRewrites, !isGranted || keepsOutput, !generations.isDisjoint(with: removed) else { return }
        let tokens: TokenRanges = TokenRanges(sstables.filter { removed.contains($0.generation) }.map(\.entry.tokens))
        generations.formUnion(
            added.filter { !removed.contains($0.generation) && tokens.intersects($0.entry.tokens) }.map(\.generation))
    }

    private var rivals: [SSTableClaim] { table.compaction.claims.filter(isRival) }

    private func isRival(_ other: SSTableClaim) -> Bool {
        other !== self && !other.generations.isDisjoint(with: generations)
    }

    private var isDue: Bool {
        !table.compaction.claims.prefix { $0 !== self }.contains(where: isRival)
            && !rivals.contains { $0.isGranted && $0.priority >= priority }
    }

    private func waitUntilGranted() async {
        grantNext()
        if isGranted { return }
        guard let kind else { return await withUnsafeContinuation { waiter = $0 } }
        let listed: ActiveCompaction = ActiveCompaction(
            CompactionRun(inputs: []), kind, id: table.shard.host.makeID())
        listed.whenCancelled = { [self] in waiter.take()?.resume() }
        table.compaction.begin(listed)
        await withUnsafeContinuation { waiter = $0 }
        table.compaction.end(listed)
        listed.resumeWaiters()
        isCancelled = listed.isCancelled
    }

    private func grantNext() {
        for claim in table.compaction.claims
        where !claim.isGranted && claim.isDue && !claim.rivals.contains(where: \.isGranted) {
            claim.isGranted = true
            claim.waiter.take()?.resume()
        }
        table.compaction.invalidateRequests()
        // The scheduler knows when its own work has ended, and whether to continue.
        if priority != .automatic { table.shard.maintenance.scheduler.requestCompaction(table) }
    }
}
