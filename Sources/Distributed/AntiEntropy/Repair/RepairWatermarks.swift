package import Cluster
package import Coordination
package import DataModel
package import Environment
package import Primitives
import Storage
import Synchronization

/// For each table and token, the time up to which all writes are known to be on all replicas. Only older tombstones may
/// be purged, because a newer one may be missing on a replica that still has the deleted data.
///
/// A watermark that does not allow any further purging yet is saved with a short delay.
package final class RepairWatermarks: Sendable {
    /// The tables whose tombstones are kept for now, regardless of their watermarks.
    package let holds: PurgeHolds
    private let known: TokenTimeRecord
    /// When the replicas were last compared. It cannot be derived from a watermark once the table's propagation delay
    /// has changed.
    private let cuts: TokenTimeRecord
    private let provisional: Mutex<[UUID: TokenRanges]> = Mutex([:])
    /// The watermarks that repairs have recorded since startup. Unlike `known`, they are never voided.
    private let noted: Mutex<[UUID: TokenTimeMap]> = Mutex([:])

    /// The tokens of each table that this node does not replicate.
    private let foreign: Mutex<[UUID: TokenRanges]> = Mutex([:])

    /// By how much a watermark may be ahead of a clock before one of them counts as wrong.
    static let skewSeconds: Int64 = 2
    private static let magic: UInt32 = 0x4D4C_5257
    private static let cutsMagic: UInt32 = 0x4D4C_5254
    /// A marker that replaces the watermark from an import until the next repair. It is saved and streamed like one.
    private static let imported: Int64 = 0

    private init(_ known: TokenTimeRecord, _ cuts: TokenTimeRecord, _ holds: PurgeHolds) {
        self.cuts = cuts
        self.holds = holds
        self.known = known
    }

    /// Loads the persisted watermarks. Must be called on loop 0.
    package static func open(directory: String, disk: any Disk) async -> RepairWatermarks {
        RepairWatermarks(
            await TokenTimeRecord.open(name: "watermarks", magic: magic, directory: directory, disk: disk),
            await TokenTimeRecord.open(name: "repair-times", magic: cutsMagic, directory: directory, disk: disk),
            await PurgeHolds.open(directory: directory, disk: disk))
    }

    /// Records that all replicas were in sync. May be called on any loop.
    package func note(_ table: UUID, _ tokens: ClosedRange<Token>, repairedAtSeconds seconds: Int64) {
        invariant(seconds != RepairWatermarks.imported, "a repair's time is not mistaken for an import")
        noted.withLock { $0[table, default: TokenTimeMap()].raise(tokens, to: seconds) }
        known.change(table, isUrgent: false) { $0.raise(tokens, to: seconds) }
    }

    func noteCut(_ table: UUID, _ tokens: ClosedRange<Token>, atSeconds seconds: Int64) {
        cuts.change(table, isUrgent: false) { $0.set(tokens, to: seconds) }
    }

    /// Returns when the replicas of each token were last compared.
    func cuts(of table: UUID) -> TokenTimeMap { cuts[table] ?? TokenTimeMap() }

    /// Returns when this node took part in the repair that gave a range this watermark, or nil if it has a different
    /// one.
    package func cut(of table: UUID, _ tokens: ClosedRange<Token>, watermark: Int64) -> Int64? {
        guard let own = known[table], own.smallest(in: tokens) == watermark, own.largest(in: tokens) == watermark,
            let cut = cuts[table]?.smallest(in: tokens), cut >= watermark
        else { return nil }
        return cut
    }

    /// Returns when a whole range was last verified, or `TokenTimeMap.never` if it has no watermark.
    func verifiedAt(_ table: RepairTable, range: RingRange, nowSeconds: Int64) -> Int64 {
        let watermark: Int64 = watermark(table: table.id, range: range)
        if watermark == TokenTimeMap.never { return watermark }
        let own: TokenTimeMap = cuts[table.id] ?? TokenTimeMap()
        if let cut = range.unwrapped.compactMap(\.tokens).map({ own.smallest(in: $0) }).min(), cut >= watermark {
            return cut
        }
        // The watermark came with a stream, or from an older release.
        let estimate: Int64 = table.purge.cut(ofWatermark: watermark)
        return estimate > nowSeconds ? watermark : estimate
    }

    /// The latest watermark by which this process may have purged at a token, even if it was voided since.
    /// Watermarks from the future purge nothing.
    func highestWatermark(table: UUID, token: Token, nowSeconds: Int64) -> Int64 {
        let former: Int64 = noted.withLock { $0[table]?.seconds(of: token) } ?? TokenTimeMap.never
        let present: Int64 = watermark(table: table, tokens: token...token)
        return [former, present].filter { $0 <= nowSeconds }.max() ?? TokenTimeMap.never
    }

    /// Adopts the watermarks that stream sources had before ranges were fully streamed from them. The data that those
    /// watermarks vouch for is now on this node too.
    ///
    /// - Parameter sources: the watermarks of each source. The smallest one for each token counts.
    package func inherit(_ table: UUID, _ ranges: TokenRanges, from sources: [TokenTimeMap]) {
        known.change(table) { known in
            for (index, source) in sources.enumerated() {
                for (tokens, seconds) in ranges.runs.flatMap({ source.seconds(in: $0) }) {
                    known.change(tokens) { own in
                        if [own, seconds].contains(RepairWatermarks.imported) { return RepairWatermarks.imported }
                        return index == 0 ? seconds : min(own, seconds)
                    }
                }
            }
        }
    }

    /// Voids watermarks, because replicas may have come to differ in data that is older than they are.
    package func forget(_ table: UUID, _ ranges: TokenRanges = .all) {
        known.change(table) { known in
            for tokens in ranges.runs where known.largest(in: tokens) > TokenTimeMap.never {
                known.change(tokens) { $0 == RepairWatermarks.imported ? $0 : TokenTimeMap.never }
            }
        }
    }

    /// Voids the watermarks that were recorded while the clock was ahead. They would otherwise count once it reaches
    /// them.
    func forgetFuture(of table: UUID, nowSeconds: Int64) {
        func erase(_ seconds: inout TokenTimeMap) {
            guard seconds.largest(in: .minimum ... .maximum) > nowSeconds + RepairWatermarks.skewSeconds else { return }
            seconds.change(.minimum ... .maximum) { $0 > nowSeconds ? TokenTimeMap.never : $0 }
        }
        known.change(table, erase)
        noted.withLock { erase(&$0[table, default: TokenTimeMap()]) }
    }

    /// Sets the ranges of a table that this node does not replicate, and discards their watermarks.
    package func setForeign(_ table: UUID, _ ranges: TokenRanges) {
        foreign.withLock { $0[table] = ranges }
        known.change(table) { RepairWatermarks.erase(ranges, in: &$0) }
    }

    private static func erase(_ ranges: TokenRanges, in known: inout TokenTimeMap) {
        for tokens in ranges.runs where known.largest(in: tokens) > TokenTimeMap.never {
            known.set(tokens, to: TokenTimeMap.never)
        }
    }

    /// Voids the watermarks of a table for an import.
    func noteImport(_ table: UUID) {
        known.change(table) { known in
            known.set(.minimum ... .maximum, to: RepairWatermarks.imported)
            RepairWatermarks.erase(foreign.withLock { $0[table] ?? TokenRanges.none }, in: &known)
        }
    }

    /// The tokens that may have imported rows which no repair has spread. The watermarks of other replicas prove nothing
    /// there: one that was down during the import has kept its own.
    package func unrepairedImports(of table: UUID) -> TokenRanges {
        let all: TokenTimeMap = known[table] ?? TokenTimeMap()
        return TokenRanges(
            all.seconds(in: .minimum ... .maximum).filter { $0.seconds == RepairWatermarks.imported }.map(\.tokens))
    }

    private static func watermark(of stored: Int64?) -> Int64 {
        guard let stored, stored != imported else { return TokenTimeMap.never }
        return stored
    }

    /// Sets, by table, the ranges that former owners never streamed. Repairs do not see those rows, so the watermarks
    /// there hold only until the rows return. They are never saved, because that can happen while this node is down.
    ///
    /// - Parameter mayHaveReturned: whether rows of the previously set ranges may be on a replica now.
    package func setProvisional(_ ranges: [UUID: TokenRanges], mayHaveReturned: Bool) {
        if mayHaveReturned {
            for (table, former) in provisional.withLock({ $0 }) { forget(table, former) }
        }
        provisional.withLock { $0 = ranges }
    }

    /// Returns the watermarks to send to a node that streams `ranges`. A token may get an earlier value than its own.
    ///
    /// - Parameter limit: the maximum number of distinct token runs in the result.
    package func watermarks(_ table: UUID, _ ranges: TokenRanges, limit: Int = 4_096) -> TokenTimeMap {
        var reported = TokenTimeMap()
        guard let known = known[table] else { return reported }
        let runs = ranges.runs.flatMap { known.seconds(in: $0) }
        if runs.count > limit {
            let smallest: Int64 = runs.map(\.seconds).min() ?? TokenTimeMap.never
            let hasImports: Bool = runs.contains { $0.seconds == RepairWatermarks.imported }
            reported.raise(.minimum ... .maximum, to: hasImports ? RepairWatermarks.imported : smallest)
        } else {
            for (tokens, seconds) in runs { reported.set(tokens, to: seconds) }
        }
        return reported
    }

    /// Returns the smallest watermark in a range, or `TokenTimeMap.never` if part of it was never repaired.
    package func watermark(table: UUID, range: RingRange) -> Int64 {
        guard let known = known[table] else { return TokenTimeMap.never }
        return RepairWatermarks.watermark(of: range.unwrapped.compactMap(\.tokens).map { known.smallest(in: $0) }.min())
    }

    /// Returns the smallest watermark of the `tokens` that are in `ranges`. There must be at least one. Hot: once per
    /// partition during compaction, with a single token.
    package func watermark(table: UUID, tokens: ClosedRange<Token>, among ranges: TokenRanges = .all) -> Int64 {
        snapshot(of: table).watermark(tokens: tokens, among: ranges)
    }

    func snapshot(of table: UUID) -> Snapshot { Snapshot(known: known[table]) }

    /// The watermarks of one table at one moment.
    struct Snapshot: Sendable {
        fileprivate let known: TokenTimeMap?

        var isEmpty: Bool { known == nil }

        func watermark(tokens: ClosedRange<Token>, among ranges: TokenRanges) -> Int64 {
            guard let known else { return TokenTimeMap.never }
            if tokens.lowerBound == tokens.upperBound {
                return RepairWatermarks.watermark(of: known.seconds(of: tokens.lowerBound))
            }
            return RepairWatermarks.watermark(of: ranges.clamped(to: tokens).runs.map { known.smallest(in: $0) }.min())
        }
    }

    package func keep(only tables: Set<UUID>) {
        known.keep(only: tables)
        cuts.keep(only: tables)
        noted.withLock { noted in noted = noted.filter { tables.contains($0.key) } }
        foreign.withLock { foreign in foreign = foreign.filter { tables.contains($0.key) } }
        holds.keep(only: tables)
    }

    var isCheapToSave: Bool { known.isCheapToSave }

    /// Persists the watermarks at the pace that their size allows. Called once in each period, on loop 0.
    func savePeriodically() async throws(MetadataError) {
        if known.isDueAfterPeriod() { try await save() }
    }

    /// Persists the watermarks. Must be called on loop 0.
    package func save() async throws(MetadataError) {
        try await known.save { [self] in provisional.withLock { $0.mapValues(\.runs) } }
        try await cuts.save()
    }
}
