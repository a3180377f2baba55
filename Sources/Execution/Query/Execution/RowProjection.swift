import DataModel
import Primitives
import Storage

/// Writes the columns of uniform rows into a result directly from their bytes. `RowSlots` handles other rows.
///
/// Hot: runs once per returned row. It retains nothing and allocates nothing.
final class RowProjection {
    private struct Output {
        enum Source { case cell, wholeKey, loneClustering, keyComponent }

        let source: Source
        let column: UInt16
        let kind: ValueKind
        let isDescending: Bool
    }

    /// The location of a column's value. Valid only if `generation` is that of the current row.
    private struct Value {
        var start: UnsafeRawPointer
        var byteCount = 0
        var generation = 0
    }

    private let columns: [CompiledColumn]
    private let position: CurrentPosition
    private let outputs: UnsafeMutableBufferPointer<Output>
    /// Indexed by column ID.
    private let values: UnsafeMutableBufferPointer<Value>
    /// The expected header of each selected cell, little-endian, followed by `endOfHeaders`, which matches no cell.
    private let cellHeaders: UnsafeMutablePointer<UInt64>
    private static var endOfHeaders: UInt64 { .max }
    private var generation = 0
    /// The number of leading key columns, if they are followed by all regular columns in storage order.
    private let leadingKeyCount: Int?

    /// Returns nil unless the columns are distinct, and each is a key or a value that is returned exactly as stored.
    ///
    /// - Parameter position: decodes composite keys. It is not on a valid row afterwards.
    init?(_ columns: [CompiledColumn], _ position: CurrentPosition) {
        let table: CompiledTable = position.table
        let ids: [UInt16] = columns.filter { !$0.isPrimaryKey }.map(\.definition.id)
        guard !table.keepsWrittenKeys, !table.isCounter, table.regulars.allSatisfy({ $0.droppedAt == .min }),
            columns.allSatisfy({ $0.isPrimaryKey || $0.kind == .regular && !$0.isMultiCell && !$0.mayBeUnordered }),
            Set(columns.map(ObjectIdentifier.init)).count == columns.count
        else { return nil }
        self.columns = columns
        self.position = position
        self.outputs = .allocate(capacity: columns.count)
        self.values = .allocate(capacity: Int(ids.max() ?? 0) + 1)
        values.initialize(repeating: Value(start: ("nowhere" as StaticString).utf8Start))
        self.cellHeaders = .allocate(capacity: ids.count + 1)
        unsafe cellHeaders.initialize(
            from: ids.map { UInt64($0.byteSwapped) } + [RowProjection.endOfHeaders], count: ids.count + 1)
        let keyCount: Int = columns.prefix(while: \.isPrimaryKey).count
        let isWhole: Bool = keyCount + ids.count == columns.count && ids.count == table.regulars.count
        self.leadingKeyCount = isWhole && !ids.isEmpty && ids == ids.sorted() ? keyCount : nil
        for (index, column) in columns.enumerated() {
            let source: Output.Source =
                switch column.kind {
                case .partitionKey: table.partitionKey.count == 1 ? .wholeKey : .keyComponent
                case .clustering: table.clustering.count == 1 ? .loneClustering : .keyComponent
                case .regular, .static: .cell
                }
            outputs[index] = Output(
                source: source, column: column.definition.id, kind: column.form.kind,
                isDescending: column.definition.isDescending)
        }
    }

    deinit {
        outputs.deallocate()
        values.deallocate()
        cellHeaders.deallocate()
    }

    /// Appends as many leading rows as possible and returns their number.
    ///
    /// - Parameter key: the partition key of all rows, or nil if each row has its own.
    func write(
        _ rows: UnsafeBufferPointer<RowBatch.Row>, key: UnsafeRawBufferPointer?, to writer: inout ByteWriter,
        byteLimit: Int
    ) throws(DecodingError) -> Int {
        var index = 0
        while index < rows.count, writer.count < byteLimit {
            if let leadingKeyCount, leadingKeyCount <= 1 {
                index &+= copyRows(UnsafeBufferPointer(rebasing: rows[index...]), key, &writer)
                if index == rows.count { break }
            }
            guard
                try write(
                    key: key ?? rows[index].key, clustering: rows[index].clustering, rows[index].body, to: &writer)
            else { break }
            index &+= 1
        }
        return index
    }

    /// Appends complete rows with at most one leading key column, as many as fit in the writer's capacity.
    @inline(never)
    private func copyRows(
        _ rows: UnsafeBufferPointer<RowBatch.Row>, _ key: UnsafeRawBufferPointer?, _ writer: inout ByteWriter
    ) -> Int {
        let first: Output = outputs[0]
        switch first.source {
        case .cell: return copyRows(rows, &writer) { _, room in room }
        case .wholeKey where key == nil:
            return copyRows(rows, &writer) { row, room in
                var room: ReservedBytes = room
                room.put(Int32(truncatingIfNeeded: row.keyByteCount))
                room.putKey(row.keyStart, count: row.keyByteCount)
                return room
            }
        case .loneClustering where first.kind == .timestamp || first.kind == .bigint:
            let mask: UInt64 = first.isDescending ? .max : 0
            return copyRows(rows, &writer) { row, room in
                ComparableDecoder.decodeLoneInteger(
                    row.clusteringStart, row.clusteringByteCount, mask: mask, into: room)
            }
        case .loneClustering:
            return copyRows(rows, &writer) { row, room in
                ComparableDecoder.decodeLone(
                    row.clustering, kind: first.kind, descending: first.isDescending, into: room)
            }
        case .wholeKey, .keyComponent: return 0
        }
    }

    @inline(__always)
    private func copyRows(
        _ rows: UnsafeBufferPointer<RowBatch.Row>, _ writer: inout ByteWriter,
        putKey: (RowBatch.Row, ReservedBytes) -> ReservedBytes?
    ) -> Int {
        // A constant cell count lets the compiler unroll the loop.
        switch outputs.count &- (leadingKeyCount ?? 0) {
        case 1: copyRows(rows, of: 1, &writer, putKey)
        case 2: copyRows(rows, of: 2, &writer, putKey)
        case 3: copyRows(rows, of: 3, &writer, putKey)
        case 4: copyRows(rows, of: 4, &writer, putKey)
        case 5: copyRows(rows, of: 5, &writer, putKey)
        case 6: copyRows(rows, of: 6, &writer, putKey)
        case let cellCount: copyRows(rows, of: cellCount, &writer, putKey)
        }
    }

    @inline(__always)
    private func copyRows(
        _ rows: UnsafeBufferPointer<RowBatch.Row>, of cellCount: Int, _ writer: inout ByteWriter,
        _ putKey: (RowBatch.Row, ReservedBytes) -> ReservedBytes?
    ) -> Int {
        let spare: Int = 20 &+ cellCount &* RowProjection.maximumCellByteCount
        var room: ReservedBytes = writer.room(for: spare)
        let end: UnsafeMutableRawPointer = unsafe room.place + (writer.capacityByteCount &- writer.count &- spare)
        let cellHeaders = UnsafePointer<UInt64>(self.cellHeaders)
        guard let first = rows.baseAddress else { return 0 }
        var row: UnsafePointer<RowBatch.Row> = first
        while unsafe row < first + rows.count,
            unsafe room.place + row.pointee.keyByteCount + row.pointee.bodyByteCount <= end,
            let keyed = unsafe putKey(row.pointee, room),
            let filled = unsafe RowProjection.copyCells(cellCount, of: row, cellHeaders, keyed)
        {
            room = filled
            unsafe row += 1
        }
        writer.take(room)
        return unsafe row - first
    }

    /// Appends a row. Returns false, without writing, if the row is not uniform or may be dead.
    func write(
        key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer,
        to writer: inout ByteWriter
    ) throws(DecodingError) -> Bool {
        if let leadingKeyCount, let cells = body.baseAddress, RowProjection.mayBeCopied(cells, body.count) {
            let start: Int = writer.count
            for index in 0..<leadingKeyCount { try writeKey(index, key, clustering, &writer) }
            if let filled = RowProjection.copyCells(cells, body.count, cellHeaders, writer.room(for: body.count)) {
                writer.take(filled)
                return true
            }
            writer.truncate(to: start)
        }
        return try writeSelectedCells(key, clustering, body, &writer)
    }

    /// Guesses from the first cell whether all cells are short.
    @inline(__always)
    private static func mayBeCopied(_ body: UnsafeRawPointer, _ byteCount: Int) -> Bool {
        guard byteCount >= 13, unsafe body.load(as: UInt8.self) <= RowFlags.marker.rawValue else { return false }
        return unsafe body.load(fromByteOffset: 12, as: UInt8.self) < 0x80
    }

    /// Copies all cells at once, then overwrites each short cell's 4-byte header with the protocol's 4-byte length.
    ///
    /// - Returns: the remaining space, or nil unless the row has exactly the expected cells and all are short.
    @inline(__always)
    private static func copyCells(
        _ body: UnsafeRawPointer, _ byteCount: Int, _ cellHeaders: UnsafePointer<UInt64>, _ room: ReservedBytes
    ) -> ReservedBytes? {
        guard mayBeCopied(body, byteCount) else { return nil }
        var (cell, room, expected) = (room.place, room, cellHeaders)
        room.put(unsafe body + 9, count: byteCount &- 9)
        let last: UnsafeMutableRawPointer = unsafe room.place - 4
        repeat {
            // The header is column, flags, length. After XOR with the expected column, only a short length may remain.
            let rest: UInt64 =
                unsafe UInt64(UInt32(littleEndian: cell.loadUnaligned(as: UInt32.self))) ^ expected.pointee
            guard rest & ~0x7F00_0000 == 0 else { return nil }
            unsafe cell.storeBytes(of: UInt32(truncatingIfNeeded: rest).littleEndian, as: UInt32.self)
            unsafe cell += 4 &+ Int(rest >> 24)
            unsafe expected += 1
        } while unsafe cell <= last
        guard unsafe cell == room.place, unsafe expected.pointee == endOfHeaders else { return nil }
        return room
    }

    /// A cell header plus the largest length that its last byte can encode.
    private static var maximumCellByteCount: Int { 4 + 255 }

    /// Copies all cells with one final check instead of two per cell. An unexpected row makes the walk overshoot, so
    /// `room` must have `maximumCellByteCount` spare bytes per cell.
    @inline(__always)
    private static func copyCells(
        _ count: Int, of row: UnsafePointer<RowBatch.Row>, _ cellHeaders: UnsafePointer<UInt64>, _ room: ReservedBytes
    ) -> ReservedBytes? {
        let (body, byteCount): (UnsafeRawPointer, Int) = unsafe (row.pointee.bodyStart, row.pointee.bodyByteCount &- 9)
        guard UInt(bitPattern: byteCount) <= UInt(bitPattern: count &* (4 + 0x7F)),
            unsafe body.load(as: UInt8.self) <= RowFlags.marker.rawValue
        else { return nil }
        var (cell, room, combinedBits) = (room.place, room, UInt32(0))
        room.put(unsafe body + 9, count: byteCount)
        for index in 0..<count {
            let header = UInt32(littleEndian: unsafe cell.loadUnaligned(as: UInt32.self))
            let rest: UInt32 = header ^ UInt32(truncatingIfNeeded: unsafe cellHeaders[index])
            unsafe cell.storeBytes(of: rest.littleEndian, as: UInt32.self)
            combinedBits |= rest
            unsafe cell += 4 &+ Int(rest >> 24)
        }
        guard unsafe cell == room.place, combinedBits & ~0x7F00_0000 == 0 else { return nil }
        return room
    }

    @inline(never)
    private func writeSelectedCells(
        _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer,
        _ writer: inout ByteWriter
    ) throws(DecodingError) -> Bool {
        guard var row = UniformRow(body) else { return false }
        generation &+= 1
        let (values, generation): (UnsafeMutableBufferPointer<Value>, Int) = (values, generation)
        while row.next() {
            guard row.column < values.count else { continue }
            values[row.column] = Value(start: row.value, byteCount: row.valueByteCount, generation: generation)
        }
        // Without a row marker, all its cells may belong to dropped columns. The last value is of a selected one.
        guard row.isAtEnd,
            row.hasMarker || values[values.count &- 1].generation == generation && values.count > 1
                || outputs.contains(where: { $0.source == .cell && values[Int($0.column)].generation == generation })
        else { return false }
        for index in outputs.indices {
            guard outputs[index].source == .cell else {
                try writeKey(index, key, clustering, &writer)
                continue
            }
            let value: Value = values[Int(outputs[index].column)]
            var room: ReservedBytes = writer.room(for: 4 &+ value.byteCount)
            room.put(Int32(truncatingIfNeeded: value.generation == generation ? value.byteCount : -1))
            if value.generation == generation { room.put(value.start, count: value.byteCount) }
            writer.take(room)
        }
        return true
    }

    @inline(__always)
    private func writeKey(
        _ index: Int, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer, _ writer: inout ByteWriter
    ) throws(DecodingError) {
        var room: ReservedBytes = writer.room(for: 20 &+ key.count)
        if outputs[index].source == .wholeKey {
            room.put(Int32(truncatingIfNeeded: key.count))
            room.put(key)
            writer.take(room)
        } else if outputs[index].source == .loneClustering,
            let filled = ComparableDecoder.decodeLone(
                clustering, kind: outputs[index].kind, descending: outputs[index].isDescending, into: room)
        {
            writer.take(filled)
        } else {
            try writeKeyComponent(index, key, clustering, &writer)
        }
    }

    @inline(never)
    private func writeKeyComponent(
        _ index: Int, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer, _ writer: inout ByteWriter
    ) throws(DecodingError) {
        // Adjacent key columns share one decoding.
        if index == 0 || outputs[index &- 1].source != .keyComponent { position.enterKeys(key, clustering) }
        try position.write(columns[index], to: &writer)
    }
}

extension ReservedBytes {
    /// Most keys are numbers or UUIDs, and two overlapping moves cost less than a call.
    @inline(__always)
    fileprivate mutating func putKey(_ start: UnsafeRawPointer, count: Int) {
        guard UInt(bitPattern: count &- 8) <= 8 else { return put(start, count: count) }
        unsafe place.copyMemory(from: start, byteCount: 8)
        unsafe (place + (count &- 8)).copyMemory(from: start + (count &- 8), byteCount: 8)
        unsafe place += count
    }
}
