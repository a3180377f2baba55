import DataModel

/// A read of plain columns from one row, or from one slice of a partition, by bound or constant values. Most SELECTs
/// have this shape.
public final class FastRead: Sendable {
    /// One end of the slice, in clustering order.
    struct Bound: Sendable {
        let value: FastValue
        let isInclusive: Bool
    }

    let partitionKey: [FastValue]
    /// The clustering prefix. The bounds apply to the next column.
    let clustering: [FastValue]
    let start: Bound?
    let end: Bound?
    let limit: FastSource?
    /// Whether the statement reads single-cell columns of one row by its full primary key, which needs no cursor.
    let isOneRow: Bool

    init?(table: CompiledTable, restrictions: Restrictions, outputs: [CompiledColumn], limit: Expression?) {
        guard restrictions.clusteringTuples == nil, !restrictions.hasTokenRange, restrictions.namesOnePartition,
            let partitionKey = FastValue.keys(restrictions.partitionKey, table.partitionKey),
            let clustering = FastValue.keys(restrictions.clustering, table.clustering)
        else { return nil }
        var bounds: [Bound?] = [nil, nil]
        if let range = restrictions.clusteringRange {
            guard range.position == clustering.count, range.position < table.clustering.count else { return nil }
            let column: CompiledColumn = table.clustering[range.position]
            for case (let side, let bound?) in [range.lower, range.upper].enumerated() {
                guard bound.values.count == 1, let source = FastSource(bound.values[0]) else { return nil }
                bounds[side] = Bound(value: FastValue(source, column), isInclusive: bound.isInclusive)
            }
            if column.definition.isDescending { bounds.reverse() }
        }
        self.limit = limit.flatMap(FastSource.init)
        guard limit == nil || self.limit != nil else { return nil }
        self.partitionKey = partitionKey
        self.clustering = clustering
        (self.start, self.end) = (bounds[0], bounds[1])
        // With static columns, a row may exist through them alone. Single-row digests omit keys as they were written
        // and the liveness cells of a view, and would treat the old cells of a dropped and re-added column as live.
        self.isOneRow =
            clustering.count == table.clustering.count && limit == nil && table.statics.isEmpty
            && table.regulars.allSatisfy { $0.droppedAt == .min } && !table.views.isView
            && outputs.allSatisfy {
                !$0.isMultiCell && $0.type != .counter && !($0.kind == .clustering && $0.form.hasDecimals)
            }
    }
}
