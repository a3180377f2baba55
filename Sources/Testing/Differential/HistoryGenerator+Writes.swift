import Primitives
import ReferenceModel

extension HistoryGenerator {
    mutating func write() -> ModelStatement {
        // Use one TTL per batch: which of two expiring cells wins a tie depends on when they are compacted.
        let ttlPeriods: Int? = !hasCounters && pools.random.oneIn(ttlOneIn) ? pools.random.below(4) : nil
        if pools.random.oneIn(8) {
            let writes: [ModelWrite] = (0..<(1 + pools.random.below(5))).map { _ in
                plainWrite(ttlPeriods, inBatch: true)
            }
            return .batch(writes, kind: hasCounters ? "COUNTER BATCH" : pools.pick(["BATCH", "UNLOGGED BATCH"]))
        }
        if !usesExplicitTimestamps, !hasCounters, pools.random.oneIn(8) { return .write(conditionalWrite(ttlPeriods)) }
        return .write(plainWrite(ttlPeriods, inBatch: false))
    }

    private mutating func plainWrite(_ ttlPeriods: Int?, inBatch: Bool) -> ModelWrite {
        var verb: ModelWrite.Verb = pools.random.oneIn(deletionOneIn) ? .delete : pools.pick([.insert, .update])
        if hasCounters { verb = .update }
        var write: ModelWrite = ModelWrite(verb, key: equalities(table.partitionKey, allowsIn: verb != .insert))
        if verb != .delete { write.ttlPeriods = ttlPeriods }
        write.timestamp = timestamp(expires: verb != .delete && (ttlPeriods ?? defaultTTLPeriods) != 0)
        if verb == .delete, !pools.random.oneIn(3) {
            if !pools.random.oneIn(12) {
                write.key +=
                    pools.random.oneIn(2) ? slice(allowsIn: true) : equalities(table.clustering, allowsIn: true)
            }
            return write
        }
        var columns: [ModelColumn] = pools.some(of: table.regulars + table.statics, atMost: 4)
        if verb == .insert {
            columns = pools.pick([columns, Array(columns.prefix(1)), table.regulars, table.regulars, []])
        }
        if columns.isEmpty || columns.contains(where: { $0.kind == .regular }) {
            // Cassandra applies a change of a static column once for each row of an IN.
            let allowsIn: Bool = verb != .insert && !columns.contains { $0.kind == .static && !$0.isIdempotent }
            write.key += equalities(table.clustering, allowsIn: allowsIn)
            // Rewrite recent rows, because read bugs show up in rows with several versions.
            let rows: [[ModelRelation]] = recentRows.filter {
                $0.allSatisfy { if case .compare = $0 { true } else { false } }
            }
            if !rows.isEmpty, pools.random.oneIn(3) { write.key = pools.pick(rows) }
        }
        if write.key.count == table.partitionKey.count + table.clustering.count {
            recentRows = recentRows.suffix(7) + [write.key]
        }
        write.changes = columns.map { ($0, change(of: $0, by: verb, mayRead: !inBatch && !usesExplicitTimestamps)) }
        return write
    }

    private mutating func conditionalWrite(_ ttlPeriods: Int?) -> ModelWrite {
        let verb: ModelWrite.Verb = pools.pick([.insert, .update, .update, .delete])
        var write: ModelWrite = ModelWrite(
            verb, key: equalities(table.partitionKey + table.clustering, allowsIn: false))
        let scalars: [ModelColumn] = table.regulars.filter(\.type.isScalar)
        if verb == .insert {
            write.condition = .notExists
        } else {
            write.condition =
                scalars.isEmpty || pools.random.oneIn(3) ? .exists : .holds(filter(on: pools.pick(scalars)))
        }
        guard verb != .delete else { return write }
        write.ttlPeriods = ttlPeriods
        write.changes = pools.some(of: table.regulars, atMost: 3).map { ($0, change(of: $0, by: verb, mayRead: true)) }
        return write
    }

    /// Timestamps are often old and often equal, but an expiring write gets a unique one.
    private mutating func timestamp(expires: Bool) -> Int64? {
        guard usesExplicitTimestamps else { return nil }
        writeCount += 1
        let step: Int = 1 + writeCount / 6
        let slot: Int = pools.random.oneIn(4) ? 1 + pools.random.below(step) : step
        return Int64(slot * 10_000 + (expires ? 2 * writeCount + 2 : pools.random.below(2)))
    }

    /// - Parameter mayRead: whether a read-before-write change would have a single correct result.
    private mutating func change(of column: ModelColumn, by verb: ModelWrite.Verb, mayRead: Bool) -> ModelChange {
        if verb == .delete { return .delete }
        let value: ModelValue = column.type.isMultiCell ? pools.draw(column.type) : pools.value(of: column)
        let assignment: ModelChange = .assign(pools.random.oneIn(8) ? nil : value)
        guard verb == .update else { return assignment }
        switch column.type {
        case .counter: return .add(value)
        case .list:
            return pools.pick([assignment, .add(value), .prepend(value), mayRead ? .remove(value) : .add(value)])
        case .set: return pools.pick([assignment, .add(value), .add(value), .remove(value)])
        case .map(let key, let element):
            return pools.pick([
                assignment, .add(value), .remove(pools.draw(.set(key))), .put(key: pools.part(key), value: nil),
                .put(key: pools.part(key), value: pools.part(element)),
            ])
        default: return assignment
        }
    }
}

extension ModelColumn {
    /// Whether every change of the column can be applied twice with the same result.
    fileprivate var isIdempotent: Bool {
        switch type {
        case .list, .counter: false
        default: true
        }
    }
}
