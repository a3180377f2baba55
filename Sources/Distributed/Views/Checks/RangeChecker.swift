import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Checks token ranges of one view as their first replica. It remembers when it checked what, so that one check serves all nodes
/// that have the same doubt. Confined to loop 0; `Sendable` is unchecked for that reason.
final class RangeChecker: @unchecked Sendable {
    private let gate: SerialGate = SerialGate()
    /// The `ViewRegistry.instant` at which the last check of each token began.
    private var checked: [CheckPass: TokenTimeMap] = [:]
    /// The partitions in which steps have ended.
    private var unfinished: [(pass: CheckPass, mark: ReadMark, start: Int64)] = []

    private static let timeLimit: Duration = .seconds(5)
    private static let memoryLimit: Int = 1_024

    /// Checks the beginning of a range whose tokens have the same replicas, except for what was checked after `doubted`.
    func step(
        _ pass: CheckPass, _ tokens: ClosedRange<Token>, doubted: Int64, _ scope: ViewScope, _ registry: ViewRegistry
    ) async throws -> StepOutcome {
        let deadline: Duration = registry.now + RangeChecker.timeLimit
        await gate.enter()
        defer { gate.leave() }
        let due: TokenRanges = TokenRanges(
            checked[pass, default: TokenTimeMap()].seconds(in: tokens).filter { $0.seconds <= doubted }.map(\.tokens))
        guard let run = due.runs.first else { return StepOutcome() }
        let now: Int64 = registry.instant()
        var (mark, start): (ReadMark?, Int64) = (nil, now)
        if let index = unfinished.firstIndex(where: {
            $0.pass == pass && $0.mark.token == run.lowerBound && $0.start > doubted
        }) {
            (mark, start) = (unfinished[index].mark, unfinished[index].start)
            unfinished.remove(at: index)
        }
        var outcome: StepOutcome = StepOutcome(next: run.lowerBound)
        let whole: ReadCommand = ReadCommand(partitions: PartitionRange(run))
        while try await registry.checkThrottle.settle(until: deadline) {
            try registry.requireRing(scope.epoch)
            let page: PageCheck = try await PageCheck(
                pass, mark.map(whole.after) ?? whole, at: mark?.token ?? run.lowerBound, scope, registry)
            outcome.findings.add(page.comparison.findings)
            outcome.obstacle = page.comparison.obstacle ?? outcome.obstacle
            (mark, outcome.next) = (page.covered, page.covered?.token ?? due.runs.dropFirst().first?.lowerBound)
            if mark == nil { break }
        }
        if let mark, pass != .build || outcome.obstacle == nil {
            unfinished = unfinished.suffix(16) + [(pass, mark, mark.token == run.lowerBound ? start : now)]
        }
        if outcome.obstacle == nil, let done = run.prefix(before: outcome.next) {
            if checked[pass]?.runs.count ?? 0 > RangeChecker.memoryLimit { checked[pass] = nil }
            for covered in pass == .build ? [pass, .base] : [pass] {
                checked[covered, default: TokenTimeMap()].raise(done, to: start)
            }
        }
        return outcome
    }
}

extension ClosedRange<Token> {
    /// The tokens before `end`, or all for nil; nil if there are none.
    func prefix(before end: Token?) -> ClosedRange<Token>? {
        guard let end, end <= upperBound else { return self }
        return end > lowerBound ? lowerBound...Token(end.value - 1) : nil
    }
}
