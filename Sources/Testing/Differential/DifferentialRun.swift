import Primitives
import ReferenceModel

/// One random history, run under several random configurations and compared with the reference model.
package struct DifferentialRun: Sendable {
    package struct Report: Sendable {
        package let seed: UInt64
        package let queryCount: Int
        /// A shrunk script that ends with a wrong result. Empty if every result was correct.
        package let failure: [String]

        package var hasPassed: Bool { failure.isEmpty }

        package var text: String {
            (["seed \(seed) \(hasPassed ? "ok" : "FAILED") queries \(queryCount)"] + failure).joined(separator: "\n")
        }
    }

    /// A kind of history with a table of its own.
    package enum Topic: String, Sendable, CaseIterable {
        /// Conditions and arithmetic, in conditional writes and in transactions.
        case conditions
        /// Nulls and collections at the default tombstone thresholds.
        case tombstones
    }

    private static let configurationCount: Int = 3
    /// The maximum number of scripts tried while shrinking.
    private static let attemptLimit: Int = 400

    package let seed: UInt64
    /// Whether the run may shrink internal limits and disable the hot path. Both switches affect the entire process.
    package let usesSwitches: Bool
    package var shrinks: Bool = true
    /// Whether the history creates materialized views and queries those.
    package var hasViews: Bool = false
    /// Whether the table has a change feed, which is replayed and compared with it.
    package var hasChanges: Bool = false
    /// Whether the table has a full-text index, and most queries search it.
    package var hasSearch: Bool = false
    /// Nil for a random table.
    package var topic: Topic?
    /// The size of every cluster, which then has three replicas if it can. Nil to draw it for each configuration.
    package var nodeCount: Int?

    package init(seed: UInt64, usesSwitches: Bool) {
        self.seed = seed
        self.usesSwitches = usesSwitches
    }

    package func report() throws -> Report {
        var queryCount: Int = 0
        for script in scripts() {
            let runner: ScriptRunner = try ScriptRunner(script)
            let disagreement: Disagreement? = try runner.run()
            queryCount += runner.queryCount
            if let disagreement {
                return Report(seed: seed, queryCount: queryCount, failure: try shrunk(script, disagreement))
            }
        }
        return Report(seed: seed, queryCount: queryCount, failure: [])
    }

    private func scripts() -> [Script] {
        var random = SeededGenerator(seed: seed)
        let history: History
        switch topic {
        case .tombstones:
            var generator = TombstoneScriptGenerator(seed: random.next(), allowsSwitches: usesSwitches)
            return [generator.draw()]
        case .conditions:
            var generator = ConditionHistoryGenerator(seed: random.next())
            history = generator.history()
        case nil:
            var generator = HistoryGenerator(seed: random.next(), hasViews: hasViews, hasSearch: hasSearch)
            history = generator.history()
        }
        return (0..<DifferentialRun.configurationCount).map { _ in
            var generator = ScriptGenerator(
                history, seed: random.next(), allowsSwitches: usesSwitches, nodeCount: nodeCount)
            var script: Script = generator.draw()
            script.hasChanges = hasChanges
            return script
        }
    }

    /// Removes progressively shorter runs of steps, as long as the script still fails in the same way.
    private func shrunk(_ failed: Script, _ first: Disagreement) throws -> [String] {
        var (script, disagreement): (Script, Disagreement) = (failed, first)
        script.steps = Array(script.steps[...first.stepIndex])
        var attemptCount: Int = 0
        func keepsFailing(_ steps: [Script.Step]) throws -> Bool {
            // A script that reaches a threshold needs all its rows.
            guard shrinks, !script.checksTombstones, attemptCount < DifferentialRun.attemptLimit else { return false }
            attemptCount += 1
            var shorter: Script = script
            shorter.steps = steps
            guard let found = try ScriptRunner(shorter).run(), found.error == first.error else { return false }
            script.steps = Array(steps[...found.stepIndex])
            disagreement = found
            return true
        }
        _ = try keepsFailing(script.steps.dropLast().filter { !$0.isQuery } + script.steps.suffix(1))
        var length: Int = script.steps.count
        while length > 1 {
            length = (length + 1) / 2
            var start: Int = 0
            while start < script.steps.count - 1 {
                let removed: Range<Int> = start..<min(start + length, script.steps.count - 1)
                let rest: [Script.Step] = Array(script.steps[..<start] + script.steps[removed.upperBound...])
                if try !keepsFailing(rest) { start += length }
            }
        }
        return script.lines + disagreement.lines
    }
}

extension Script.Step {
    fileprivate var isQuery: Bool {
        if case .statement(.select, _) = self { true } else { false }
    }
}
