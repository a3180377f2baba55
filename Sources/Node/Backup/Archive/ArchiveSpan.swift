package import Primitives

/// A time span that AS OF can restore, or a gap between such spans.
package struct ArchiveSpan: Sendable, Equatable {
    package let clusterID: UUID
    package let schedule: String
    package let scope: BackupScope
    /// Inclusive. The ends of a restorable span are whole milliseconds, so that AS OF accepts them as they are shown.
    package let fromMicroseconds: Int64
    /// Inclusive; nil for a gap that no backup has ended yet.
    package let toMicroseconds: Int64?
    /// Why the span cannot be restored; nil if it can.
    package internal(set) var gap: String?
}

extension ArchiveIndex {
    /// Returns the spans in ascending order for each schedule.
    func spans(among backups: [BackupManifest], now: Int64) -> [ArchiveSpan] {
        histories.flatMap { $0.spans(among: backups, now: now) }
    }
}

extension ArchiveHistory {
    fileprivate func spans(among backups: [BackupManifest], now: Int64) -> [ArchiveSpan] {
        var windows: [(from: Int64, gap: Gap)] = []
        let bases: [BackupManifest] = bases(for: scope, among: backups)
        for base in bases {
            let from: Int64 = (base.capturedMicroseconds + 999) / 1_000 * 1_000
            let gap: Gap = firstGap(after: base, in: scope)
            if let last = windows.last, from <= last.gap.from {
                if gap.from > last.gap.from { windows[windows.count - 1].gap = gap }
            } else if gap.from > from || windows.isEmpty {
                windows.append((from, gap))
            }
        }
        var spans: [ArchiveSpan] = []
        func add(_ from: Int64, _ to: Int64?, gap: String?) {
            spans.append(
                ArchiveSpan(
                    clusterID: cluster, schedule: schedule, scope: scope, fromMicroseconds: from, toMicroseconds: to,
                    gap: gap))
        }
        for (index, (from, gap)) in windows.enumerated() {
            if gap.from > from { add(from, (gap.from - 1) / 1_000 * 1_000, gap: nil) }
            let end: Int64? = windows.dropFirst(index + 1).first.map { $0.from - 1 }
            if end != nil || gap.isFinal || gap.from < now - maximumLagMicroseconds {
                add(gap.from, end, gap: gap.reason)
            }
        }
        return spans
    }
}
