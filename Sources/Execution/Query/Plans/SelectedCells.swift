import DataModel
import Primitives
import Storage

/// The parts of its table's columns that a SELECT evaluates. Neither storage nor `RowSlots` needs to produce the rest.
struct SelectedCells: Sendable {
    /// The wanted part of each column, by slot.
    struct Parts: Sendable {
        let statics: [CellSelection.Part]
        let regulars: [CellSelection.Part]
    }

    private let table: CompiledTable
    private var whole: Set<UInt16>
    /// The bounds of the selected elements of other columns. Each is a constant or a marker, and null means no limit.
    private var bounds: [UInt16: [(first: Expression, last: Expression)]] = [:]
    /// Nil if the parts depend on bound values.
    private var fixed: Parts?
    /// Whether some elements of multi-cell columns are not wanted.
    private(set) var skipsElements: Bool = false

    /// Returns nil if all stored cells are needed, as they are for the liveness of a view's rows.
    ///
    /// - Parameter columns: what the statement evaluates besides its selectors.
    init?(_ selectors: [CompiledSelector], and columns: [CompiledColumn], of table: CompiledTable) {
        self.table = table
        self.whole = Set(columns.filter { !$0.isPrimaryKey }.map(\.definition.id))
        for selector in selectors { add(selector) }
        // Each element is compared with every bound, which the work limit of a statement does not count.
        whole.formUnion(bounds.filter { $0.value.count > 64 }.keys)
        let partial: [CompiledColumn] = (table.statics + table.regulars).filter { !whole.contains($0.definition.id) }
        if partial.isEmpty && table.definition.droppedColumns.isEmpty || table.views.isView { return nil }
        skipsElements = partial.contains(where: \.isMultiCell)
        if bounds.values.joined().allSatisfy({ $0.first.isConstant && $0.last.isConstant }) { fixed = parts(nil) }
    }

    private mutating func add(_ selector: CompiledSelector) {
        guard case .call(let function, let arguments) = selector else {
            return whole.formUnion(selector.columns.filter { !$0.isPrimaryKey }.map(\.definition.id))
        }
        if function.selectsElements, case .column(let column) = arguments[0], column.isMultiCell,
            !column.elementForm.hasUnorderedParts,
            case .term(let first) = arguments[1], case .term(let last)? = arguments.last,
            [first, last].allSatisfy({ $0.isConstant || $0.markerIndex != nil })
        {
            bounds[column.definition.id, default: []].append((first, last))
        } else {
            for argument in arguments { add(argument) }
        }
    }

    var usesMarkers: Bool { fixed == nil }

    func parts(_ bindings: Bindings?) -> Parts {
        fixed
            ?? Parts(
                statics: table.statics.map { part(of: $0, bindings) },
                regulars: table.regulars.map { part(of: $0, bindings) })
    }

    func selection(_ bindings: Bindings) -> CellSelection {
        let parts: Parts = parts(bindings)
        let columns: [CellSelection.Column] = zip(table.statics + table.regulars, parts.statics + parts.regulars).map {
            CellSelection.Column(id: $0.definition.id, part: $1, droppedAt: $0.droppedAt)
        }
        return CellSelection(columns, nowSeconds: bindings.nowSeconds)
    }

    private func part(of column: CompiledColumn, _ bindings: Bindings?) -> CellSelection.Part {
        func path(_ bound: Expression) throws -> [UInt8]? {
            let key: [UInt8]? =
                if case .constant(let bytes) = bound { bytes } else {
                    try bindings.flatMap { try bound.evaluate($0).bytes }
                }
            guard let key else { return nil }
            var writer = ByteWriter(capacity: key.count + 8)
            try ComparableEncoder.append(key.span.bytes, form: column.elementForm, descending: false, to: &writer)
            return writer.array()
        }
        if whole.contains(column.definition.id) { return .everything }
        guard let all = bounds[column.definition.id] else { return .nothing }
        // The selector reports an invalid key when it is evaluated.
        let paths: [CellSelection.Paths]? = try? all.map {
            CellSelection.Paths(first: try path($0.first) ?? [], last: try path($0.last))
        }
        return paths.map(CellSelection.Part.elements) ?? .everything
    }
}

extension SelectRun {
    /// Returns what a cursor of this run has to read of large rows, or nil for everything.
    @inline(__always)
    func selection(in table: TableStore) -> CellSelection? { table.hasLargeRows ? selection : nil }

    var selection: CellSelection? { plan.cells?.selection(bindings) }

    /// Limits the elements that are decoded to the selected ones.
    func selectElements() {
        guard let parts = plan.cells?.parts(bindings) else { return }
        (position.statics.wanted, position.regulars.wanted) = (parts.statics, parts.regulars)
    }
}
