package import CQL
package import DataModel
package import Primitives
import Storage

/// The timestamp and TTL of a modification.
package struct WriteTimes: Sendable {
    /// Microseconds since 1970.
    package let timestamp: Int64
    package let timeToLive: UInt32
    package let nowSeconds: Int64
    /// Whether the statement has no USING TIMESTAMP, so that the default timestamp applies.
    package private(set) var usesDefaultTimestamp = false
    /// Whether the timestamp comes from a Paxos ballot, so that all earlier writes have lower timestamps.
    package var isFromBallot = false

    /// The maximum TTL: 20 years, in seconds.
    package static let maximumTimeToLive: Int64 = 630_720_000

    package init(timestamp: Int64, timeToLive: UInt32, nowSeconds: Int64) {
        self.timestamp = timestamp
        self.timeToLive = timeToLive
        self.nowSeconds = nowSeconds
    }

    package init(
        _ plan: ModificationPlan, _ bindings: borrowing Bindings, defaultTimestamp: Int64
    ) throws(CQLError) {
        self.nowSeconds = bindings.nowSeconds
        if let expression = plan.timestamp, case let value = try expression.evaluate(bindings), value != .unset {
            guard let bytes = value.bytes else { throw .invalid(message: "Invalid null value of timestamp") }
            self.timestamp = try WriteTimes.timestamp(bytes.span.bytes)
        } else {
            self.timestamp = defaultTimestamp
            self.usesDefaultTimestamp = true
        }
        if let expression = plan.timeToLive, case let value = try expression.evaluate(bindings), value != .unset {
            let bytes: [UInt8] = value.bytes ?? []
            self.timeToLive = try WriteTimes.timeToLive(bytes.span.bytes)
        } else {
            self.timeToLive = UInt32(clamping: plan.table.definition.options.defaultTimeToLive)
        }
    }

    package static func timestamp(_ bytes: RawSpan) throws(CQLError) -> Int64 {
        var reader = ByteReader(bytes)
        do {
            let value = try reader.readInt64()
            guard value != .min else {
                throw CQLError.invalid(message: "Timestamp is out of range: \(value)")
            }
            return value
        } catch let error as CQLError { throw error } catch { throw .invalid(message: "Invalid timestamp value: null") }
    }

    package static func timeToLive(_ bytes: RawSpan) throws(CQLError) -> UInt32 {
        if bytes.isEmpty { return 0 }
        var reader = ByteReader(bytes)
        do {
            return try timeToLive(Int64(try reader.readInt32()))
        } catch let error as CQLError { throw error } catch { throw .invalid(message: "Invalid TTL value") }
    }

    package static func timeToLive(_ value: Int64) throws(CQLError) -> UInt32 {
        guard value >= 0 else {
            throw .invalid(message: "A TTL must be greater or equal to 0, but was \(value)")
        }
        guard value <= maximumTimeToLive else {
            throw .invalid(message: "ttl is too large. requested (\(value)) maximum (\(maximumTimeToLive))")
        }
        return UInt32(truncatingIfNeeded: value)
    }

    package var expires: Int64 { timeToLive == 0 ? .max : nowSeconds + Int64(timeToLive) }
    package var marker: RowMarker { RowMarker(timestamp: timestamp, ttl: timeToLive, expiresSeconds: expires) }
    package var deletion: Deletion { Deletion(timestamp: timestamp, localSeconds: nowSeconds) }
    /// A partition or range deletion. In a lightweight transaction it spares the rows that the same transaction writes.
    package var rangeDeletion: Deletion {
        Deletion(timestamp: isFromBallot ? timestamp - 1 : timestamp, localSeconds: nowSeconds)
    }
}

/// The cells of a row before a modification, for changes that depend on the stored values.
package protocol CurrentRow {
    /// Returns the row with these cells applied.
    func changed(by cells: [PendingCell], timestamp: Int64) throws(CQLError) -> any CurrentRow
    /// Returns the cell path and value of each live list element, in order.
    func listElements(_ column: CompiledColumn) throws(CQLError) -> [(path: [UInt8], value: [UInt8])]
    /// Returns the live value of a column with a single cell.
    func liveValue(_ column: CompiledColumn) throws(CQLError) -> [UInt8]?
}

/// Applies a modification plan with bound values to partition updates.
package struct ModificationExecution {
    package let plan: ModificationPlan
    package let bindings: Bindings
    package let times: WriteTimes
    /// The source of cell paths for new list elements, or nil to derive them from the clock.
    package var listPathSource: TimeUUIDSource?

    package init(plan: ModificationPlan, bindings: Bindings, times: WriteTimes) {
        self.plan = plan
        self.bindings = bindings
        self.times = times
    }

    /// The full clustering keys that the statement names.
    package func clusteringKeys() throws(CQLError) -> [[UInt8]] {
        if plan.table.clustering.isEmpty { return [[]] }
        return try plan.restrictions.slices(plan.table, bindings, limitsLength: true).map(\.start)
    }

    /// Adds the statement's changes to one partition. A read-before-write plan needs the stored `statics` and `row`.
    package func apply(
        to update: inout PartitionUpdate, statics: (any CurrentRow)? = nil,
        row: (_ clustering: [UInt8]) throws(CQLError) -> (any CurrentRow)? = { _ throws(CQLError) in nil }
    ) throws(CQLError) {
        if plan.table.hasChecks { try checkKeysAndRequiredColumns() }
        let keys: [[UInt8]] = plan.namesRows ? try clusteringKeys() : []
        // An empty IN selects no row, and then static columns do not change either.
        if plan.namesRows, keys.isEmpty { return }
        update.changeStatic(try cells(plan.staticChanges, statics), timestamp: times.timestamp)
        guard plan.namesRows else {
            if plan.kind == .delete, plan.staticChanges.isEmpty { try deletePartitionOrRange(&update) }
            return
        }
        let writtenValues: [[UInt8]: [[UInt8]]] =
            plan.table.keepsWrittenKeys || !plan.table.views.keyLimits.isEmpty
            ? try plan.restrictions.writtenValues(plan.table, bindings) : [:]
        for key in keys {
            if plan.kind == .delete, plan.regularChanges.isEmpty {
                if plan.staticChanges.isEmpty {
                    update.changeRow(
                        clustering: key, marker: nil, deletion: times.deletion, [], timestamp: times.timestamp)
                }
                continue
            }
            var changed = try cells(plan.regularChanges, try row(key))
            let writesMarker: Bool = plan.kind.writesMarker(in: plan.table)
            if writesMarker || changed.contains(where: { $0.value != nil }) {
                try ViewKeyLimit.check(changed, key: update.key, clustering: writtenValues[key] ?? [], of: plan.table)
                changed += writtenKeyCells(writtenValues[key] ?? [])
            }
            update.changeRow(
                clustering: key, marker: writesMarker ? times.marker : nil, changed, timestamp: times.timestamp)
        }
    }

    /// Checks the constraints of key columns, and that an INSERT sets every NOT NULL column.
    func checkKeysAndRequiredColumns() throws(CQLError) {
        if plan.kind == .delete { return }
        let keys = zip(
            plan.table.partitionKey + plan.table.clustering,
            plan.restrictions.partitionKey + plan.restrictions.clustering)
        for (column, restriction) in keys where !column.definition.checks.isEmpty {
            switch restriction {
            case .equal(let expression): try ColumnChecks.check(try expression.evaluate(bindings).bytes, of: column)
            case .isIn(let membership):
                for value in try membership.values(bindings, named: column.name) {
                    try ColumnChecks.check(value, of: column)
                }
            }
        }
        guard plan.kind == .insert else { return }
        let declared: [CompiledColumn] =
            plan.table.definition.isStaticCompact ? plan.table.statics : plan.table.regulars
        for column in declared where column.definition.checks.contains(where: { $0.subject == .notNull }) {
            guard (plan.regularChanges + plan.staticChanges).contains(where: { $0.column === column }) else {
                throw .invalid(message: "Column '\(column.name)' has to be specified as part of this query.")
            }
        }
    }

    /// Returns hidden cells with the clustering values as written, where the key encoding loses information.
    private func writtenKeyCells(_ values: [[UInt8]]) -> [PendingCell] {
        var cells: [PendingCell] = []
        for (value, column) in zip(values, plan.table.clustering) where column.form.hasDecimals {
            // The cell lives as long as the row, regardless of the statement's TTL.
            cells.append(
                PendingCell(
                    column: HiddenColumn.writtenValues, timestamp: times.timestamp, seconds: .max,
                    path: HiddenColumn.path(ofKey: column.definition.position), value: value))
        }
        return cells
    }

    /// Returns a hidden cell with a map key as it was written.
    private func writtenMapKeyCell(_ column: CompiledColumn, path: [UInt8], _ value: [UInt8]) -> PendingCell {
        PendingCell(
            column: HiddenColumn.writtenValues, timestamp: times.timestamp, timeToLive: times.timeToLive,
            seconds: times.expires, path: HiddenColumn.path(of: path, in: column.definition.id), value: value)
    }

    private func deletePartitionOrRange(_ update: inout PartitionUpdate) throws(CQLError) {
        let deletion: Deletion = times.rangeDeletion
        if !plan.restrictions.restrictsClustering { return update.delete(deletion) }
        for slice in try plan.restrictions.slices(plan.table, bindings) {
            update.deleteRange(start: slice.start, end: slice.end, deletion)
        }
    }

    // MARK: Cells

    /// Charges the passes over a stored row: one, plus more for each list change by index or value.
    func addWork(of changes: [ColumnChange], over row: [UInt8]) throws(CQLError) {
        if !row.isEmpty { try bindings.meter.add(row.count * (1 + 2 * changes.count(where: \.needsRead))) }
    }

    func cells(_ changes: [ColumnChange], _ current: (any CurrentRow)?) throws(CQLError) -> [PendingCell] {
        var cells: [PendingCell] = []
        for change in changes {
            var before: (any CurrentRow)? = current
            if change.needsRead, !cells.isEmpty {
                // A list change sees the effects of earlier changes in the same statement.
                try bindings.meter.add(cells: cells[...])
                let stored: any CurrentRow = current ?? StoredRow(now: times.nowSeconds)
                before = try stored.changed(by: cells, timestamp: times.timestamp)
            }
            let start: Int = cells.count
            try add(change, before, to: &cells)
            try bindings.meter.add(cells: cells[start...])
        }
        return cells
    }

    private func liveCell(_ column: CompiledColumn, path: [UInt8]? = nil, _ value: [UInt8]) -> PendingCell {
        PendingCell(
            column: column.definition.id, timestamp: times.timestamp, timeToLive: times.timeToLive,
            seconds: times.expires, path: path, value: value)
    }

    private func tombstone(_ column: CompiledColumn, path: [UInt8]? = nil) -> PendingCell {
        PendingCell(
            column: column.definition.id, timestamp: times.timestamp, seconds: times.nowSeconds, path: path, value: nil)
    }

    /// Deletes a column's existing elements. With `before`, elements written by the same statement survive.
    private func columnDeletion(_ column: CompiledColumn, before: Bool) -> PendingCell {
        PendingCell(
            column: column.definition.id, timestamp: before ? times.timestamp - 1 : times.timestamp,
            seconds: times.nowSeconds, value: nil, isColumnDeletion: true)
    }

    private func add(
        _ change: ColumnChange, _ current: (any CurrentRow)?, to cells: inout [PendingCell]
    ) throws(CQLError) {
        let column = change.column
        switch change.action {
        case .assign(let expression): try assign(expression, column, to: &cells)
        case .append(let expression): try insert(expression, column, atEnd: true, to: &cells)
        case .prepend(let expression): try insert(expression, column, atEnd: false, to: &cells)
        case .add(let expression):
            if let bytes = try expression.evaluate(bindings).bytes { try addElements(bytes, column, to: &cells) }
        case .remove(let expression): try remove(expression, column, current, to: &cells)
        case .assignElement(let key, let value): try assignElement(key, value, column, current, to: &cells)
        case .assignField(let index, let value):
            let path = ModificationExecution.fieldPath(index)
            switch try value.evaluate(bindings) {
            case .unset: break
            case .null: cells.append(tombstone(column, path: path))
            case .bytes(let bytes): cells.append(liveCell(column, path: path, bytes))
            }
        case .deleteElement(let key): try deleteElement(key, column, current, to: &cells)
        case .deleteField(let index): cells.append(tombstone(column, path: ModificationExecution.fieldPath(index)))
        case .delete:
            try ColumnChecks.checkDeletion(of: column)
            cells.append(column.isMultiCell ? columnDeletion(column, before: false) : tombstone(column))
        case .compute(let function, let operands):
            // As in Cassandra, a null on either side leaves the column as it is. So does a single unset operand.
            if operands.count == 1, let index = operands[0].markerIndex, try bindings.value(index) == .unset { return }
            let sum: Expression = .call(function, [.constant(try current?.liveValue(column))] + operands)
            if let result = try sum.evaluate(bindings).bytes { try assign(.constant(result), column, to: &cells) }
        case .count(let expression, let isNegative):
            try addCounterDelta(expression, isNegative: isNegative, column, to: &cells)
        }
    }

    private func assign(
        _ expression: Expression, _ column: CompiledColumn, to cells: inout [PendingCell]
    ) throws(CQLError) {
        let value = try expression.evaluate(bindings)
        if value == .unset { return }
        if !column.definition.checks.isEmpty { try ColumnChecks.check(value.bytes, of: column) }
        if let similarity = column.similarity, let bytes = value.bytes, NearVector(bytes, similarity) == nil {
            throw .invalid(
                message:
                    "Invalid vector for indexed column \(column.name): it contains NaN or infinity, or is all zeros "
                    + "with cosine similarity")
        }
        if let limit = column.textByteLimit, let text = value.bytes {
            try TextIndexCheck.check(text, of: column, limit: limit, bindings.meter)
        }
        guard column.isMultiCell else {
            if let bytes = value.bytes {
                cells.append(liveCell(column, bytes))
            } else {
                cells.append(tombstone(column))
            }
            return
        }
        cells.append(columnDeletion(column, before: true))
        guard let bytes = value.bytes else { return }
        if case .list = column.type {
            try insertElements(bytes, column, atEnd: true, to: &cells)
        } else {
            try addElements(bytes, column, to: &cells)
        }
    }

    private func insert(
        _ expression: Expression, _ column: CompiledColumn, atEnd: Bool, to cells: inout [PendingCell]
    ) throws(CQLError) {
        if let bytes = try expression.evaluate(bindings).bytes {
            try insertElements(bytes, column, atEnd: atEnd, to: &cells)
        }
    }

    private func insertElements(
        _ bytes: [UInt8], _ column: CompiledColumn, atEnd: Bool, to cells: inout [PendingCell]
    ) throws(CQLError) {
        guard let source = listPathSource ?? bindings.timeUUIDs else { return }
        let listPath = ListCellPath(source.next(), atEnd: atEnd)
        for (index, element) in try Membership.elements(bytes).enumerated() {
            cells.append(liveCell(column, path: listPath.path(index), element))
        }
    }

    /// Adds the elements of a set, the entries of a map, or the fields of a user-defined type.
    private func addElements(
        _ bytes: [UInt8], _ column: CompiledColumn, to cells: inout [PendingCell]
    ) throws(CQLError) {
        if column.hasDecimalPaths { try bindings.meter.add(bytes, as: column.type) }
        do throws(DecodingError) {
            switch column.type {
            case .set:
                var reader = try CollectionReader(bytes.span.bytes)
                while let element = try reader.next() {
                    // The path does not keep the scale of decimals.
                    let written: [UInt8] = column.elementForm.hasDecimals ? [UInt8](copying: element) : []
                    cells.append(liveCell(column, path: try path(element, column), written))
                }
            case .map:
                var reader = try CollectionReader(bytes.span.bytes, isMap: true)
                while let key = try reader.next() {
                    let keyPath = try path(key, column)
                    if column.elementForm.hasDecimals {
                        cells.append(writtenMapKeyCell(column, path: keyPath, [UInt8](copying: key)))
                    }
                    guard let value = try reader.next() else { break }
                    cells.append(liveCell(column, path: keyPath, [UInt8](copying: value)))
                }
            case .userDefined(let type, _):
                var reader = TupleReader(bytes.span.bytes)
                for index in type.fieldNames.indices {
                    if let field = try reader.next() {
                        cells.append(
                            liveCell(column, path: ModificationExecution.fieldPath(index), [UInt8](copying: field)))
                    }
                }
            default: break
            }
        } catch {
            throw .invalid(message: "Invalid value for column \(column.name)")
        }
    }

    private func path(_ element: RawSpan, _ column: CompiledColumn) throws(DecodingError) -> [UInt8] {
        var writer = ByteWriter(capacity: element.byteCount + 16)
        do throws(InvalidValue) {
            try ComparableEncoder.append(element, form: column.elementForm, descending: false, to: &writer)
        } catch { throw .invalid(offset: 0, what: "an element of a collection") }
        return writer.array()
    }

    package static func fieldPath(_ index: Int) -> [UInt8] {
        [UInt8(truncatingIfNeeded: index >> 8), UInt8(truncatingIfNeeded: index)]
    }

    private func remove(
        _ expression: Expression, _ column: CompiledColumn, _ current: (any CurrentRow)?, to cells: inout [PendingCell]
    ) throws(CQLError) {
        guard let bytes = try expression.evaluate(bindings).bytes else { return }
        let elements = try Membership.elements(bytes)
        if case .list(let type, _) = column.type {
            let discarded = ValueSet(elements, ByteComparableEncoding(type))
            for element in try current?.listElements(column) ?? [] where discarded.contains(element.value) {
                cells.append(tombstone(column, path: element.path))
            }
            return
        }
        for element in elements {
            if column.hasDecimalPaths { try bindings.meter.add(element, as: column.type.parts[0]) }
            do throws(DecodingError) {
                cells.append(tombstone(column, path: try path(element.span.bytes, column)))
            } catch { throw .invalid(message: "Invalid value for column \(column.name)") }
        }
    }

    private func assignElement(
        _ key: Expression, _ value: Expression, _ column: CompiledColumn, _ current: (any CurrentRow)?,
        to cells: inout [PendingCell]
    ) throws(CQLError) {
        let cellPath: [UInt8] = try elementPath(key, column, current, isDeletion: false)
        switch try value.evaluate(bindings) {
        case .unset: break
        case .null: cells.append(tombstone(column, path: cellPath))
        case .bytes(let bytes):
            cells.append(liveCell(column, path: cellPath, bytes))
            if column.hasDecimalPaths, let written = try key.evaluate(bindings).bytes {
                cells.append(writtenMapKeyCell(column, path: cellPath, written))
            }
        }
    }

    private func deleteElement(
        _ key: Expression, _ column: CompiledColumn, _ current: (any CurrentRow)?, to cells: inout [PendingCell]
    ) throws(CQLError) {
        // An unset index deletes nothing.
        if case .list = column.type, try key.evaluate(bindings) == .unset { return }
        cells.append(tombstone(column, path: try elementPath(key, column, current, isDeletion: true)))
    }

    private func elementPath(
        _ key: Expression, _ column: CompiledColumn, _ current: (any CurrentRow)?, isDeletion: Bool
    ) throws(CQLError) -> [UInt8] {
        let evaluated = try key.evaluate(bindings)
        guard case .list = column.type else {
            guard let bytes = evaluated.bytes else {
                let part: String = column.type.kind == .set ? "set element" : "map key"
                throw .invalid(message: "Invalid \(evaluated == .unset ? "unset" : "null") \(part)")
            }
            if column.hasDecimalPaths { try bindings.meter.add(bytes, as: column.type.parts[0]) }
            do throws(DecodingError) {
                return try path(bytes.span.bytes, column)
            } catch { throw .invalid(message: "Invalid map key for column \(column.name)") }
        }
        guard let bytes = evaluated.bytes, bytes.count == 4 else {
            throw .invalid(
                message: evaluated == .unset
                    ? "Invalid unset value for list index" : "Invalid null value for list index")
        }
        let index = bytes.reduce(Int32(0)) { $0 << 8 | Int32($1) }
        let elements = try current?.listElements(column) ?? []
        if elements.isEmpty {
            throw .invalid(
                message: isDeletion
                    ? "Attempted to delete an element from a list which is null"
                    : "Attempted to set an element on a list which is null")
        }
        guard index >= 0, Int(index) < elements.count else {
            throw .invalid(message: "List index \(index) out of bound, list has size \(elements.count)")
        }
        return elements[Int(index)].path
    }

    /// Adds a counter delta. The leader replica of the write computes the resulting value.
    private func addCounterDelta(
        _ expression: Expression, isNegative: Bool, _ column: CompiledColumn, to cells: inout [PendingCell]
    ) throws(CQLError) {
        let value = try expression.evaluate(bindings)
        if value == .unset { return }
        guard let bytes = value.bytes, bytes.count == 8 else {
            throw .invalid(message: "Invalid null value for counter increment/decrement")
        }
        let amount = bytes.reduce(Int64(0)) { $0 << 8 | Int64($1) }
        if isNegative, amount == .min {
            throw .invalid(
                message: "The negation of \(amount) overflows supported counter precision (signed 8 bytes integer)")
        }
        cells.append(
            PendingCell(
                column: column.definition.id, timestamp: times.timestamp,
                value: SelectorEvaluation.bigint(isNegative ? -amount : amount), isCounter: true))
    }
}

/// Generates cell paths for new list elements, which sort after (or before) all earlier paths.
package struct ListCellPath: Sendable {
    private let high: UInt64
    private let low: UInt64

    package init(_ identifier: UUID, atEnd: Bool) {
        let time: UInt64 = identifier.timestamp
        self.high = atEnd ? (1 << 63) | time : (1 << 63) - 1 - time
        self.low = identifier.low & 0xFF_FFFF_FFFF
    }

    package func path(_ index: Int) -> [UInt8] {
        var writer = ByteWriter(capacity: 16)
        writePath(index, to: &writer)
        return writer.array()
    }

    func writePath(_ index: Int, to writer: inout ByteWriter) {
        writer.write(high)
        writer.write(UInt64(truncatingIfNeeded: index) << 40 | low)
    }
}
