/// What a `RowConsumer` has taken so far.
package struct RowTally {
    package let rowCount: Int
    package let tombstoneCount: Int
    package let byteCount: Int

    package init(rowCount: Int, tombstoneCount: Int, byteCount: Int) {
        (self.rowCount, self.tombstoneCount, self.byteCount) = (rowCount, tombstoneCount, byteCount)
    }
}
