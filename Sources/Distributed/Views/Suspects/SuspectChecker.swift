import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Checks this node's suspects, each as soon as its replicas are up. Confined to loop 0; `Sendable` is unchecked for that reason.
final class SuspectChecker: @unchecked Sendable {
    private let registry: ViewRegistry
    private let records: CheckRecords
    /// Whether there are no views, and no suspects of dropped ones.
    private(set) var isIdle: Bool = true
    private var live: [NodeID] = []
    private var nextScan: Duration = .zero
    private var findings: [UUID: CheckFindings] = [:]
    /// Why suspects of each view were left in the current scan.
    private var obstacles: [UUID: String] = [:]

    /// How long a suspect rests before its check, because the write that caused it may still be in flight.
    private static let delay: Duration = .seconds(2)
    /// Hints are cheaper than fixes, so a scan waits for them unless their delivery stalls for this long.
    private static let hintPatience: Duration = .seconds(15)

    init(_ registry: ViewRegistry, _ records: CheckRecords) { (self.registry, self.records) = (registry, records) }

    func start() {
        if !registry.entries.isEmpty { isIdle = false }
        if registry.tasks.contains("check suspect rows") { return }
        let before: [NodeID] = exchange(&live, with: registry.members.filter(registry.node.services.liveness.isAlive))
        guard before != live || registry.now >= nextScan else { return }
        registry.tasks.start("check suspect rows") { [self] in
            do { try await scan() } catch {
                for entry in registry.entries { entry.suspectFailure = "\(error)" }
            }
        }
    }

    private func scan() async throws {
        var cuts: [(shard: Int, cut: SuspectLog.Cut)] = []
        for (shard, log) in registry.suspects.shards.enumerated() {
            if let cut = await log.loop.value({ log.tables.isEmpty ? nil : log.cut }) { cuts.append((shard, cut)) }
        }
        isIdle = cuts.isEmpty && registry.entries.isEmpty
        if cuts.isEmpty { return }
        try await waitForHints()
        let start: Duration = registry.now
        obstacles = [:]
        for (shard, cut) in cuts { try await scan(shard, through: cut) }
        // During an outage, most of a scan passes over suspects that have to wait.
        nextScan =
            registry.now
            + (obstacles.isEmpty
                ? .zero : min((registry.now - start) * (live == registry.members ? 1 : 30), .seconds(600)))
        for entry in registry.entries {
            entry.suspectFailure = obstacles[entry.id]
            guard let found = findings.removeValue(forKey: entry.id) else { continue }
            if entry.suspectFailure == nil, entry.checks.doubts.isEmpty {
                entry.checks.checkedAtMicroseconds = registry.host.time.wallMicroseconds
            }
            await registry.report(found, of: entry)
        }
    }

    private func waitForHints() async throws {
        let services: NodeCoordination.Services = registry.node.services
        var (smallest, deadline): (Int, Duration) = (.max, .zero)
        repeat {
            try await registry.host.time.sleep(for: SuspectChecker.delay)
            let byteCount: Int = await services.hints.backlog().filter { services.liveness.isAlive($0.target) }.reduce(
                0
            ) { $0 + $1.byteCount - $1.deliveredByteCount }
            if byteCount < smallest { (smallest, deadline) = (byteCount, registry.now + SuspectChecker.hintPatience) }
        } while smallest > 0 && registry.now < deadline
    }

    private func scan(_ shard: Int, through cut: SuspectLog.Cut) async throws {
        let (log, replica): (SuspectLog, NodeReplica) = (registry.suspects.shards[shard], registry.node.replica)
        var (mark, deferred, remainingByteCount): (ReadMark?, Set<UUID>, Int) = (nil, [], 0)
        repeat {
            try Task.checkCancellation()
            let entries: [SuspectLog.Entry]
            (entries, mark) = try await replica.run(on: shard) { [mark] _ in
                var next: ReadMark? = mark
                return (try await log.page(after: &next), next)
            }
            // A row that is written all the time must have its turn too.
            let left: Set<Suspect> = await check(entries.map(\.suspect))
            let done: [SuspectLog.Entry] = entries.filter {
                $0.timestamp <= cut.timestamp && !left.contains($0.suspect)
            }
            try await replica.run(on: shard) { _ in try await log.remove(done) }
            deferred.formUnion(left.map(\.table))
            remainingByteCount +=
                entries.reduce(0) { $0 + $1.suspect.key.byteCount } - done.reduce(0) { $0 + $1.suspect.key.byteCount }
        } while mark != nil
        await log.loop.value { [deferred, remainingByteCount] in
            log.finish(cut, deferred: deferred, remainingByteCount: remainingByteCount)
        }
    }

    /// Returns the suspects that have to stay.
    private func check(_ suspects: [Suspect]) async -> Set<Suspect> {
        let byTable: [UUID: [Suspect]] = Dictionary(grouping: suspects, by: \.table)
        var left: Set<Suspect> = []
        for entry in registry.entries {
            for (side, table) in [(ViewSide.base, entry.projection.base.id), (.view, entry.id)] {
                guard let group = byTable[table] else { continue }
                do { left.formUnion(try await check(group, side, of: entry)) } catch {
                    left.formUnion(group)
                    obstacles[entry.id] = "\(error)"
                }
            }
        }
        return left
    }

    private func check(_ group: [Suspect], _ side: ViewSide, of entry: ViewRegistry.Entry) async throws -> [Suspect] {
        let scope: ViewScope = try registry.scope(of: entry.id, without: registry.lostNodes)
        try await registry.checkThrottle.settle()
        var comparison: RowComparison = RowComparison(side, scope, registry)
        try await comparison.check(group.filter { $0.extent == .row }.map(\.key))
        note(comparison, of: entry)
        var left: [Suspect] = comparison.deferred.map { Suspect(table: scope.table(side), $0) }
        for suspect in group where suspect.extent != .row {
            do {
                if suspect.extent == .table {
                    try await doubtAll(of: entry, scope)
                } else {
                    try await check(suspect.key, side, of: entry, scope)
                }
            } catch {
                left.append(suspect)
                obstacles[entry.id] = "\(error)"
            }
        }
        return left
    }

    private func check(_ partition: RowKey, _ side: ViewSide, of entry: ViewRegistry.Entry, _ scope: ViewScope)
        async throws
    {
        var command: ReadCommand = ReadCommand(partitions: .one(token: partition.token, key: partition.partition))
        repeat {
            try await registry.checkThrottle.settle()
            let page: PageCheck = try await PageCheck(
                side == .base ? .build : .view, command, at: partition.token, scope, registry)
            note(page.comparison, of: entry)
            guard let mark = page.covered, mark.clustering != nil else { return }
            command = command.after(mark)
        } while !command.slices.isEmpty
    }

    private func doubtAll(of entry: ViewRegistry.Entry, _ scope: ViewScope) async throws {
        // During an outage that fills the log, every missed write would start the check again.
        if let node = registry.members.first(where: { !live.contains($0) && !scope.excluded.contains($0) }) {
            for log in registry.suspects.shards where await log.loop.value({ log.isFull }) {
                throw ViewFailure("\(registry.name(of: node)) is down")
            }
        }
        registry.doubt(entry, CheckPass.both, .all, "updates were lost, and their rows are unknown")
        guard await records.save() else { throw ViewFailure("the progress of checks cannot be stored") }
    }

    private func note(_ comparison: RowComparison, of entry: ViewRegistry.Entry) {
        findings[entry.id, default: CheckFindings()].add(comparison.findings)
        if let reason = comparison.obstacle { obstacles[entry.id] = reason }
    }
}
