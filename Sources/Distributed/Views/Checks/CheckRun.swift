import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Has token ranges of a view checked by their first replicas, and clears this node's doubts as they advance. A range that fails does not
/// hold up the others. Confined to loop 0; `Sendable` is unchecked for that reason.
final class CheckRun: @unchecked Sendable {
    private(set) var findings: CheckFindings = CheckFindings()
    /// Why some rows were left as suspects.
    private(set) var obstacle: String?
    private let registry: ViewRegistry
    private let entry: ViewRegistry.Entry
    private let doubts: RangeDoubts
    private let progress: NodeViews.CheckProgress
    private var failure: (any Error)?
    private var share: Double = 0

    private static let stepTimeout: Duration = .seconds(60)

    init(
        _ doubts: RangeDoubts, of entry: ViewRegistry.Entry, _ registry: ViewRegistry,
        progress: @escaping NodeViews.CheckProgress = { _ in true }
    ) {
        (self.doubts, self.entry, self.registry, self.progress) = (doubts, entry, registry, progress)
    }

    /// Throws unless all ranges were checked.
    func run() async throws {
        entry.checks.runCount += 1
        defer { entry.checks.runCount -= 1 }
        let scope: ViewScope = try registry.scope(of: entry.id, without: registry.lostNodes)
        for pass in CheckPass.allCases {
            // This pass needs all view replicas, and would start again and again.
            if pass == .build, !doubts.tokens(pass).isEmpty,
                let obstacle = scope.parts(of: .all).compactMap({ registry.obstacle(at: $0.upperBound, scope) }).first
            {
                failure = obstacle
                continue
            }
            let parts: [NodeID: [ClosedRange<Token>]] = Dictionary(grouping: scope.parts(of: doubts.tokens(pass))) {
                scope.replicas(of: $0.upperBound).first ?? registry.node.services.local
            }
            _ = await registry.concurrently(parts.keys.sorted()) { [self] node in
                for tokens in parts[node] ?? [] {
                    do { try await check(pass, tokens, on: node, scope) } catch { failure = failure ?? error }
                }
            }
        }
        if let failure { throw failure }
    }

    private func check(_ pass: CheckPass, _ tokens: ClosedRange<Token>, on node: NodeID, _ scope: ViewScope)
        async throws
    {
        let doubted: Int64 = doubts.instant(pass, in: tokens)
        var next: Token? = tokens.lowerBound
        while let first = next, first <= tokens.upperBound {
            guard progress(share) else { throw CancellationError() }
            if let failure = registry.obstacle(at: first, scope) { throw failure }
            let rest: ClosedRange<Token> = first...tokens.upperBound
            let request: CheckRequest = CheckRequest(
                .step(pass, rest, ageNanoseconds: registry.instant() - doubted), scope, nowSeconds: 0)
            let outcome: StepOutcome = try StepOutcome(
                try await registry.sendRequest(node, .viewCheck, request.bytes, timeout: CheckRun.stepTimeout))
            findings.add(outcome.findings)
            obstacle = outcome.obstacle ?? obstacle
            // A view must not count as built while it lacks rows.
            if pass == .build, let reason = outcome.obstacle { throw ViewFailure(reason) }
            next = outcome.next
            guard let done = rest.prefix(before: next) else { continue }
            entry.checks.clear(pass, done, through: doubted)
            share += TokenRanges([done]).share / Double(CheckPass.both.count)
        }
    }
}
