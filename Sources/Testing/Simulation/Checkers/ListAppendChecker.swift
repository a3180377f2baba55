/// Checks that transactions which read lists and append unique values to them are strictly serializable.
///
/// The method is Elle's (Kingsbury and Alvaro, VLDB 2020): the longest read of a list gives the order of its appends, from
/// which the dependencies between transactions follow. Together with real-time order they must have no cycle.
///
/// A pure value.
package struct ListAppendChecker: Sendable {
    package struct Transaction: Sendable {
        package enum Outcome: Sendable, Equatable {
            case committed(at: Moment)
            case notApplied
            case unknown
        }

        /// The transaction's number, which is also the value that it appends.
        package let number: Int
        package let started: Moment
        package let appends: [Int]
        /// The lists that the transaction read, by key, as they were before its own appends.
        package var reads: [Int: [Int]] = [:]
        package var outcome: Outcome = .unknown

        package init(_ number: Int, started: Moment, appends: [Int]) {
            (self.number, self.started, self.appends) = (number, started, appends)
        }

        var line: String {
            let seen: [String] = reads.keys.sorted().map { "\($0): …\(reads[$0, default: []].suffix(4).map { $0 })" }
            return "#\(number) from \(started.nanoseconds / 1_000) µs appends to \(appends), reads \(seen), \(outcome)"
        }
    }

    private let transactions: [Transaction]
    /// Indexes into `transactions`, by number.
    private let indexes: [Int: Int]
    /// The longest read of each key.
    private var orders: [Int: [Int]] = [:]

    package init(_ transactions: [Transaction]) {
        self.transactions = transactions
        indexes = Dictionary(transactions.enumerated().map { ($1.number, $0) }) { first, _ in first }
        for transaction in transactions {
            for (key, list) in transaction.reads where list.count >= orders[key, default: []].count {
                orders[key] = list
            }
        }
    }

    /// - Parameter isComplete: whether every list was read after all other transactions had ended.
    package func violation(isComplete: Bool) -> Violation? {
        for key in orders.keys.sorted() {
            if let found = checkValues(of: key) { return found }
        }
        return (isComplete ? checkAtomicity() : nil) ?? checkCycles()
    }

    private func checkValues(of key: Int) -> Violation? {
        let order: [Int] = orders[key, default: []]
        var seen: Set<Int> = []
        for value in order {
            guard let index = indexes[value], transactions[index].appends.contains(key) else {
                return Violation(
                    .nothingFromNowhere, subject: "list \(key)", reason: "it has \(value)", history: ["\(order)"])
            }
            if !seen.insert(value).inserted {
                return report(.transactionsApplyOnce, key, "it has a value twice", [index])
            }
            if transactions[index].outcome == .notApplied {
                return report(
                    .transactionsAreAtomic, key, "it has the value of a transaction that was not applied", [index])
            }
        }
        guard let reader = transactions.firstIndex(where: { !order.starts(with: $0.reads[key] ?? []) }) else {
            return nil
        }
        let longest: [Int] = transactions.indices.filter { transactions[$0].reads[key] == order }
        return report(
            .transactionsAreSerializable, key, "two reads disagree about its order", [reader] + longest.prefix(1))
    }

    private func checkAtomicity() -> Violation? {
        let applied: [Int: Set<Int>] = orders.mapValues(Set.init)
        for (index, transaction) in transactions.enumerated() {
            let missing: [Int] = transaction.appends.filter { applied[$0]?.contains(transaction.number) != true }
            guard let key = missing.first else { continue }
            if case .committed = transaction.outcome {
                return report(.transactionsAreAtomic, key, "it lacks the value of a committed transaction", [index])
            }
            if missing.count < transaction.appends.count {
                return report(.transactionsAreAtomic, key, "it lacks a value that other lists have", [index])
            }
        }
        return nil
    }

    /// Returns, for each transaction, those that must come after it. Additional vertices represent commit times.
    private func dependencies() -> [[Int]] {
        var edges: [[Int]] = Array(repeating: [], count: transactions.count)
        func add(_ earlier: Int?, _ later: Int?) {
            if let earlier, let later, earlier != later { edges[earlier].append(later) }
        }
        for key in orders.keys.sorted() {
            let writers: [Int?] = orders[key, default: []].map { indexes[$0] }
            for (earlier, later) in zip(writers, writers.dropFirst()) { add(earlier, later) }
            for (reader, transaction) in transactions.enumerated() {
                guard let count = transaction.reads[key]?.count else { continue }
                if count > 0 { add(writers[count - 1], reader) }
                if count < writers.count { add(reader, writers[count]) }
            }
        }
        var events: [(at: Moment, index: Int, isEnd: Bool)] = []
        for (index, transaction) in transactions.enumerated() {
            events.append((transaction.started, index, false))
            if case .committed(let end) = transaction.outcome { events.append((end, index, true)) }
        }
        var lastEnd: Int?
        for event in events.sorted(by: { $0.at < $1.at }) {
            guard event.isEnd else {
                add(lastEnd, event.index)
                continue
            }
            edges.append([])
            add(event.index, edges.count - 1)
            add(lastEnd, edges.count - 1)
            lastEnd = edges.count - 1
        }
        return edges
    }

    private func checkCycles() -> Violation? {
        let edges: [[Int]] = dependencies()
        var (isDone, isOnPath): ([Bool], [Bool]) = (edges.map { _ in false }, edges.map { _ in false })
        for root in edges.indices where !isDone[root] {
            var path: [(vertex: Int, edgeCount: Int)] = [(root, 0)]
            while let (vertex, edgeCount) = path.popLast() {
                isOnPath[vertex] = edgeCount < edges[vertex].count
                guard isOnPath[vertex] else {
                    isDone[vertex] = true
                    continue
                }
                path.append((vertex, edgeCount + 1))
                let next: Int = edges[vertex][edgeCount]
                if isOnPath[next] {
                    let cycle: [Int] = path.map(\.vertex).drop { $0 != next }.filter { $0 < transactions.count }
                    return Violation(
                        .transactionsAreSerializable, subject: "lists", reason: "each of these must precede the next",
                        history: cycle.map { transactions[$0].line })
                }
                if !isDone[next] { path.append((next, 0)) }
            }
        }
        return nil
    }

    private func report(_ rule: Rule, _ key: Int, _ reason: String, _ involved: [Int]) -> Violation {
        Violation(
            rule, subject: "list \(key)", reason: reason,
            history: involved.map { transactions[$0].line } + ["longest read: \(orders[key, default: []])"])
    }
}
