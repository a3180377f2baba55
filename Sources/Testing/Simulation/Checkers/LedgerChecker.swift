/// Checks scans of a table whose rows are inserted once and deleted at most once, and which an operator may wipe.
///
/// It makes a claim only where the replicas of a change and of a scan must intersect:
///
///     change at ALL     is seen at ONE, QUORUM and ALL
///     change at QUORUM  is seen at QUORUM and ALL
///     change at ONE     is seen at ALL
///     change at ANY     is seen at ALL, once all hints are delivered
///
/// A change without an acknowledgement may take effect at any time or never. A change that overlaps a wipe may or may not
/// survive it. A scan that overlaps a wipe is not checked.
package struct LedgerChecker: Sendable {
    /// How many replicas a change or a scan involves.
    package enum Level: Int, Sendable {
        case any = -1
        case one, quorum, all

        func intersects(_ other: Level) -> Bool { rawValue + other.rawValue >= Level.all.rawValue }

        var name: String { ["ANY", "ONE", "QUORUM", "ALL"][rawValue + 1] }
    }

    private struct Change {
        let level: Level
        let invoked: Moment
        var acknowledged: Moment?
        /// When a change at ANY was known to have reached a replica.
        var delivered: Moment?
        /// Whether its only replica or hint may have been destroyed.
        var mayBeLost: Bool = false

        func isVisible(to scan: Level, at moment: Moment) -> Bool {
            if mayBeLost { return false }
            if let delivered { return Level.one.intersects(scan) && delivered < moment }
            return level.intersects(scan) && acknowledged.map { $0 < moment } ?? false
        }
    }

    /// A TRUNCATE, or a DROP with the CREATE or ADD that follows it.
    private struct Wipe {
        let statement: String
        let invoked: Moment
        /// Changes that start after this moment survive.
        var ended: Moment?
        /// Every node knows of the wipe from this moment on.
        var confirmed: Moment?
    }

    private var inserts: [Int: Change] = [:]
    private var deletions: [Int: Change] = [:]
    private var wipes: [Wipe] = []

    package init() {}

    package mutating func beginInsert(_ row: Int, _ level: Level, at moment: Moment) {
        inserts[row] = Change(level: level, invoked: moment)
    }

    package mutating func acknowledgeInsert(_ row: Int, at moment: Moment) { inserts[row]?.acknowledged = moment }

    package mutating func beginDeletion(_ row: Int, _ level: Level, at moment: Moment) {
        deletions[row] = Change(level: level, invoked: moment)
    }

    package mutating func acknowledgeDeletion(_ row: Int, at moment: Moment) { deletions[row]?.acknowledged = moment }

    package mutating func beginWipe(_ statement: String, at moment: Moment) {
        wipes.append(Wipe(statement: statement, invoked: moment))
    }

    package mutating func endWipe(at moment: Moment) { wipes[wipes.count - 1].ended = moment }

    package mutating func confirmWipe(at moment: Moment) { wipes[wipes.count - 1].confirmed = moment }

    /// Records that no node has pending hints.
    package mutating func noteHintsDelivered(at moment: Moment) {
        for (row, insert) in inserts where insert.level == .any && insert.acknowledged != nil {
            inserts[row]?.delivered = insert.delivered ?? moment
        }
    }

    /// Stops requiring the rows that were written at ONE or ANY, because their only replica may be destroyed from now on.
    package mutating func allowLossOfUnreplicatedRows() {
        for (row, insert) in inserts where !insert.level.intersects(.quorum) { inserts[row]?.mayBeLost = true }
    }

    /// Checks a scan that started at `start` and has just returned `rows`.
    package func violations(
        _ rows: Set<Int>, scannedAt level: Level, from start: Moment, subject: String
    ) -> [Violation] {
        guard wipes.allSatisfy({ wipe in wipe.confirmed.map { $0 < start } ?? false }) else { return [] }
        let phantomRows: [Int] = rows.filter { inserts[$0] == nil }
        let resurrectedRows: [Int] = rows.filter { mustBeAbsent($0, level, start) }
        let missing: [Int] = inserts.keys.filter { !rows.contains($0) && mustBePresent($0, level, start) }
        let findings: [(rule: Rule, message: String, rows: [Int])] = [
            (.nothingFromNowhere, "has rows that nobody wrote", phantomRows),
            (.nothingDeletedReturns, "has deleted rows", resurrectedRows),
            (.acknowledgedWriteIsReadable, "lacks acknowledged rows", missing),
        ]
        return findings.compactMap { finding in
            guard let first = finding.rows.min() else { return nil }
            return Violation(
                finding.rule, subject: subject,
                reason: "a scan at \(level.name) \(finding.message): \(finding.rows.count) of \(inserts.count)",
                history: history(of: first) + ["\(LedgerChecker.time(start)): the scan begins"])
        }
    }

    private func mustBePresent(_ row: Int, _ level: Level, _ start: Moment) -> Bool {
        guard let insert = inserts[row], deletions[row] == nil else { return false }
        return insert.isVisible(to: level, at: start) && !mayBeWiped(insert)
    }

    private func mustBeAbsent(_ row: Int, _ level: Level, _ start: Moment) -> Bool {
        if let acknowledged = inserts[row]?.acknowledged, wipes.contains(where: { acknowledged < $0.invoked }) {
            return true
        }
        // A wipe may remove the tombstone from one replica before another replica receives the insert.
        guard let deletion = deletions[row] else { return false }
        return deletion.isVisible(to: level, at: start) && !mayBeWiped(deletion)
    }

    private func mayBeWiped(_ change: Change) -> Bool {
        wipes.contains { wipe in wipe.ended.map { change.invoked < $0 } ?? true }
    }

    private func history(of row: Int) -> [String] {
        var events: [(start: Moment, end: Moment?, message: String)] = wipes.map {
            ($0.invoked, $0.ended, $0.statement)
        }
        for (verb, change) in [("insert", inserts[row]), ("delete", deletions[row])] {
            guard let change else { continue }
            events.append((change.invoked, change.acknowledged, "\(verb) row \(row) at \(change.level.name)"))
        }
        return events.sorted { $0.start < $1.start }.map { event in
            "\(LedgerChecker.time(event.start)) to \(event.end.map(LedgerChecker.time) ?? "…"): \(event.message)"
        }
    }

    private static func time(_ moment: Moment) -> String { "\(moment.nanoseconds / 1_000_000) ms" }
}
