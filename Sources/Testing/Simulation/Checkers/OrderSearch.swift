/// The state of one search for a linearization.
///
/// The calls and returns of the history form a linked list in time order. A call can be placed next if no return
/// precedes it. A placed operation is unlinked, and is relinked when the search backtracks.
struct OrderSearch<Model: SequentialModel> {
    private struct Entry {
        /// The operation's index in the history.
        let operation: Int
        let isReturn: Bool
        var previous: Int
        var next: Int
    }

    /// Which operations were placed, and the state that they led to.
    private struct Attempt: Hashable {
        let linearized: [UInt64]
        let state: Model.State
    }

    private struct Step {
        let entry: Int
        let formerState: Model.State
    }

    private let history: [Operation<Model.Action, Model.Result>]
    private let stepLimit: Int
    /// Index 0 is the head sentinel and index 1 is the tail sentinel.
    private var entries: [Entry] = []
    /// The entry of each operation's return, or 0 if it has none.
    private var returns: [Int]
    private var state: Model.State
    private var linearized: [UInt64]
    private var pendingKnownCount: Int
    private var stack: [Step] = []
    private var tried: Set<Attempt> = []
    private var stepCount = 0
    private(set) var hasReachedStepLimit = false

    init(_ history: [Operation<Model.Action, Model.Result>], from initial: Model.State, stepLimit: Int) {
        self.history = history
        self.stepLimit = stepLimit
        self.state = initial
        self.linearized = Array(repeating: 0, count: history.count / 64 + 1)
        self.returns = Array(repeating: 0, count: history.count)
        self.pendingKnownCount = history.count { !$0.isUnknown }
        makeList()
    }

    private mutating func makeList() {
        var moments: [(moment: Moment, operation: Int, isReturn: Bool)] = []
        for (index, operation) in history.enumerated() {
            moments.append((operation.invoked, index, false))
            if let returned = operation.returned { moments.append((returned, index, true)) }
        }
        moments.sort { $0.moment < $1.moment }
        entries.append(Entry(operation: -1, isReturn: false, previous: 0, next: moments.isEmpty ? 1 : 2))
        entries.append(Entry(operation: -1, isReturn: true, previous: moments.count + 1, next: 1))
        for (position, item) in moments.enumerated() {
            let index: Int = position + 2
            let isLast: Bool = position == moments.count - 1
            entries.append(
                Entry(
                    operation: item.operation, isReturn: item.isReturn, previous: position == 0 ? 0 : index - 1,
                    next: isLast ? 1 : index + 1))
            if item.isReturn { returns[item.operation] = index }
        }
    }

    /// Searches for orders that contain all operations with a known result and any subset of the others.
    ///
    /// - Parameter shouldStop: receives the final state of each order found, and returns true to stop the search.
    /// - Returns: whether `shouldStop` stopped the search.
    mutating func run(_ shouldStop: (Model.State) -> Bool) -> Bool {
        if pendingKnownCount == 0, shouldStop(state) { return true }
        var index: Int = entries[0].next
        while true {
            if entries[index].isReturn {
                guard let step = stack.popLast() else { return false }
                backtrack(step)
                index = entries[step.entry].next
                continue
            }
            stepCount += 1
            if stepCount > stepLimit {
                hasReachedStepLimit = true
                return false
            }
            if linearize(index) {
                if pendingKnownCount == 0, shouldStop(state) { return true }
                index = entries[0].next
            } else {
                index = entries[index].next
            }
        }
    }

    /// Places an operation next, if its result is consistent and this combination has not been tried.
    private mutating func linearize(_ index: Int) -> Bool {
        let number: Int = entries[index].operation
        let operation: Operation<Model.Action, Model.Result> = history[number]
        guard let next = Model.after(operation.action, on: state, returning: operation.result) else { return false }
        // An unknown operation that changes nothing here is equivalent to one that is not placed.
        if operation.isUnknown, next == state { return false }
        linearized[number / 64] |= 1 << UInt64(number % 64)
        guard tried.insert(Attempt(linearized: linearized, state: next)).inserted else {
            linearized[number / 64] &= ~(1 << UInt64(number % 64))
            return false
        }
        stack.append(Step(entry: index, formerState: state))
        state = next
        if !operation.isUnknown { pendingKnownCount -= 1 }
        unlink(index)
        if returns[number] != 0 { unlink(returns[number]) }
        return true
    }

    private mutating func backtrack(_ step: Step) {
        let number: Int = entries[step.entry].operation
        state = step.formerState
        linearized[number / 64] &= ~(1 << UInt64(number % 64))
        if !history[number].isUnknown { pendingKnownCount += 1 }
        // Relink in reverse order of unlinking, so that the stored neighbors are valid.
        if returns[number] != 0 { relink(returns[number]) }
        relink(step.entry)
    }

    private mutating func unlink(_ index: Int) {
        let entry: Entry = entries[index]
        entries[entry.previous].next = entry.next
        entries[entry.next].previous = entry.previous
    }

    private mutating func relink(_ index: Int) {
        let entry: Entry = entries[index]
        entries[entry.previous].next = index
        entries[entry.next].previous = index
    }
}
