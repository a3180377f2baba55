import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives

/// Runs the checks of this node's token ranges in doubt, and serves those of other nodes.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class ViewChecker: @unchecked Sendable {
    var triggers: CheckTriggers
    private let registry: ViewRegistry
    private var running: Set<UUID> = []
    private var cooldownEnds: [UUID: Duration] = [:]

    private static let runLimit: Int = 8
    /// After a check, a view waits for as long as the check took, within these bounds.
    private static let minimumCooldown: Duration = .seconds(3)
    private static let maximumCooldown: Duration = .seconds(60)

    init(_ triggers: CheckTriggers) { (self.triggers, registry) = (triggers, triggers.registry) }

    func register() {
        let messages: MessageService = registry.node.services.messages
        messages.handle(.viewStatus) { [weak self] message in
            guard let self else { throw ViewFailure.stopping }
            return try await handle(StatusRequest(message.body))
        }
        messages.handle(.viewCheck) { [weak self] message in
            guard let self else { throw ViewFailure.stopping }
            return try await handle(CheckRequest(message.body))
        }
    }

    /// Starts the checks that are due. They would otherwise do the work of an unfinished build, row by row.
    func start() {
        let start: Duration = registry.now
        cooldownEnds = cooldownEnds.filter { $0.value > start }
        for entry in registry.entries where !entry.checks.isEmpty && (entry.isComplete || entry.isScanned) {
            // Periodic checks are long, and leave room for the others.
            let limit: Int = entry.checks.doubts.isEmpty ? ViewChecker.runLimit / 2 : ViewChecker.runLimit
            guard cooldownEnds[entry.id] == nil, running.count < limit, running.insert(entry.id).inserted else {
                continue
            }
            registry.host.background.run("check a view", on: registry.host.loops[0]) { [self] in
                await check(entry)
                // Long enough for every other view to get a turn.
                let shortest: Duration =
                    ViewChecker.minimumCooldown * max(1, 2 * registry.entries.count / ViewChecker.runLimit)
                cooldownEnds[entry.id] =
                    registry.now + max(shortest, min(registry.now - start, ViewChecker.maximumCooldown))
                running.remove(entry.id)
            }
        }
    }

    /// Checks a whole view. Returns how many rows were fixed; throws unless the check was complete.
    func checkAll(of entry: ViewRegistry.Entry, progress: @escaping NodeViews.CheckProgress) async throws -> Int {
        triggers.collect()
        var everything: RangeDoubts = RangeDoubts()
        everything.add(CheckPass.both, .all, at: registry.instant())
        let run: CheckRun = CheckRun(everything, of: entry, registry, progress: progress)
        do {
            try await run.run()
            if let reason = run.obstacle { throw ViewFailure(reason) }
        } catch {
            await registry.report(run.findings, of: entry)
            throw error
        }
        await registry.report(run.findings, of: entry, isComplete: true)
        return run.findings.fixedRowCount
    }

    private func check(_ entry: ViewRegistry.Entry) async {
        let (start, isRoutine): (Duration, Bool) = (registry.now, entry.checks.doubts.isEmpty)
        let run: CheckRun = CheckRun(isRoutine ? entry.checks.routine : entry.checks.doubts, of: entry, registry) { _ in
            !isRoutine || entry.checks.doubts.isEmpty
        }
        do {
            try await run.run()
            entry.checks.complete(since: start, wallMicroseconds: registry.host.time.wallMicroseconds)
        } catch {
            if !(error is CancellationError), !registry.isStopped,
                exchange(&entry.checks.failure, with: "\(error)") != "\(error)"
            {
                registry.log.notice(
                    "Cannot check all of a view yet; retrying", metadata: entry.logMetadata(["reason": "\(error)"]))
            }
        }
        await registry.report(run.findings, of: entry)
    }

    private func handle(_ request: StatusRequest) async throws -> [UInt8] {
        let entry: ViewRegistry.Entry = try registry.entry(request.view)
        var writer: ByteWriter = ByteWriter()
        switch request.kind {
        case .space: writer.write(Int64(try await ViewBuilder.space(registry)))
        case .buildStatus: entry.build.write(to: &writer)
        case .report(let count, let isComplete):
            entry.checks.fixedRowCount += count
            if isComplete { entry.checks.checkedAtMicroseconds = registry.host.time.wallMicroseconds }
        }
        return writer.array()
    }

    private func handle(_ request: CheckRequest) async throws -> [UInt8] {
        let entry: ViewRegistry.Entry = try registry.entry(request.view)
        try registry.requireRing(request.placementEpoch)
        switch request.kind {
        case .probe(let side, let keys):
            return try await RowProbe.answer(
                keys, side, VisibleContent(entry.projection, now: request.nowSeconds), registry)
        case .step(let pass, let tokens, let age):
            let scope: ViewScope = try registry.scope(of: request.view, without: request.excluded)
            return try await entry.ranges.step(pass, tokens, doubted: registry.instant() - age, scope, registry).bytes
        }
    }
}
