/// Client operations on a row whose value may expire. Every version has a unique, client-supplied timestamp.
package enum ExpiringAction: Sendable, Equatable, CustomStringConvertible {
    /// - expires: the range of seconds, by the coordinator's clock, in which the value expires; nil without a TTL.
    case write(value: Int64, timestamp: Int64, expires: ClosedRange<Int64>?)
    case delete(timestamp: Int64)
    /// - now: the seconds that the coordinator's clock may have shown.
    /// - latest: the latest second that any node's clock had shown by then.
    case read(now: ClosedRange<Int64>, latest: Int64)

    package var timestamp: Int64? {
        switch self {
        case .write(_, let timestamp, _), .delete(let timestamp): timestamp
        case .read: nil
        }
    }

    package var description: String {
        switch self {
        case .write(let value, let timestamp, let expires):
            "write \(value) at timestamp \(timestamp)"
                + (expires.map { ", which expires at \($0.lowerBound) to \($0.upperBound)" } ?? "")
        case .delete(let timestamp): "delete at timestamp \(timestamp)"
        case .read(let now, let latest):
            "read at \(now.lowerBound) to \(now.upperBound), no clock being later than \(latest)"
        }
    }
}

/// All operations at QUORUM on one row.
package typealias ExpiringHistory = [Operation<ExpiringAction, RowResult>]

/// Checks QUORUM reads of values with a TTL. A value is not returned after it expires by the coordinator's clock. It is
/// not lost before it expires by some clock, because a replica whose clock is ahead may drop it early.
package struct ExpiryChecker: Sendable {
    package init() {}

    package func violation(_ history: ExpiringHistory, of subject: String) -> Violation? {
        let reads: ExpiringHistory = history.filter { $0.action.timestamp == nil && $0.result != nil }
        for read in reads.sorted(by: { $0.invoked < $1.invoked }) {
            guard case .read(let now, let latest) = read.action else { continue }
            let floor: Operation<ExpiringAction, RowResult>? = newest(
                history.filter { $0.result == .acknowledged && $0.returned.map { $0 < read.invoked } ?? false })
            let floorTimestamp: Int64 = floor?.action.timestamp ?? .min
            switch read.result {
            case .found(let value, let timestamp):
                guard let written = version(value, timestamp, before: read, in: history) else {
                    return violation(.nothingFromNowhere, "a read returned what nobody wrote", [read], subject)
                }
                if timestamp < floorTimestamp {
                    return violation(
                        .quorumWriteIsVisible,
                        "a QUORUM read does not see a change that was acknowledged before it began",
                        [written, floor, read], subject)
                }
                if case .write(_, _, let expires?) = written.action, expires.upperBound <= now.lowerBound {
                    return violation(
                        .lifetimesAreKept, "a read saw a value whose time to live had passed", [written, read], subject)
                }
            case .absent:
                guard let floor, !isExplained(read, from: floorTimestamp, latest: latest, in: history) else { continue }
                return violation(
                    .lifetimesAreKept, "a read does not see a value whose time to live had not passed", [floor, read],
                    subject)
            default: continue
            }
        }
        return nil
    }

    private func newest(_ history: ExpiringHistory) -> Operation<ExpiringAction, RowResult>? {
        history.max { ($0.action.timestamp ?? .min) < ($1.action.timestamp ?? .min) }
    }

    private func version(
        _ value: Int64, _ timestamp: Int64, before read: Operation<ExpiringAction, RowResult>,
        in history: ExpiringHistory
    ) -> Operation<ExpiringAction, RowResult>? {
        history.first { operation in
            guard case .write(value, timestamp, _) = operation.action else { return false }
            return read.returned.map { operation.invoked < $0 } ?? true
        }
    }

    /// Whether a version that the read may have seen explains a missing row: a deletion, or a possibly expired value.
    private func isExplained(
        _ read: Operation<ExpiringAction, RowResult>, from timestamp: Int64, latest: Int64, in history: ExpiringHistory
    ) -> Bool {
        history.contains { operation in
            guard let versionTimestamp = operation.action.timestamp, versionTimestamp >= timestamp,
                read.returned.map({ operation.invoked < $0 }) ?? true
            else { return false }
            switch operation.action {
            case .delete: return true
            case .write(_, _, let expires): return expires.map { $0.lowerBound <= latest } ?? false
            case .read: return false
            }
        }
    }

    private func violation(
        _ rule: Rule, _ reason: String, _ evidence: [Operation<ExpiringAction, RowResult>?], _ subject: String
    ) -> Violation {
        var numbers: Set<Int> = []
        let history: ExpiringHistory = evidence.compactMap { $0 }.filter { numbers.insert($0.number).inserted }
        return Violation(
            rule, subject: subject, reason: reason,
            history: history.sorted { $0.invoked < $1.invoked }.map(\.description))
    }
}
