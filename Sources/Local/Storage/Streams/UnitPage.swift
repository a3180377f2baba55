package import DataModel
import Environment
import Primitives

/// The hashes of consecutive `RowUnits` of a capture. Unlike in a repair, no tombstone is omitted.
package struct UnitPage: Sendable {
    /// What to hash.
    package struct Scope: Sendable, Hashable {
        package var ranges: TokenRanges
        package var stripe: TokenStripe = .all
        package var after: StreamPosition?
        /// Cells that have expired by then count as the tombstones that compaction makes of them.
        package var nowSeconds: Int64

        package init(ranges: TokenRanges, after: StreamPosition?, nowSeconds: Int64) {
            self.ranges = ranges
            self.after = after
            self.nowSeconds = nowSeconds
        }
    }

    /// The low half of each unit's hash.
    package var hashes: [UInt64] = []
    package var sum: LeafHash = .empty
    /// The uncompressed size of the units.
    package var byteCount: Int = 0
    /// The last position in the page, or nil if the page has all that was requested.
    package var end: StreamPosition?
    /// The live cells and markers up to the timestamp that the scan was given.
    package var oldCells: [OldCell] = []

    package typealias OldCell = (unit: UInt64, identity: UInt64, token: Token)
}

extension StreamCapture {
    /// Hashes about `unitLimit` units, or fewer if they are large.
    package func page(_ scope: UnitPage.Scope, unitLimit: Int) async throws(StorageError) -> UnitPage {
        let scan = UnitScan(scope, through: nil, unitLimit: unitLimit, oldTimestamp: nil)
        scan.countsOmittedCells = true
        return try await scan.run(self)
    }
}

/// Fills one `UnitPage`. `Sendable` is unchecked because a single task passes it from shard to shard.
final class UnitScan: @unchecked Sendable {
    private let scope: UnitPage.Scope
    private let last: StreamPosition?
    private let unitLimit: Int
    private let oldTimestamp: Int64?
    private var units: RowUnits
    private var page: UnitPage = UnitPage()
    /// Whether the cells of dropped columns fill the page. They must not keep a receiver from the end of the source's page.
    fileprivate var countsOmittedCells: Bool = false
    private var omittedByteCount: Int = 0

    private static let rowsPerYield: Int = 128
    /// A page is also full at this many bytes for each unit of its limit.
    private static let unitByteCount: Int = 1 << 10

    init(_ scope: UnitPage.Scope, through last: StreamPosition?, unitLimit: Int, oldTimestamp: Int64?) {
        self.scope = scope
        self.last = last
        self.unitLimit = unitLimit
        self.oldTimestamp = oldTimestamp
        self.units = RowUnits(at: scope.nowSeconds)
    }

    private var isFull: Bool {
        page.hashes.count >= unitLimit || page.byteCount + omittedByteCount >= unitLimit * UnitScan.unitByteCount
    }

    func run(_ capture: StreamCapture) async throws(StorageError) -> UnitPage {
        for piece in capture.pieces(in: scope.ranges, scope.stripe, includesEntireFiles: true) where page.end == nil {
            try await LoopCall<Void>("hash rows for a stream", on: piece.shard.loop, of: capture.host) {
                [self] () throws(StorageError) in
                if let cursor = piece.makeCursor(after: scope.after) { try await scan(cursor) }
            }.value()
        }
        return page
    }

    private func scan(_ cursor: ReadCursor) async throws(StorageError) {
        for step in 1... {
            switch try cursor.step() {
            case .blocked: try await cursor.load()
            case .end: return
            case .partition:
                if page.end != nil || last?.precedesPartition(of: cursor) == true { return }
                page.byteCount += cursor.key.count + cursor.staticRow.count
                units.enterPartition(of: cursor)
                if scope.after?.isInPartition(of: cursor) != true {
                    if let hash = units.deletions(of: cursor) { add(hash) }
                    try add(cursor.staticRow, cursor.token)
                }
                // No position lies between a head and the first row, so that row still joins the page.
                if isFull { page.end = StreamPosition(token: cursor.token, key: [UInt8](cursor.key), clustering: nil) }
            case .row:
                if last?.precedesRow(of: cursor) == true { return }
                page.byteCount += cursor.clustering.count + cursor.row.count
                units.enterRow(of: cursor)
                try add(cursor.row, cursor.token)
                if isFull {
                    page.end = StreamPosition(
                        token: cursor.token, key: [UInt8](cursor.key), clustering: [UInt8](cursor.clustering))
                    return
                }
            }
            if countsOmittedCells { omittedByteCount += cursor.takeOmittedByteCount() }
            if step % UnitScan.rowsPerYield == 0 { await Task.yield() }
        }
    }

    private func add(_ hash: UnitHash) {
        page.hashes.append(hash.low)
        page.sum.add(hash)
    }

    private func add(_ row: UnsafeRawBufferPointer, _ token: Token) throws(StorageError) {
        do throws(DecodingError) {
            let body: RawSpan = unsafe RawSpan(_unsafeBytes: row)
            try units.split(body)
            for hash in units.hashes { add(hash) }
            if let oldTimestamp { try units.findOldCells(in: body, upTo: oldTimestamp, at: token, &page.oldCells) }
        } catch { throw .decoding(error) }
    }
}
