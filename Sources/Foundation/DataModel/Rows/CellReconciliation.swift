/// Decides which of two versions of a cell wins. Commutative, associative and idempotent, so replicas converge
/// regardless of the order in which they receive writes.
///
/// The rules are Cassandra's (`Cells.reconcile`), in order: the later timestamp; a tombstone or expiring cell over a
/// live one; a tombstone over an expiring cell; the later local deletion time; the greater value. Cells that still tie
/// differ at most in TTL. The shorter TTL wins, which makes the order total.
public enum CellReconciliation {
    /// Whether `left` wins over `right`. Both have the same column and path, and neither is a column deletion.
    ///
    /// Hot: once per cell that two versions of a row share.
    @inlinable
    public static func leftSurvives(_ left: Cell, _ leftBytes: RawSpan, _ right: Cell, _ rightBytes: RawSpan) -> Bool {
        if left.isTombstone != right.isTombstone, left.flags.union(right.flags).contains(.counter) {
            // As in Cassandra, a deleted counter stays deleted regardless of timestamps. A merged context loses the
            // timestamps of its increments, so comparing them would depend on the merge order.
            return left.isTombstone
        }
        if left.timestamp != right.timestamp { return left.timestamp > right.timestamp }
        let leftHasDeletionTime: Bool = left.flags.rawValue & 0x03 != 0
        let rightHasDeletionTime: Bool = right.flags.rawValue & 0x03 != 0
        if leftHasDeletionTime != rightHasDeletionTime { return leftHasDeletionTime }
        if left.isTombstone != right.isTombstone { return left.isTombstone }
        if leftHasDeletionTime, left.seconds != right.seconds { return left.seconds > right.seconds }
        if left.isTombstone { return true }
        let order: Int = ByteOrder.compare(
            leftBytes.extracting(left.valueOffset..<(left.valueOffset &+ left.valueByteCount)),
            rightBytes.extracting(right.valueOffset..<(right.valueOffset &+ right.valueByteCount)))
        if order != 0 { return order > 0 }
        return left.ttl <= right.ttl
    }
}
