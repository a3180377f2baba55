package import CQL
package import DataModel
import Primitives

/// `writetime`, `maxwritetime` or `ttl` of a column or of a part of its value.
///
/// Each cell of a multi-cell column has its own time. All parts of any other value share the time of its single cell.
package struct CellTimes: Sendable {
    /// A step from a value to one of its parts.
    package enum Step: Sendable {
        /// The field's index, and the selector of its value.
        case field(Int, CompiledSelector)
        /// The collection and its type, the element's key, and the selector of the element.
        case element(CompiledSelector, CQLType, key: CompiledSelector, part: CompiledSelector)
        case slice(CompiledSelector, CQLType, from: CompiledSelector, to: CompiledSelector, part: CompiledSelector)
    }

    private enum Times {
        case none
        case one(Int64?)
        case many([Int64?])
    }

    package let attribute: CellAttribute
    package let column: CompiledColumn
    package let steps: [Step]
    /// Whether lists of times are withheld, since their lengths are those of masked collections.
    var isMasked: Bool = false

    /// These times with column masks applied, because the times reveal which elements exist.
    var masked: CellTimes {
        let steps: [Step] = steps.map { step in
            switch step {
            case .field(let index, let part): .field(index, part.masked)
            case .element(let collection, let type, let key, let part):
                .element(collection.masked, type, key: key, part: part.masked)
            case .slice(let collection, let type, let from, let to, let part):
                .slice(collection.masked, type, from: from, to: to, part: part.masked)
            }
        }
        return CellTimes(attribute: attribute, column: column, steps: steps, isMasked: column.mask != nil)
    }

    package func value(_ position: CurrentPosition, _ bindings: Bindings) throws -> [UInt8]? {
        var times: Times = try columnTimes(position, bindings)
        for step in steps { times = try narrow(step, times, position, bindings) }
        switch times {
        case .none: return nil
        case .one(let time): return time.map(bytes)
        case .many(let times):
            if times.isEmpty { return nil }
            if attribute == .maxWriteTime { return times.compactMap { $0 }.max().map(bytes) }
            if isMasked { return nil }
            var writer = ByteWriter()
            writer.write(Int32(truncatingIfNeeded: times.count))
            for time in times {
                if let time { writer.writeElement(bytes(time).span.bytes) } else { writer.writeNullElement() }
            }
            return writer.array()
        }
    }

    /// Appends the time of a single-cell column as the protocol's [bytes].
    func write(_ position: CurrentPosition, _ bindings: Bindings, to writer: inout ByteWriter) {
        let cell: SlotValue = position.cell(column)
        guard cell.hasValue, let time = time(timestamp: cell.timestamp, expires: cell.expires, bindings) else {
            return writer.write(Int32(-1))
        }
        writer.write(Int32(attribute == .timeToLive ? 4 : 8))
        if attribute == .timeToLive { writer.write(Int32(clamping: time)) } else { writer.write(time) }
    }

    private func bytes(_ time: Int64) -> [UInt8] {
        attribute == .timeToLive ? SelectorEvaluation.int(Int32(clamping: time)) : SelectorEvaluation.bigint(time)
    }

    private func columnTimes(_ position: CurrentPosition, _ bindings: Bindings) throws -> Times {
        guard column.isMultiCell else {
            let cell = position.cell(column)
            guard cell.hasValue else { return .none }
            return .one(time(timestamp: cell.timestamp, expires: cell.expires, bindings))
        }
        var times: [Int64?] = []
        var fieldCount = 0
        if case .userDefined(let definition, _) = column.type { fieldCount = definition.fieldNames.count }
        try position.visitCells(of: column, now: bindings.nowSeconds) { cell, field in
            // Fields that were never written have no time.
            while fieldCount > 0, times.count < field { times.append(nil) }
            times.append(time(timestamp: cell.timestamp, expires: cell.isExpiring ? cell.seconds : .max, bindings))
        }
        if times.isEmpty { return .none }
        while times.count < fieldCount { times.append(nil) }
        return .many(times)
    }

    private func time(timestamp: Int64, expires: Int64, _ bindings: Bindings) -> Int64? {
        guard attribute == .timeToLive else { return timestamp }
        return expires == .max ? nil : expires - bindings.nowSeconds
    }

    private func narrow(_ step: Step, _ times: Times, _ position: CurrentPosition, _ bindings: Bindings) throws -> Times
    {
        switch step {
        case .field(let index, let part):
            guard case .many(let all) = times else {
                return try SelectorEvaluation.value(part, position, bindings, []) == nil ? .none : times
            }
            return all.indices.contains(index) ? .one(all[index]) : .none
        case .element(let collection, let type, let key, let part):
            let keyValue = try SelectorEvaluation.value(key, position, bindings, [])
            // Evaluating the part rejects a null or unset key.
            if keyValue == nil { _ = try SelectorEvaluation.value(part, position, bindings, []) }
            guard let range = try elementIndexes(collection, type, keyValue, keyValue, position, bindings) else {
                return .none
            }
            guard case .many(let all) = times else { return times }
            return all.indices.contains(range.lowerBound) ? .one(all[range.lowerBound]) : .none
        case .slice(let collection, let type, let from, let to, let part):
            let lower = try SelectorEvaluation.value(from, position, bindings, [])
            let upper = try SelectorEvaluation.value(to, position, bindings, [])
            if lower == nil || upper == nil { _ = try SelectorEvaluation.value(part, position, bindings, []) }
            guard let range = try elementIndexes(collection, type, lower, upper, position, bindings) else {
                return .none
            }
            guard case .many(let all) = times else { return times }
            return .many(Array(all[range.clamped(to: 0..<all.count)]))
        }
    }

    /// Returns the indexes of the elements between two keys, or nil if there are none.
    private func elementIndexes(
        _ collection: CompiledSelector, _ type: CQLType, _ from: [UInt8]?, _ to: [UInt8]?, _ position: CurrentPosition,
        _ bindings: Bindings
    ) throws -> Range<Int>? {
        guard let value = try SelectorEvaluation.value(collection, position, bindings, []),
            let keyType = type.parts.first
        else { return nil }
        let keys: [[UInt8]] =
            type.kind == .map ? try ScalarFunction.entries(value).map(\.key) : try Membership.elements(value)
        let form = ByteComparableEncoding(keyType)
        let matching: [Int] = keys.indices.filter { ScalarFunction.isBetween(keys[$0], from, to, form) }
        guard let first = matching.first, let last = matching.last else { return nil }
        return first..<(last + 1)
    }
}

extension CurrentPosition {
    /// Calls `body` with each live cell of a multi-cell column in order, and its field index if the column is a UDT.
    func visitCells(of column: CompiledColumn, now: Int64, _ body: (Cell, Int) -> Void) throws(DecodingError) {
        let slots: RowSlots = column.kind == .static ? statics : regulars
        let bytes: UnsafeRawBufferPointer = slots.rowBytes
        guard bytes.count > 0 else { return }
        var reader = try RowReader(unsafe RawSpan(_unsafeBytes: bytes))
        while let cell = try reader.next() {
            guard cell.column == column.definition.id, cell.timestamp > column.droppedAt, cell.flags.contains(.path),
                cell.isLive(at: now)
            else { continue }
            let path = UnsafeRawBufferPointer(
                rebasing: bytes[cell.pathOffset..<(cell.pathOffset + cell.pathByteCount)])
            body(cell, path.count == 2 ? Int(path[0]) << 8 | Int(path[1]) : 0)
        }
    }
}
