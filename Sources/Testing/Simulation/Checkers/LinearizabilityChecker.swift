/// Decides whether the operations on one object are linearizable: whether their results fit some sequential order in
/// which each takes effect between its invocation and its return.
///
/// The search is Wing and Gong's ("Testing and Verifying Concurrent Objects", 1993) with Lowe's memoization ("Testing
/// for Linearizability", 2017): a set of operations that has already led to the same state is not tried again.
/// Operations with an unknown outcome never return, so they may be placed anywhere after their invocation, or nowhere.
package struct LinearizabilityChecker<Model: SequentialModel>: Sendable {
    package typealias History = [Operation<Model.Action, Model.Result>]

    package enum Verdict: Sendable {
        case linearizable
        /// Not linearizable. The counterexample is a part of the history that is not linearizable either.
        case violated(Counterexample)
        /// The search was abandoned after this many steps.
        case undecided(stepCount: Int)
    }

    /// A short non-linearizable history, and the possible states of the object before it.
    package struct Counterexample: Sendable {
        package let before: [Model.State]
        package let history: History
    }

    /// The maximum number of placements that a search tries.
    package let stepLimit: Int

    package init(stepLimit: Int = 2_000_000) {
        self.stepLimit = stepLimit
    }

    /// Checks the operations on one object whose initial state is `initial`.
    package func verdict(_ history: History, from initial: Model.State) -> Verdict {
        switch search(history, from: initial) {
        case .some(true): return .linearizable
        case nil: return .undecided(stepCount: stepLimit)
        case .some(false): return .violated(shortest(history, from: initial))
        }
    }

    /// Returns whether a valid order exists, or nil if the step limit was reached.
    private func search(_ history: History, from initial: Model.State) -> Bool? {
        var search = OrderSearch<Model>(history, from: initial, stepLimit: stepLimit)
        let isFound: Bool = search.run { _ in true }
        if isFound { return true }
        return search.hasReachedStepLimit ? nil : false
    }

    private func shortest(_ history: History, from initial: Model.State) -> Counterexample {
        let failingPrefix: History = shortestPrefix(history, from: initial)
        let trimmed: Counterexample = latestStart(failingPrefix, from: initial)
        return withoutRedundantObservations(trimmed)
    }

    /// Returns the shortest non-linearizable prefix. Binary search works because every prefix of a linearizable history
    /// is linearizable.
    private func shortestPrefix(_ history: History, from initial: Model.State) -> History {
        let ends: [Moment] = history.compactMap(\.returned).sorted()
        var low = 0
        var high: Int = ends.count - 1
        while low < high {
            let middle: Int = (low + high) / 2
            let prefix: History = history.compactMap { $0.asOf(ends[middle]) }
            if search(prefix, from: initial) == false { high = middle } else { low = middle + 1 }
        }
        guard ends.indices.contains(low) else { return history }
        let prefix: History = history.compactMap { $0.asOf(ends[low]) }
        return search(prefix, from: initial) == false ? prefix : history
    }

    /// Starts the history as late as possible, at a moment when no operation with a known result was in progress, from
    /// every state that earlier operations may have left. Earlier unknown operations stay, because they may still take
    /// effect.
    private func latestStart(_ history: History, from initial: Model.State) -> Counterexample {
        let known: History = history.filter { !$0.isUnknown }.sorted { $0.invoked < $1.invoked }
        var best: Counterexample = Counterexample(before: [initial], history: history)
        var lastReturn: Moment?
        for (index, operation) in known.enumerated() {
            if index > 0, let end = lastReturn, end < operation.invoked {
                let unknown: History = history.filter(\.isUnknown)
                let earlier: History = Array(known[..<index]) + unknown.filter { $0.invoked < end }
                var search = OrderSearch<Model>(earlier, from: initial, stepLimit: stepLimit / 8)
                var states: [Model.State] = []
                _ = search.run { state in
                    if !states.contains(state) { states.append(state) }
                    return false
                }
                guard !search.hasReachedStepLimit, !states.isEmpty, states.count <= 4 else { continue }
                let later: History = Array(known[index...]) + unknown
                if states.allSatisfy({ self.search(later, from: $0) == false }) {
                    best = Counterexample(before: states, history: later)
                }
            }
            lastReturn = max(lastReturn ?? operation.invoked, operation.returned ?? operation.invoked)
        }
        return best
    }

    /// Removes operations that the violation does not need. Only read-only operations are removed, because that can
    /// never make a linearizable history non-linearizable.
    private func withoutRedundantObservations(_ example: Counterexample) -> Counterexample {
        var history: History = example.history.sorted { $0.invoked < $1.invoked }
        var index: Int = history.count - 1
        while index >= 0 {
            let operation: Operation<Model.Action, Model.Result> = history[index]
            var shorter: History = history
            shorter.remove(at: index)
            let isObservation: Bool = operation.result.map { Model.isObservation(operation.action, $0) } ?? false
            if isObservation, example.before.allSatisfy({ search(shorter, from: $0) == false }) { history = shorter }
            index -= 1
        }
        return Counterexample(before: example.before, history: history)
    }
}
