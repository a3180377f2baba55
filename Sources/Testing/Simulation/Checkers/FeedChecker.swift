/// Checks what readers receive from change feeds against what clients wrote (docs/changes.md, "Guarantees").
///
/// A pure value. It checks each row as it arrives, and keeps the first violation of each rule.
package struct FeedChecker: Sendable {
    private struct Entry: Sendable {
        let write: FeedWrite
        let invoked: Moment
        var acknowledged: Moment?
        var id: String?
        /// A duplicate delivery without any fault. It is allowed if the write itself fails.
        var repetition: Violation?

        var line: String {
            let end: String = acknowledged.map { "acknowledged at \($0.nanoseconds / 1_000) µs" } ?? "unacknowledged"
            return "\(write.summary), sent at \(invoked.nanoseconds / 1_000) µs, \(end)"
        }
    }

    /// Whether no node or link has failed so far.
    package var isFaultFree: Bool = true
    /// When a range last changed owners without a quorum of its replicas, which expires all positions.
    var lastQuorumLoss: Moment?
    /// Whether unstreamed ranges may have been recovered since, which expires positions again.
    var mayHaveRecovered: Bool = false
    private let hasCorrectClocks: Bool
    /// Writes with lower numbers were truncated or dropped.
    private let firstNumber: Int
    private var entries: [Entry] = []
    /// Indexes into `entries`, by write number.
    private var indexes: [Int: Int] = [:]
    private var ids: Set<String> = []
    private var reportedViolations: [Violation] = []

    /// Errors that tell a reader to abandon its position.
    private static let rejections: [String] = [
        "The position ", "Invalid position", "The token range", "no change feed",
    ]

    package init(firstNumber: Int = 1, hasCorrectClocks: Bool = true) {
        (self.firstNumber, self.hasCorrectClocks) = (firstNumber, hasCorrectClocks)
    }

    package var violations: [Violation] {
        reportedViolations + entries.compactMap { $0.acknowledged == nil ? nil : $0.repetition }.prefix(1)
    }

    package mutating func writeStarted(_ write: FeedWrite, at moment: Moment) {
        indexes[write.number] = entries.count
        entries.append(Entry(write: write, invoked: moment))
    }

    package mutating func writeSucceeded(_ write: FeedWrite, at moment: Moment) {
        if let index = indexes[write.number] { entries[index].acknowledged = moment }
    }

    /// A conditional write may fail from contention. Any other write may fail only after a fault.
    package mutating func writeFailed(_ write: FeedWrite, because reason: String) {
        guard isFaultFree, hasCorrectClocks, !write.isConditional else { return }
        report(.readersDoNotBlockWrites, write.table.name, reason, [write.summary])
    }

    /// Advances a reader past a row.
    ///
    /// - Parameter request: from the request for the first page until the arrival of this row.
    package mutating func received(
        _ row: ObservedChange, by cursor: inout FeedCursor, during request: ClosedRange<Moment>
    ) {
        cursor.position = row.position
        cursor.started = cursor.started ?? request.upperBound
        switch row.operation {
        case "schema": return
        case "truncate":
            cursor.obsolete = nil
            guard !cursor.changes.isEmpty || !cursor.snapshot.isEmpty else { return }
            return report(.feedShowsWrites, cursor.name, "a truncation follows later writes", [row.description])
        case "progress": if row.isCaughtUp { checkCompleteness(cursor, row, requestStart: request.lowerBound) }
        default: for number in FeedWrite.numbers(in: row, of: cursor.table) { recordDelivery(number, row, &cursor) }
        }
        guard let time = row.timeMilliseconds else { return }
        // A progress row within a change reports the microsecond before it.
        if time < cursor.timeMilliseconds - (row.operation == "progress" ? 1 : 0) {
            report(.feedResumes, cursor.name, "it had reached \(cursor.timeMilliseconds) ms", [row.description])
        }
        cursor.timeMilliseconds = time
    }

    /// Returns whether the reader must abandon its position.
    package mutating func readFailed(_ cursor: FeedCursor, because reason: String, wallMilliseconds: Int64) -> Bool {
        guard FeedChecker.rejections.contains(where: { reason.contains($0) }) else {
            if isFaultFree, hasCorrectClocks {
                report(.feedResumes, cursor.name, "a read fails without a fault", [reason])
            }
            return false
        }
        let age: Int64 = wallMilliseconds - cursor.timeMilliseconds
        if !reason.contains("The position has expired") {
            report(.feedResumes, cursor.name, "its position is rejected", [reason])
        } else if let started = cursor.started, let lastQuorumLoss, started < lastQuorumLoss || mayHaveRecovered {
            return true
        } else if cursor.table != .brief || (hasCorrectClocks && age < FeedTable.briefRetentionSeconds * 1_000) {
            report(.changesAreRetained, cursor.name, "its position is \(age) ms old", [reason])
        }
        return true
    }

    private mutating func recordDelivery(_ number: Int, _ row: ObservedChange, _ cursor: inout FeedCursor) {
        guard number >= firstNumber else {
            cursor.obsolete = row
            return
        }
        guard let index = indexes[number], entries[index].write.canApply, entries[index].write.table == cursor.table
        else { return report(.feedShowsWrites, cursor.name, "nobody wrote this", [row.description]) }
        let entry: Entry = entries[index]
        var lines: [String] { [entry.line, row.description] }
        if !entry.write.matches(row) { report(.feedShowsWrites, cursor.name, "it differs from its write", lines) }
        if !cursor.tokens.contains(entry.write.token) {
            report(.feedResumes, cursor.name, "it is outside the token range", lines)
        }
        if cursor.table == .counters { mergeShards(row, of: entry, &cursor) }
        if row.isFromSnapshot {
            if cursor.snapshot.insert(number).inserted { return }
            return report(.feedResumes, cursor.name, "the snapshot repeats a row", lines)
        }
        if cursor.table == .counters { checkTotal(row, of: entry) }
        if let id = entry.id {
            if id != row.id { report(.changesKeepTheirIDs, cursor.name, "it had the ID \(id)", lines) }
        } else if !ids.insert(row.id).inserted {
            report(.changesKeepTheirIDs, cursor.name, "another change has this ID", lines)
        }
        entries[index].id = row.id
        if !cursor.changes.insert(number).inserted, isFaultFree {
            entries[index].repetition = Violation(
                .changesArriveOnce, subject: cursor.name, reason: "it came twice", history: lines)
        }
    }

    /// A counter's new value includes this update and those acknowledged before it, and maybe concurrent ones.
    private mutating func checkTotal(_ row: ObservedChange, of entry: Entry) {
        let updates: [Entry] = entries.filter { $0.write.clustering == entry.write.clustering }
        let total: Int64 = row.details["cells"].elements.first { $0["column"].text == "total" }?["value"].integer ?? 0
        var (required, allowed): (Int64, Int64) = (1 << entry.write.slot, 0)
        for update in updates {
            allowed |= 1 << update.write.slot
            if let end = update.acknowledged, end < entry.invoked { required |= 1 << update.write.slot }
        }
        guard total & required != required || total & ~allowed != 0 else { return }
        report(.feedShowsWrites, entry.write.table.name, "the total is wrong", updates.map(\.line) + [row.description])
    }

    /// A reader's merged counter shards must include every acknowledged update that it received, from any leader.
    private mutating func mergeShards(_ row: ObservedChange, of entry: Entry, _ cursor: inout FeedCursor) {
        var merged: [String: (clock: String, count: Int64)] = cursor.counterShards[entry.write.clustering] ?? [:]
        let cell: FeedJSON? = row.details["cells"].elements.first { $0["column"].text == "total" }
        for shard in cell?["shards"].elements ?? [] {
            guard let id = shard["id"].text, let clock = shard["clock"].text, let count = shard["count"].integer
            else { continue }
            if let known = merged[id], (known.clock, known.count) > (clock, count) { continue }
            merged[id] = (clock, count)
        }
        cursor.counterShards[entry.write.clustering] = merged
        let total: Int64 = merged.values.reduce(0) { $0 &+ $1.count }
        for update in entries where update.write.clustering == entry.write.clustering && update.acknowledged != nil {
            let number: Int = update.write.number
            guard number == entry.write.number || cursor.changes.contains(number) || cursor.snapshot.contains(number),
                total & 1 << update.write.slot == 0
            else { continue }
            report(.feedShowsWrites, cursor.name, "its counter shards lack an update", [update.line, row.description])
        }
    }

    private mutating func checkCompleteness(_ cursor: FeedCursor, _ progress: ObservedChange, requestStart: Moment) {
        if let row = cursor.obsolete {
            report(.feedShowsWrites, cursor.name, "no truncation follows a change that was wiped", [row.description])
        }
        let missing: [Entry] = entries.filter { (entry: Entry) -> Bool in
            guard let end = entry.acknowledged, end < requestStart else { return false }
            return cursor.lacks(entry.write, invoked: entry.invoked)
        }
        if missing.isEmpty { return }
        report(
            .feedIsComplete, cursor.name, "it has caught up, but lacks \(missing.count) of the writes",
            missing.prefix(5).map(\.line) + ["asked at \(requestStart.nanoseconds / 1_000) µs: \(progress)"])
    }

    private mutating func report(_ rule: Rule, _ subject: String, _ reason: String, _ history: [String]) {
        if reportedViolations.contains(where: { $0.rule == rule }) { return }
        reportedViolations.append(Violation(rule, subject: subject, reason: reason, history: history))
    }
}
