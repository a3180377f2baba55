import DataModel
import Primitives

@testable import Storage
@testable import Tables

/// Ages a described table. The engine's own strategies, garbage policy, slots and timers decide what is compacted, and when.
struct AgingModel {
    private static let bytesPerSecond = 256 << 20

    private let scenario: AgingScenario
    private let strategy: any CompactionStrategy
    private var table: DescribedTable
    private var context = CompactionContext()
    private var running: [(plan: CompactionPlan, endSeconds: Int64)] = []
    private var report = AgingReport()

    static func run(_ scenario: AgingScenario, from startSeconds: Int64 = 1_800_000_000) throws -> AgingReport {
        var model = AgingModel(
            scenario: scenario, strategy: try CompactionStrategies.make(scenario.compaction),
            table: DescribedTable(rowByteCount: scenario.rowByteCount))
        model.context.nowSeconds = startSeconds
        model.context.grace = GracePeriod(seconds: scenario.graceSeconds)
        model.context.idleCreditByteCount = 0
        return model.run()
    }

    private mutating func run() -> AgingReport {
        var (random, live) = (SeededGenerator(seed: 1), LiveRows())
        for flush in 0..<scenario.flushCount {
            pass(scenario.pace.seconds(before: flush))
            observe(liveRowCount: live.count(at: context.nowSeconds), flush: flush)
            let rows = scenario.rows(ofFlush: flush, at: context.nowSeconds, &random)
            live.apply(rows)
            let byteCount = table.add(rows.sorted { $0.token < $1.token }, at: context.nowSeconds)
            report.flushedByteCount += byteCount
            context.idleCreditByteCount += byteCount
            context.flushByteCount = max(
                CompactionContext.smallestFlushByteCount, report.flushedByteCount / (flush + 1))
            context.isQuiet = false
            if let capacity = scenario.diskByteCount, case let used = table.candidates.byteCount {
                context.garbageLimit = GarbagePolicy.limit(freeByteCount: capacity - used, usedByteCount: used)
            }
            schedule()
        }
        pass(scenario.graceSeconds + 86_400)
        report.finalByteCount = table.candidates.byteCount
        report.finalLiveByteCount = live.count(at: context.nowSeconds) * scenario.rowByteCount
        return report
    }

    private mutating func observe(liveRowCount: Int, flush: Int) {
        let files = table.candidates
        report.observe(
            depth: OverlapSet.depth(files.map(\.tokens)), byteCount: files.byteCount,
            liveByteCount: liveRowCount * scenario.rowByteCount, isInSecondHalf: flush >= scenario.flushCount / 2)
        if let windows = strategy as? TimeWindowStrategy {
            report.largestWindowCount = max(report.largestWindowCount, Set(files.map(windows.window)).count)
        }
    }

    /// Lets the time after a flush pass.
    private mutating func pass(_ seconds: Int64) {
        let (start, end) = (context.nowSeconds, context.nowSeconds + seconds)
        let idle = start + CompactionScheduler.idleDelay.components.seconds
        let interval = CompactionScheduler.recheckInterval.components.seconds
        let isRechecked =
            context.garbage != nil || table.files.contains { $0.candidate.statistics.tombstoneCount > 0 }
        while true {
            var times = running.map(\.endSeconds)
            if !context.isQuiet { times.append(idle) }
            if isRechecked { times.append((context.nowSeconds / interval + 1) * interval) }
            guard let next = times.min(), next <= end else { break }
            context.nowSeconds = next
            context.isQuiet = next >= idle
            for (plan, _) in running.filter({ $0.endSeconds <= next }) {
                report.compactedByteCount += table.compact(plan.generations, strategy, context)
            }
            running.removeAll { $0.endSeconds <= next }
            schedule()
        }
        context.nowSeconds = end
    }

    /// Starts as many compactions as there are free slots.
    private mutating func schedule() {
        while true {
            let claimed = Set(running.flatMap(\.plan.generations))
            table.remove(table.candidates.droppable(context).map(\.generation).filter { !claimed.contains($0) })
            let idle = table.candidates.filter { !claimed.contains($0.generation) }
            let slots = CompactionSlots(running: running.map(\.plan.byteCount), backgroundByteCount: 256 << 20)
            let plans = GarbagePolicy(strategy: strategy, context: context).plans(idle)
            guard let plan = plans.first(where: { slots.admits($0.reason == .survey ? 0 : $0.byteCount) }) else {
                return
            }
            if plan.reason == .survey {
                context.garbage = GarbageEstimate(
                    idle.filter { plan.generations.contains($0.generation) },
                    share: table.garbageShare(of: plan.generations, context), context)
                continue
            }
            if plan.reason == .quiet { context.idleCreditByteCount -= plan.byteCount }
            running.append((plan, context.nowSeconds + Int64(plan.byteCount / AgingModel.bytesPerSecond)))
        }
    }
}
