import AdminProtocol

/// Decides what is wrong with a cluster. A pure function of the nodes' reports: it has no I/O and no clock.
///
///     NodeExaminer on each node ─▶ [Examination] ─▶ DoctorRules ─▶ DoctorReport ─▶ nodetool, dashboard
struct DoctorRules {
    /// A finding before those of all nodes about the same culprit are merged.
    struct Symptom {
        let check: DoctorCheck
        let culprit: String
        let evidence: String
        let isCritical: Bool
        /// Orders the symptoms of one check: the greatest is the worst.
        var weight: Int = 0
        var node: String?

        init(_ check: DoctorCheck, _ culprit: String, _ evidence: String, isCritical: Bool = false) {
            (self.check, self.culprit, self.evidence, self.isCritical) = (check, culprit, evidence, isCritical)
        }

        fileprivate var rank: (Int, Int, Int, String, String) {
            (isCritical ? 0 : 1, DoctorCheck.allCases.firstIndex(of: check) ?? 0, ~weight, culprit, node ?? "")
        }
    }

    private static let minimumFreeByteCount: Int = 1_000_000_000
    /// A trend predicts at most two days, and at most this multiple of the time for which it was observed.
    private static let forecastLimit: (seconds: Int, factor: Int) = (2 * 86_400, 20)
    /// A hot partition has at least this many requests, at this rate, and this share of its shard's requests.
    private static let hot: (count: Int, perSecond: Int, percent: Int) = (3_000, 100, 25)
    private static let unscheduledBackupSeconds: Int = 7 * 86_400
    /// The time that the restorable time may take to be noticed.
    private static let restorableDelaySeconds: Int = 120
    /// The most SSTables for one read while compaction has work to do, and while it cannot run.
    private static let readDepthLimit: (running: Int, stopped: Int) = (24, 8)
    private static let viewLagSeconds: Int = 60
    private static let consumerLagSeconds: Int = 300

    let nodes: [Examination]
    let keyspaces: [KeyspaceLayout]
    /// The tables, as `keyspace.table`, whose partition keys the caller may see.
    let readableTables: Set<String>

    var report: DoctorReport {
        let symptoms: [Symptom] = (nodes.flatMap(symptoms(of:)) + clusterSymptoms).sorted { $0.rank < $1.rank }
        var groups: [[String]: [Symptom]] = Dictionary(grouping: symptoms) { [$0.check.rawValue, $0.culprit] }
        let findings: [DoctorReport.Finding] = symptoms.compactMap { worst in
            groups.removeValue(forKey: [worst.check.rawValue, worst.culprit]).map { group in
                DoctorReport.Finding(
                    check: worst.check.rawValue, isCritical: worst.isCritical, title: worst.check.title,
                    culprit: worst.culprit, evidence: worst.evidence, fix: worst.check.fix,
                    nodes: Set(group.compactMap(\.node)).sorted())
            }
        }
        return DoctorReport(
            nodeCount: nodes.count, examinedCount: nodes.count { $0.measurements != nil }, findings: findings)
    }

    private func symptoms(of node: Examination) -> [Symptom] {
        switch node.outcome {
        case .down:
            [Symptom(.nodeDown, node.address, "It is down or unreachable, and was not examined.", isCritical: true)]
        case .unsupported: [Symptom(.notExamined, node.address, "It is starting, or runs a release before 1.21.")]
        case .failed(let reason):
            [Symptom(.notExamined, node.address, "It sent no report: \(reason)", isCritical: true)]
        case .measured(let all):
            all.compactMap { fact in
                var symptom: Symptom? = self.symptom(of: fact, on: node.address)
                let weight: Int = symptom?.check == .diskSpace ? ~fact.value : fact.value
                symptom?.weight = weight
                symptom?.node = node.address
                return symptom
            }
        }
    }

    func symptom(of fact: Measurement, on address: String) -> Symptom? {
        nodeSymptom(fact, address) ?? tableSymptom(fact) ?? delaySymptom(fact)
    }

    private func nodeSymptom(_ fact: Measurement, _ address: String) -> Symptom? {
        let culprit: String = "\(fact.subject) on \(address)"
        switch fact.kind {
        case .failure: return Symptom(.notExamined, culprit, fact.detail)
        case .impairment: return Symptom(.nodeImpaired, address, "It reports: \(fact.detail).", isCritical: true)
        case .readDepth
        where fact.value > (fact.detail.isEmpty ? Self.readDepthLimit.running : Self.readDepthLimit.stopped):
            return Symptom(
                .compactionBehind, culprit,
                "A read may consult \(fact.value) SSTables" + (fact.detail.isEmpty ? "." : ": \(fact.detail)."))
        case .exposure: return Symptom(.openPort, fact.subject, fact.detail)
        case .freeSpace where fact.value < max(Self.minimumFreeByteCount, fact.reference / 9):
            return Symptom(
                .diskSpace, culprit,
                "\(NumberText.byteCount(fact.value)) is free, and tables take \(NumberText.byteCount(fact.reference)).",
                isCritical: fact.value < Self.minimumFreeByteCount)
        case .spaceTrend where fact.reference > 0:
            let remaining: Double = Double(fact.value) / Double(fact.reference) * Double(fact.seconds)
            guard remaining < Double(min(Self.forecastLimit.seconds, Self.forecastLimit.factor * fact.seconds)) else {
                return nil
            }
            return Symptom(
                .diskSpace, culprit,
                "\(NumberText.byteCount(fact.value)) is free. At the rate of the last \(Self.span(fact.seconds)), "
                    + "the disk is full in \(Self.span(Int(remaining))).", isCritical: remaining < 3_600)
        default: return nil
        }
    }

    private func tableSymptom(_ fact: Measurement) -> Symptom? {
        let key: String? = (readableTables.contains(fact.subject) ? fact.key : nil) ?? fact.token.map { "token \($0)" }
        let culprit: String = key.map { "\(fact.subject), partition \($0)" } ?? fact.subject
        switch fact.kind {
        case .partitionSize where fact.value > fact.reference:
            return Symptom(
                .largePartition, culprit,
                "It has \(NumberText.byteCount(fact.value)) in SSTables, above \(NumberText.byteCount(fact.reference))."
                    + (key == nil ? " An earlier release wrote it: 'nodetool compact' records its key." : ""))
        case .partitionRequests:
            let (rate, percent): (Int, Int) = (
                fact.value / max(1, fact.seconds), 100 * fact.value / max(1, fact.reference)
            )
            guard fact.value >= Self.hot.count, rate >= Self.hot.perSecond, percent >= Self.hot.percent else {
                return nil
            }
            return Symptom(
                .hotPartition, culprit,
                "It had \(percent)% of its shard's latest reads and writes, about \(rate) a second.")
        case .tombstoneRead:
            return Symptom(
                .tombstoneReads, culprit,
                "In the last hour, \(fact.detail) scanned \(fact.value) tombstones and returned \(Self.rows(fact.reference))."
            )
        case .failedTombstoneRead:
            return Symptom(
                .tombstoneReads, culprit, "In the last hour, \(fact.detail) failed after \(fact.value) tombstones.",
                isCritical: true)
        case .filteringRead:
            return Symptom(
                .filteringScan, culprit,
                "In the last hour, \(fact.detail) discarded about \(Self.rows(fact.value)) and returned \(fact.reference)."
            )
        default: return nil
        }
    }

    private func delaySymptom(_ fact: Measurement) -> Symptom? {
        let age: String = Self.span(fact.value)
        let failure: String = fact.detail.isEmpty ? "" : " Last failure: \(fact.detail)"
        switch fact.kind {
        case .overdueRanges where fact.value > 0:
            return Symptom(
                .overdueRepair, "keyspace \(fact.subject)",
                "\(fact.value) of a node's \(fact.reference) ranges were not verified within \(Self.span(fact.seconds)), "
                    + "in \(fact.detail).")
        case .backupAge where fact.reference == 0:
            guard fact.value > Self.unscheduledBackupSeconds else { return nil }
            return Symptom(.oldBackup, fact.subject, "The last backup is \(age) old, and there is no schedule.")
        case .backupAge where fact.value / 2 >= fact.reference || !failure.isEmpty:
            return Symptom(
                .oldBackup, fact.subject,
                "No backup has succeeded for \(age); one is due every \(Self.span(fact.reference)).\(failure)",
                isCritical: fact.value / 2 >= fact.reference && !failure.isEmpty)
        case .restorableAge where (fact.value - Self.restorableDelaySeconds) / 2 > fact.reference:
            return Symptom(
                .oldBackup, fact.subject, "Writes of the last \(age) cannot be restored.\(failure)", isCritical: true)
        case .viewLag where fact.value >= Self.viewLagSeconds:
            return Symptom(.staleView, fact.subject, "An update, build or check has been pending for \(age).\(failure)")
        case .consumerLag where !fact.detail.isEmpty:
            return Symptom(
                .laggingConsumer, fact.subject, "It is lost: its position is \(fact.detail).", isCritical: true)
        case .consumerLag where fact.value > min(Self.consumerLagSeconds, fact.reference / 2):
            return Symptom(
                .laggingConsumer, fact.subject,
                "It is \(age) behind, and changes are kept for \(Self.span(fact.reference)).")
        default: return nil
        }
    }

    private static func rows(_ count: Int) -> String { count == 1 ? "1 row" : "\(count) rows" }

    private static func span(_ seconds: Int) -> String {
        switch seconds {
        case ..<120: "\(seconds) s"
        case ..<7_200: "\(seconds / 60) min"
        case ..<172_800: "\(seconds / 3_600) h"
        default: "\(seconds / 86_400) days"
        }
    }

    /// Lists the first few names.
    static func list(_ names: [String]) -> String {
        names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
    }
}
