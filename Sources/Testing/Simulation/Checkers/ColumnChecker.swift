/// Client operations on a column that is concurrently dropped and added again. Each value is written only once.
package enum ColumnAction: Sendable, Equatable, CustomStringConvertible {
    case write(value: Int64, timestamp: Int64)
    case read

    package var description: String {
        switch self {
        case .write(let value, let timestamp): "write \(value) at timestamp \(timestamp)"
        case .read: "read"
        }
    }
}

/// The response that a client received.
package enum ColumnResult: Sendable, Equatable, CustomStringConvertible {
    case acknowledged
    /// Nil for null.
    case value(Int64?)

    package var description: String {
        switch self {
        case .acknowledged: "acknowledged"
        case .value(let value): value.map { "\($0)" } ?? "null"
        }
    }
}

/// A drop of a column. `returned` is nil if the outcome is unknown.
package struct ColumnDrop: Sendable {
    package let invoked: Moment
    package var returned: Moment?

    package init(invoked: Moment, returned: Moment? = nil) {
        self.invoked = invoked
        self.returned = returned
    }
}

/// Checks QUORUM reads of a column against its writes. An acknowledged write is visible unless the column was dropped
/// since, and nothing written before a drop is visible after it.
package struct ColumnChecker: Sendable {
    package typealias History = [Operation<ColumnAction, ColumnResult>]

    /// How long a node may take to learn of a drop. Until then, it still writes and reads the dropped column.
    private let propagationNanoseconds: UInt64

    package init(propagationMilliseconds: Int) {
        self.propagationNanoseconds = UInt64(propagationMilliseconds) * 1_000_000
    }

    package func violation(_ history: History, drops: [ColumnDrop], of subject: String) -> Violation? {
        for read in history.sorted(by: { $0.invoked < $1.invoked }) {
            guard case .value(let value) = read.result, let returned = read.returned else { continue }
            var floor: (timestamp: Int64, write: Operation<ColumnAction, ColumnResult>)?
            var seen: (timestamp: Int64, write: Operation<ColumnAction, ColumnResult>)?
            for write in history {
                guard case .write(let writtenValue, let timestamp) = write.action, write.invoked < returned else {
                    continue
                }
                if writtenValue == value { seen = (timestamp, write) }
                guard write.result == .acknowledged, let end = write.returned, end < read.invoked,
                    !drops.contains(where: { mayHaveRemoved($0, write, before: returned) })
                else { continue }
                if timestamp > floor?.timestamp ?? .min { floor = (timestamp, write) }
            }
            if let value, seen == nil {
                return Violation(
                    .columnsKeepTheirValues, subject: subject, reason: "a read returned \(value), which nobody wrote",
                    history: [read.description])
            }
            if let floor, floor.timestamp > seen?.timestamp ?? .min {
                return Violation(
                    .columnsKeepTheirValues, subject: subject,
                    reason: "a read does not see what was acknowledged before it began",
                    history: [floor.write, seen?.write, read].compactMap { $0?.description })
            }
            if let seen, let drop = drops.first(where: { isDropped($0, between: seen.write, and: read) }) {
                return Violation(
                    .columnsKeepTheirValues, subject: subject,
                    reason: "a read shows what was written before the column was dropped, from "
                        + "\(drop.invoked.nanoseconds / 1_000) to \((drop.returned?.nanoseconds ?? 0) / 1_000) µs",
                    history: [seen.write.description, read.description])
            }
        }
        return nil
    }

    /// Whether a drop may have removed a write.
    private func mayHaveRemoved(
        _ drop: ColumnDrop, _ write: Operation<ColumnAction, ColumnResult>, before end: Moment
    ) -> Bool {
        guard drop.invoked < end else { return false }
        guard let returned = drop.returned else { return true }
        return write.invoked.nanoseconds < returned.nanoseconds &+ propagationNanoseconds
    }

    /// Whether a column was certainly dropped after a write, and every node knew that before a read.
    private func isDropped(
        _ drop: ColumnDrop, between write: Operation<ColumnAction, ColumnResult>,
        and read: Operation<ColumnAction, ColumnResult>
    ) -> Bool {
        guard let written = write.returned, write.result != nil, written < drop.invoked, let returned = drop.returned
        else { return false }
        return returned.nanoseconds &+ propagationNanoseconds < read.invoked.nanoseconds
    }
}
