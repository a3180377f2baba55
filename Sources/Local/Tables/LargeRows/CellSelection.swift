package import DataModel
internal import Environment
package import Primitives

/// The cells whose values a read needs. SSTables leave out the other parts of large rows
/// (docs/decisions/large-rows.md).
///
/// A row that is read with a selection has the right values of the wanted cells, and is live exactly if the whole row
/// is. Its other cells may be missing, outdated or empty, so it must never be stored or sent as a repair.
package final class CellSelection: Sendable {
    /// The paths of some elements of a collection.
    package struct Paths: Sendable {
        package let first: [UInt8]
        /// Inclusive, or nil for no limit.
        package let last: [UInt8]?

        package init(first: [UInt8], last: [UInt8]?) {
            self.first = first
            self.last = last
        }
    }

    /// The wanted part of a column.
    package enum Part: Sendable {
        case nothing
        case elements([Paths])
        case everything

        /// Hot: once per element of a collection that is only partly wanted.
        package func contains(_ path: RawSpan) -> Bool {
            switch self {
            case .nothing: return false
            case .everything: return true
            case .elements(let all):
                for paths in all where ByteOrder.compare(path, paths.first.span.bytes) >= 0 {
                    guard let last = paths.last else { return true }
                    if ByteOrder.compare(path, last.span.bytes) <= 0 { return true }
                }
                return false
            }
        }

        /// - Parameter end: exclusive, or nil for no limit.
        func intersects(from start: UnsafeRawBufferPointer, to end: UnsafeRawBufferPointer?) -> Bool {
            switch self {
            case .nothing: return false
            case .everything: return true
            case .elements(let all):
                return all.contains { (paths: Paths) in
                    paths.last?.withUnsafeBytes { ByteOrder.compare(start, $0) <= 0 } != false
                        && end.map { end in paths.first.withUnsafeBytes { ByteOrder.compare($0, end) < 0 } } != false
                }
            }
        }
    }

    /// A column whose live cells keep a row alive.
    package struct Column: Sendable {
        package let id: UInt16
        package let part: Part
        /// Cells up to this timestamp belong to an earlier column of the same name.
        package let droppedAt: Int64

        package init(id: UInt16, part: Part, droppedAt: Int64 = .min) {
            (self.id, self.part, self.droppedAt) = (id, part, droppedAt)
        }
    }

    private let columns: [Column]
    private let nowSeconds: Int64

    /// - Parameter nowSeconds: the time at which the reader evaluates expiry, or `.max` if that is unknown.
    package init(_ columns: [Column], nowSeconds: Int64) {
        self.columns = columns
        self.nowSeconds = nowSeconds
    }

    package convenience init(wholeColumns ids: [UInt16], nowSeconds: Int64 = .max) {
        self.init(ids.map { Column(id: $0, part: .everything) }, nowSeconds: nowSeconds)
    }

    func part(of column: UInt16) -> Part { columns.first { $0.id == column }?.part ?? .nothing }

    /// Returns whether the elements that some versions of a row have left out cannot change whether it is live.
    ///
    /// - Parameters:
    ///   - row: the merge of all versions, which may be empty.
    ///   - shadow: the partition or range tombstone that covers it.
    package func decidesLiveness(of row: UnsafeRawBufferPointer, under shadow: Deletion, gaps: [RowGap])
        throws(DecodingError) -> Bool
    {
        if row.isEmpty { return gaps.allSatisfy { shadow.covers($0.maximumTimestamp) } }
        let bytes: RawSpan = row.bytes
        var reader = try RowReader(bytes)
        let covering: Deletion = shadow.merged(with: reader.deletion)
        let open: [RowGap] = gaps.filter { !covering.covers($0.maximumTimestamp) }
        guard let gap = open.min(), reader.marker?.isLive(at: nowSeconds) != true else { return true }
        while let cell = try reader.next() {
            guard cell.isLive(at: nowSeconds), let column = columns.first(where: { $0.id == cell.column }),
                cell.timestamp > column.droppedAt
            else { continue }
            #if PLANTS
            if InjectedBug.isEnabled(.trustElementBehindGap) { return true }
            #endif
            // A tombstone that was left out may have deleted an element, unless that is wanted or precedes all gaps.
            let path: RawSpan = bytes.extracting(cell.pathOffset..<(cell.pathOffset + cell.pathByteCount))
            if !cell.flags.contains(.path) || column.part.contains(path) || gap.follows(cell.column, path) {
                return true
            }
        }
        return false
    }
}

/// Where a version of a row starts to lack elements of collections.
package struct RowGap: Comparable {
    let column: UInt16
    let path: [UInt8]
    /// No element that was left out is newer.
    let maximumTimestamp: Int64

    fileprivate func follows(_ column: UInt16, _ path: RawSpan) -> Bool {
        column != self.column ? column < self.column : ByteOrder.compare(path, self.path.span.bytes) < 0
    }

    package static func < (left: RowGap, right: RowGap) -> Bool { right.follows(left.column, left.path.span.bytes) }
}
