/// Checks the QUORUM reads of a row against its QUORUM writes. A read must return a version at least as new as every
/// write acknowledged before it started, and as every version that an earlier read returned.
///
/// The checker tracks the newest version that must be visible, the *floor*. A read that finds no row requires a
/// deletion at or above its floor. Which deletion it saw is unknown, so the floor rises to the oldest one that explains
/// it. A correct history is therefore never reported.
package struct QuorumVisibilityChecker: Sendable {
    /// The newest version that is known to be on a quorum, with the evidence.
    private struct Floor {
        let timestamp: Int64
        /// The acknowledged write, or the read that returned the version.
        let witness: Operation<RowAction, RowResult>
    }

    package init() {}

    /// Returns the first violation in the history of one row, or nil if there is none.
    package func violation(_ history: RowHistory, of subject: String) -> Violation? {
        var floor: Floor?
        var floors: [Int: Floor] = [:]
        for (operation, isReturn) in QuorumVisibilityChecker.moments(of: history) {
            guard isReturn else {
                if operation.action == .read { floors[operation.number] = floor }
                continue
            }
            guard let result = operation.result else { continue }
            let floorAtStart: Floor? = floors[operation.number]
            let seenTimestamp: Int64?
            switch result {
            case .acknowledged:
                seenTimestamp = operation.action.timestamp
            case .found(let value, let timestamp):
                if !isWritten(value, timestamp, in: history, before: operation) {
                    return unwrittenValueViolation(operation, subject)
                }
                if let floorAtStart, timestamp < floorAtStart.timestamp {
                    return staleReadViolation(operation, floorAtStart, history, subject)
                }
                seenTimestamp = timestamp
            case .absent:
                if let floorAtStart {
                    guard let deletion = oldestDeletion(from: floorAtStart.timestamp, in: history, before: operation)
                    else {
                        return staleReadViolation(operation, floorAtStart, history, subject)
                    }
                    seenTimestamp = deletion
                } else {
                    seenTimestamp = nil
                }
            }
            if let seenTimestamp, seenTimestamp > floor?.timestamp ?? .min {
                floor = Floor(timestamp: seenTimestamp, witness: operation)
            }
        }
        return nil
    }

    /// Returns the calls and returns in time order.
    private static func moments(
        of history: RowHistory
    ) -> [(operation: Operation<RowAction, RowResult>, isReturn: Bool)] {
        var moments: [(moment: Moment, index: Int, isReturn: Bool)] = []
        for (index, operation) in history.enumerated() {
            moments.append((operation.invoked, index, false))
            if let returned = operation.returned { moments.append((returned, index, true)) }
        }
        moments.sort { $0.moment < $1.moment }
        return moments.map { (history[$0.index], $0.isReturn) }
    }

    private func isWritten(
        _ value: Int64, _ timestamp: Int64, in history: RowHistory, before read: Operation<RowAction, RowResult>
    ) -> Bool {
        history.contains { operation in
            operation.action == .write(value: value, timestamp: timestamp)
                && read.returned.map { operation.invoked < $0 } ?? true
        }
    }

    private func oldestDeletion(
        from timestamp: Int64, in history: RowHistory, before read: Operation<RowAction, RowResult>
    ) -> Int64? {
        var oldest: Int64?
        for operation in history where operation.action.isDelete {
            guard let deletionTimestamp = operation.action.timestamp, deletionTimestamp >= timestamp,
                read.returned.map({ operation.invoked < $0 }) ?? true
            else { continue }
            oldest = min(oldest ?? deletionTimestamp, deletionTimestamp)
        }
        return oldest
    }

    private func unwrittenValueViolation(_ read: Operation<RowAction, RowResult>, _ subject: String) -> Violation {
        Violation(
            .nothingFromNowhere, subject: subject,
            reason: "a read returned what nobody wrote, or what was refused", history: [read.description])
    }

    /// Reports a read below its floor, with only the operations that demonstrate it.
    private func staleReadViolation(
        _ read: Operation<RowAction, RowResult>, _ floor: Floor, _ history: RowHistory, _ subject: String
    ) -> Violation {
        let newer = history.first { $0.action.timestamp == floor.timestamp }
        var evidence: RowHistory = [read, floor.witness]
        if let newer { evidence.append(newer) }
        if case .found(let value, let timestamp) = read.result {
            evidence += history.filter { $0.action == .write(value: value, timestamp: timestamp) }
        }
        var numbers: Set<Int> = []
        evidence = evidence.filter { numbers.insert($0.number).inserted }.sorted { $0.invoked < $1.invoked }
        let rule: Rule
        let reason: String
        if newer?.action.isDelete == true, read.result != .absent {
            rule = .nothingDeletedReturns
            reason = "a QUORUM read found what was deleted before it began"
        } else if floor.witness.action == .read {
            rule = .quorumReadsAreMonotonic
            reason = "a QUORUM read saw less than one that had ended before it began"
        } else {
            rule = .quorumWriteIsVisible
            reason = "a QUORUM read does not see a write that was acknowledged before it began"
        }
        return Violation(rule, subject: subject, reason: reason, history: evidence.map(\.description))
    }
}
