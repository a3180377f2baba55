package import CommitLog
package import DataModel
import Primitives

/// Merges the versions of one row incrementally, and applies a tombstone that covers them all.
///
/// Hot: used for every row that is in several sources or under a tombstone. It alternates between two buffers, so it
/// does not allocate once warm. A single version without a tombstone is passed through without copying.
package struct RowFold: ~Copyable {
    private var first = ByteWriter.unallocated()
    private var second = ByteWriter.unallocated()
    private var isFirstNext = true
    private var shadow: Deletion = .none
    private var isShadowApplied = false
    private var current = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The size of the dropped columns' cells that were removed.
    var omittedByteCount: Int = 0

    package init() {}

    /// Starts a new row.
    package mutating func begin(shadow: Deletion) {
        self.shadow = shadow
        isShadowApplied = false
        current = UnsafeRawBufferPointer(start: nil, count: 0)
    }

    /// Merges another version, unless it is empty. Its memory must stay valid until the fold ends.
    package mutating func add(_ version: UnsafeRawBufferPointer) throws(StorageError) {
        if version.isEmpty { return }
        if current.isEmpty {
            current = version
            isShadowApplied = shadow.isNone
            return
        }
        let left = unsafe RawSpan(_unsafeBytes: current)
        let right = unsafe RawSpan(_unsafeBytes: version)
        do throws(DecodingError) {
            if isFirstNext {
                first.removeAll()
                _ = try RowMerge.merge(left, right, shadow: shadow, to: &first)
            } else {
                second.removeAll()
                _ = try RowMerge.merge(left, right, shadow: shadow, to: &second)
            }
        } catch {
            throw .decoding(error)
        }
        swapBuffers()
    }

    /// Returns the surviving data, which may be empty. Valid until the next fold, and only while the versions are.
    package mutating func finish() throws(StorageError) -> UnsafeRawBufferPointer {
        if current.isEmpty || isShadowApplied { return current }
        let row = unsafe RawSpan(_unsafeBytes: current)
        do throws(DecodingError) {
            if isFirstNext {
                first.removeAll()
                _ = try RowMerge.apply(shadow, to: row, writer: &first)
            } else {
                second.removeAll()
                _ = try RowMerge.apply(shadow, to: row, writer: &second)
            }
        } catch {
            throw .decoding(error)
        }
        swapBuffers()
        return current
    }

    /// Like `finish`, but also removes the cells of dropped columns.
    @inline(__always)
    package mutating func finish(without dropped: DroppedCells?) throws(StorageError) -> UnsafeRawBufferPointer {
        let row: UnsafeRawBufferPointer = try finish()
        guard let dropped else { return row }
        let kept: UnsafeRawBufferPointer =
            isFirstNext
            ? try dropped.removed(from: row, scratch: &first) : try dropped.removed(from: row, scratch: &second)
        omittedByteCount &+= max(0, row.count &- kept.count)
        return kept
    }

    /// Like `finish`, for versions with gaps. Returns nil if the row's liveness depends on what they lack.
    package mutating func finish(decidedBy selection: CellSelection, gaps: [RowGap]) throws(StorageError)
        -> UnsafeRawBufferPointer?
    {
        let row: UnsafeRawBufferPointer = try finish()
        do throws(DecodingError) {
            return try selection.decidesLiveness(of: row, under: shadow, gaps: gaps) ? row : nil
        } catch {
            throw .decoding(error)
        }
    }

    /// Makes the buffer just written the current version. The next merge writes to the other buffer.
    private mutating func swapBuffers() {
        if isFirstNext {
            current = first.withUnsafeBytes { $0 }
        } else {
            current = second.withUnsafeBytes { $0 }
        }
        isFirstNext.toggle()
        isShadowApplied = true
    }
}
