import CQL
import Coordination
import DataModel
import Primitives

/// Guardrails on INSERT, UPDATE and DELETE. Sizes are counted as in Cassandra, so that its thresholds mean the same here.
extension GuardrailCheck {
    /// The size of one element's cell.
    private struct Element {
        let pathByteCount: Int
        let valueByteCount: Int
    }

    static let termGuardrails: [ThresholdGuardrail] = [.stringTermSize, .frozenTermSize, .vectorTermSize]
    /// The path of a list element is a time UUID.
    static let listPathByteCount: Int = 16

    /// - Parameters:
    ///   - bindings: the step's bindings, with a work meter that the write itself does not use.
    ///   - now: the node's clock, in microseconds since 1970.
    mutating func write(_ step: ModificationExecution, _ bindings: Bindings, now: Int64) throws(CQLError) {
        let plan: ModificationPlan = step.plan
        if plan.timestamp != nil {
            try use(.userTimestamps)
            try checkTimestamp(Int(step.times.timestamp), now: Int(now), plan.table)
        }
        try checkPartitionProduct(plan.restrictions, plan.table, bindings)
        try checkClusteringProduct(plan.restrictions, plan.table, bindings)
        let checksTerms: Bool =
            !plan.table.indexes.isEmpty && GuardrailCheck.termGuardrails.contains(where: settings.isSet)
        let checksSizes: Bool = [.columnValueSize, .collectionSize, .itemsPerCollection].contains(where: settings.isSet)
        for change in plan.staticChanges + plan.regularChanges {
            if change.needsRead, !change.isComputed {
                try use(.listReadBeforeWrite, as: "\(change.listOperation) requiring read before write")
            }
            if checksSizes || checksTerms { try checkSizes(change, plan.table, bindings) }
        }
        if checksTerms, plan.kind != .delete { try checkKeyTerms(plan, bindings) }
    }

    /// Checks the results of a conditional write's additions, which are known only when the rows have been read.
    mutating func computedValues(of work: PartitionWork, over stored: StoredPartition) throws(CQLError) {
        for step in work.steps {
            for change in step.plan.staticChanges + step.plan.regularChanges where change.isComputed {
                let rows: [[UInt8]?] =
                    change.column.kind == .static
                    ? [stored.staticRow] : try step.clusteringKeys().map { stored.rows[$0] }
                for row in rows {
                    for cell in try step.cells([change], stored.current(row, now: step.times.nowSeconds)) {
                        if let value = cell.value { try checkValue(value, change.column, work.table) }
                    }
                }
            }
        }
    }

    private mutating func checkTimestamp(_ timestamp: Int, now: Int, _ table: CompiledTable) throws(CQLError) {
        let isAhead: Bool = timestamp > now
        let guardrail: ThresholdGuardrail = isAhead ? .maximumTimestamp : .minimumTimestamp
        let distance: Int = Int(clamping: UInt(bitPattern: isAhead ? timestamp &- now : now &- timestamp))
        guard let (limit, isFailure) = settings.violatedThreshold(guardrail, distance) else { return }
        try report(
            guardrail.violation(table.name, timestamp, isAhead ? now &+ limit : now &- limit, isFailure: isFailure))
    }

    private mutating func checkSizes(_ change: ColumnChange, _ table: CompiledTable, _ bindings: Bindings)
        throws(CQLError)
    {
        let column: CompiledColumn = change.column
        let isList: Bool = column.type.kind == .list
        switch change.action {
        case .assign(let value), .append(let value), .prepend(let value), .add(let value):
            if let bytes = try value.evaluate(bindings).bytes { try checkValue(bytes, column, table) }
        case .assignElement(let key, let value):
            let path: Int = isList ? GuardrailCheck.listPathByteCount : try key.evaluate(bindings).bytes?.count ?? 0
            try checkCell(
                Element(pathByteCount: path, valueByteCount: try value.evaluate(bindings).bytes?.count ?? 0), column,
                table)
        case .assignField(_, let value), .deleteElement(let value):
            if !isList { try limit(.columnValueSize, try value.evaluate(bindings).bytes?.count ?? 0, of: column.name) }
        case .remove(let keys):
            guard !isList, let bytes = try keys.evaluate(bindings).bytes else { break }
            for key in try Membership.elements(bytes) { try limit(.columnValueSize, key.count, of: column.name) }
        case .deleteField, .delete, .count, .compute: break
        }
    }

    private mutating func checkValue(_ bytes: [UInt8], _ column: CompiledColumn, _ table: CompiledTable)
        throws(CQLError)
    {
        var cells: [Element] = [Element(pathByteCount: 0, valueByteCount: bytes.count)]
        let isCollection: Bool = CollectionSize.applies(to: column.type)
        if !bytes.isEmpty, isCollection || column.isMultiCell {
            let elements: [Element] = try GuardrailCheck.elements(bytes, column)
            if isCollection { try limit(.itemsPerCollection, elements.count, of: column.name) }
            if column.isMultiCell { cells = elements }
        }
        var size: CollectionSize = CollectionSize()
        for cell in cells {
            try checkCell(cell, column, table)
            size.addCell(byteCount: cell.pathByteCount + cell.valueByteCount)
        }
        if isCollection { try limit(.collectionSize, size.byteCount, of: column.name) }
    }

    private static func elements(_ bytes: [UInt8], _ column: CompiledColumn) throws(CQLError) -> [Element] {
        var elements: [Element] = []
        do throws(DecodingError) {
            if column.type.kind == .userDefined {
                var reader: TupleReader = TupleReader(bytes.span.bytes)
                for _ in column.type.parts {
                    if let field = try reader.next() {
                        elements.append(Element(pathByteCount: 0, valueByteCount: field.byteCount))
                    }
                }
                return elements
            }
            var reader: CollectionReader = try CollectionReader(bytes.span.bytes, isMap: column.type.kind == .map)
            while let first = try reader.next() {
                var (path, value): (Int, Int) = (first.byteCount, 0)
                if column.type.kind == .list { (path, value) = (listPathByteCount, path) }
                if column.type.kind == .map, let second = try reader.next() { value = second.byteCount }
                elements.append(Element(pathByteCount: path, valueByteCount: value))
            }
        } catch { throw .invalid(message: "Invalid value for column \(column.name)") }
        return elements
    }

    private mutating func checkCell(_ cell: Element, _ column: CompiledColumn, _ table: CompiledTable) throws(CQLError)
    {
        try limit(.columnValueSize, cell.valueByteCount, of: column.name)
        try limit(.columnValueSize, cell.pathByteCount, of: column.name)
        try checkTerms(cell, column, table)
    }

    private mutating func checkTerms(_ cell: Element, _ column: CompiledColumn, _ table: CompiledTable) throws(CQLError)
    {
        for index in table.indexes where index.column === column && index.definition.family == .attached {
            let byteCount: Int =
                switch index.definition.part {
                case .keys: cell.pathByteCount
                case .values where column.type.kind != .set: cell.valueByteCount
                default: cell.pathByteCount + cell.valueByteCount
                }
            let isFrozen: Bool = !column.isMultiCell && !column.type.parts.isEmpty
            try limit(
                index.isVectorIndex ? .vectorTermSize : isFrozen ? .frozenTermSize : .stringTermSize, byteCount,
                of: column.name)
        }
    }

    private mutating func checkKeyTerms(_ plan: ModificationPlan, _ bindings: Bindings) throws(CQLError) {
        let table: CompiledTable = plan.table
        for (column, restriction) in zip(
            table.partitionKey + table.clustering, plan.restrictions.partitionKey + plan.restrictions.clustering)
        where !column.definition.indexes.isEmpty {
            for value in try Restrictions.choices(.column(restriction), [column], bindings).joined() {
                try checkTerms(Element(pathByteCount: 0, valueByteCount: value.count), column, table)
            }
        }
    }
}

extension ColumnChange {
    fileprivate var listOperation: String {
        switch action {
        case .assignElement: "Setting of list items by index"
        case .deleteElement: "Removal of list items by index"
        default: "Removal of list items"
        }
    }
}
