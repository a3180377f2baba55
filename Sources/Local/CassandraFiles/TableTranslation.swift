package import DataModel
package import Primitives

/// Translates the rows of a Cassandra SSTable into Martlet's row encoding for a table, preserving their timestamps.
///
/// It is a pure value, created once per SSTable and table.
package struct TableTranslation: Sendable {
    package let table: TableDefinition
    private let keyEncodings: [ByteComparableEncoding]
    private let clusteringEncodings: [(form: ByteComparableEncoding, isDescending: Bool)]
    private let statics: [ColumnTarget]
    private let regulars: [ColumnTarget]
    /// Compact tables without clustering columns store their single row as static columns.
    private let isStaticRowTheRow: Bool
    /// Whether the table is declared without clustering columns and the file has a hidden one.
    private let hasHiddenClustering: Bool
    /// Whether null sorts first in descending columns too, as it does in Cassandra.
    private let sortsNullFirst: Bool
    private let unsignedTimePositions: [Int]
    private let isCassandra3: Bool

    private static let dynamicColumns: UnsupportedContents = UnsupportedContents(
        "rows with a clustering key, such as Thrift's dynamic columns, and the table has no clustering column",
        advice: "Import it into a table with the columns that Cassandra shows after DROP COMPACT STORAGE.")

    /// - Parameter droppedAt: column drop times in microseconds, in addition to those that the table records.
    /// - Throws: a sentence that describes the mismatch.
    package init(
        _ table: TableDefinition, from header: SerializationHeader, droppedAt: [String: Int64] = [:]
    ) throws(InvalidValue) {
        self.table = table
        self.keyEncodings = table.partitionKey.map { ByteComparableEncoding($0.type) }
        self.clusteringEncodings = table.clustering.map { (ByteComparableEncoding($0.type), $0.isDescending) }
        self.unsignedTimePositions = header.unsignedTimePositions
        self.isCassandra3 = header.format.isCassandra3
        guard !header.regulars.contains(where: { $0.name.isEmpty && $0.type.isCollection }) else {
            throw InvalidValue("it has Thrift super columns. Export this table with COPY TO instead.")
        }
        // An SSTable that contains only partition tombstones lists no columns.
        let hasOnlyDeletions: Bool = header.regulars.isEmpty && header.clustering.map(\.type) == [.text]
        let hasHiddenClustering: Bool =
            (table.clustering.isEmpty || table.isStaticCompact) && !header.clustering.isEmpty
            && (!header.statics.isEmpty || hasOnlyDeletions || table.isStaticCompact)
        let isStaticRowTheRow: Bool = hasHiddenClustering && !table.isStaticCompact
        self.hasHiddenClustering = hasHiddenClustering
        self.sortsNullFirst = table.options.compactStorage != nil
        self.isStaticRowTheRow = isStaticRowTheRow
        try TableTranslation.checkKeys(table, header, hasHiddenClustering)
        var dropped: [String: Int64] = droppedAt
        for column in table.droppedColumns {
            dropped[column.name] = max(column.droppedAt, dropped[column.name] ?? .min)
        }
        func targets(
            _ columns: [SerializationHeader.Column], _ tableColumns: [ColumnDefinition]
        ) throws(InvalidValue) -> [ColumnTarget] {
            try columns.map { column throws(InvalidValue) in
                try TableTranslation.target(
                    of: column, among: tableColumns, table, header.format, droppedAt: dropped[column.name])
            }
        }
        self.statics = try targets(header.statics, isStaticRowTheRow ? table.regulars : table.statics)
        // Files that were upgraded from Cassandra 2 list the hidden value column, even without cells.
        self.regulars =
            hasHiddenClustering && header.regulars.count == 1 ? [] : try targets(header.regulars, table.regulars)
    }

    private static func target(
        of column: SerializationHeader.Column, among tableColumns: [ColumnDefinition], _ table: TableDefinition,
        _ format: CassandraFormat, droppedAt: Int64?
    ) throws(InvalidValue) -> ColumnTarget {
        if column.isUnused { return ColumnTarget(.dropped) }
        if let match = tableColumns.first(where: { $0.name == column.name }) {
            if match.type.isCompatible(column.type) || format.isCassandra3 && match.type.canBeAltered(from: column.type)
            {
                return ColumnTarget(match, droppedAt: droppedAt ?? .min)
            }
            guard droppedAt != nil else {
                throw InvalidValue(
                    "its column \(column.name) is \(column.type.cqlName), and that of \(table.name) is "
                        + "\(match.type.cqlName).")
            }
        }
        if column.isEmptyType {
            // The name of the hidden column depends on the release that created the table.
            guard table.isDense, let hidden = table.hiddenColumns.first else { return ColumnTarget(.row) }
            return ColumnTarget(hidden, droppedAt: .min)
        }
        if let droppedAt {
            var target = ColumnTarget(.dropped, droppedAt: droppedAt)
            if (table.statics + table.regulars).contains(where: { $0.name == column.name }),
                table.droppedColumns.contains(where: { $0.name == column.name })
            {
                target.mismatch = UnsupportedContents(
                    "values of \(column.name) \(column.type.cqlName) that were written after the column was dropped",
                    advice: "Import it into a table that has the column with that type.")
            }
            return target
        }
        throw InvalidValue(
            "it has a column \(column.name) \(column.type.cqlName), which \(table.keyspace).\(table.name) "
                + "does not have. Add it to the table; you can drop it after the import.")
    }

    private static func checkKeys(
        _ table: TableDefinition, _ header: SerializationHeader, _ hasHiddenClustering: Bool
    ) throws(InvalidValue) {
        let key: [CQLType] = table.partitionKey.map(\.type)
        guard key.count == header.partitionKey.count, zip(key, header.partitionKey).allSatisfy({ $0.isCompatible($1) })
        else {
            throw InvalidValue(
                "its partition key is (\(names(header.partitionKey))), and that of \(table.name) is (\(names(key))).")
        }
        if hasHiddenClustering { return }
        let isCompatible: Bool =
            table.clustering.count == header.clustering.count
            && zip(table.clustering, header.clustering).allSatisfy {
                $0.type.isCompatible($1.type) && $0.isDescending == $1.isDescending
            }
        guard isCompatible else {
            func described(_ columns: [(CQLType, Bool)]) -> String {
                columns.map { $0.cqlName + ($1 ? " DESC" : "") }.joined(separator: ", ")
            }
            let (inTable, inFile) = (
                described(table.clustering.map { ($0.type, $0.isDescending) }),
                described(header.clustering.map { ($0.type, $0.isDescending) })
            )
            throw InvalidValue("its clustering columns are (\(inFile)), and those of \(table.name) are (\(inTable)).")
        }
    }

    private static func names(_ types: [CQLType]) -> String { types.map(\.cqlName).joined(separator: ", ") }

    // MARK: Keys

    /// Returns the partition key with its sets and maps sorted, as Martlet's lookups expect.
    package func partitionKey(_ key: [UInt8]) throws(InvalidValue) -> [UInt8] {
        guard keyEncodings.contains(where: \.hasUnorderedParts) else { return key }
        if keyEncodings.count == 1 { return try ColumnTarget.normalized(key.span.bytes, keyEncodings[0]) ?? key }
        guard let parts = try? PartitionKey.components(of: key.span.bytes, count: keyEncodings.count) else {
            throw InvalidValue("a partition key that is invalid for the table")
        }
        var writer = ByteWriter(capacity: key.count)
        for (part, form) in zip(parts, keyEncodings) {
            let normalized: [UInt8] = try ColumnTarget.normalized(part.span.bytes, form) ?? part
            PartitionKey.appendComponent(normalized.span.bytes, to: &writer)
        }
        return writer.array()
    }

    /// - Throws: `InvalidValue` or `UnsupportedContents`, as do `bound` and `write`.
    package func clustering(_ values: [[UInt8]?]) throws -> [UInt8] {
        if hasHiddenClustering { throw TableTranslation.dynamicColumns }
        if isCassandra3, unsignedTimePositions.contains(where: { $0 < values.count && values[$0]?.first ?? 0 >= 0x80 })
        {
            throw UnsupportedContents("a DateType clustering key before 1970, whose order differs from Cassandra's")
        }
        var writer = ByteWriter(capacity: 32)
        for (value, column) in zip(values, clusteringEncodings) {
            guard let value else {
                // Cassandra requires the first clustering column, and `ranges` relies on that.
                if column.isDescending, writer.count == 0 {
                    throw InvalidValue("a null in the first clustering column")
                }
                if sortsNullFirst {
                    writer.write(ComparableEncoder.omittedComponent)
                } else {
                    ComparableEncoder.appendNull(descending: column.isDescending, to: &writer)
                }
                continue
            }
            let normalized: [UInt8] = try ColumnTarget.normalized(value.span.bytes, column.form) ?? value
            try ComparableEncoder.append(
                normalized.span.bytes, form: column.form, descending: column.isDescending, to: &writer)
        }
        return writer.array()
    }

    package func bound(_ bound: CassandraMarker.Bound) throws -> [UInt8] {
        let prefix: [UInt8] = try clustering(bound.clustering)
        return bound.isAfter ? ClusteringBound.after(prefix) : prefix
    }

    /// Returns the half-open ranges that contain the rows that Cassandra sorts between two bounds.
    ///
    /// In a descending column, Cassandra sorts null first (`ClusteringComparator.compareComponent`) and an ordinary
    /// table last. Rows with a null may be in any other SSTable of the table, so every range is translated. The same
    /// applies to `DateType`, which Cassandra compares as unsigned.
    func ranges(
        from start: CassandraMarker.Bound, to end: CassandraMarker.Bound
    ) throws -> [(start: [UInt8], end: [UInt8])] {
        let (first, last): ([UInt8], [UInt8]) = (try bound(start), try bound(end))
        let moved: [[UInt8]] = try movedRows(at: start) + movedRows(at: end)
        if moved.isEmpty { return [(first, last)] }
        guard ByteOrder.precedes(try cassandraOrder(start), try cassandraOrder(end)) else { return [] }
        // Each edge switches between deleted and live rows, so equal edges cancel out.
        var edges: [[UInt8]] = []
        for edge in (moved + [first, last]).sorted(by: { ByteOrder.precedes($0, $1) }) {
            if edges.last == edge { edges.removeLast() } else { edges.append(edge) }
        }
        return stride(from: 0, to: edges.count, by: 2).map { (edges[$0], edges[$0 + 1]) }
    }

    /// The start and end of each range of rows that Cassandra and Martlet sort on different sides of a bound.
    private func movedRows(at bound: CassandraMarker.Bound) throws -> [[UInt8]] {
        var edges: [[UInt8]] = []
        for position in bound.clustering.indices.dropFirst()
        where clusteringEncodings[position].isDescending && !sortsNullFirst {
            let values: [[UInt8]?] = Array(bound.clustering[..<position])
            let (prefix, null): ([UInt8], [UInt8]) = (try clustering(values), try clustering(values + [nil]))
            edges += bound.clustering[position] == nil ? [prefix, null] : [null, ClusteringBound.after(prefix)]
        }
        for position in timePositions(of: bound) {
            // All times on the other side of 1970. A time is encoded as a header byte and eight byte-comparable bytes.
            let offset: Int = try clustering(Array(bound.clustering[..<position])).count + 1
            let sign: UInt8 = ~(try self.bound(bound))[offset] & 0x80
            let prefix: [UInt8] = Array(try self.bound(bound)[..<offset])
            edges.append(prefix + [sign] + [UInt8](repeating: 0, count: 7))
            edges.append(ClusteringBound.after(prefix + [sign | 0x7F] + [UInt8](repeating: 0xFF, count: 7)))
        }
        return edges
    }

    /// Returns the positions in a bound of the `DateType` values that are neither null nor empty.
    private func timePositions(of bound: CassandraMarker.Bound) -> [Int] {
        unsignedTimePositions.filter { $0 < bound.clustering.count && bound.clustering[$0]?.count == 8 }
    }

    /// Bytes that compare as the bound does in Cassandra.
    private func cassandraOrder(_ bound: CassandraMarker.Bound) throws -> [UInt8] {
        var bytes: [UInt8] = try self.bound(bound)
        for position in bound.clustering.indices where bound.clustering[position] == nil {
            bytes[try clustering(Array(bound.clustering[..<position])).count] = 0
        }
        for position in timePositions(of: bound) {
            bytes[try clustering(Array(bound.clustering[..<position])).count + 1] ^= 0x80
        }
        return bytes
    }

    /// Whether an SSTable row becomes a regular row. A static row does if it is the table's only row in each partition,
    /// which is how Cassandra stores a compact table without clustering columns.
    func isRow(_ row: CassandraRow) -> Bool { !row.isStatic || isStaticRowTheRow }

    // MARK: Rows

    /// Appends a row's body.
    ///
    /// - Returns: false, without appending, if nothing remains of the row.
    package func write(_ row: CassandraRow, to writer: inout ByteWriter) throws -> Bool {
        if hasHiddenClustering, !row.isStatic { throw TableTranslation.dynamicColumns }
        let targets: [ColumnTarget] = row.isStatic ? statics : regulars
        var output = RowAssembly(marker: row.marker, deletion: row.deletion)
        for cell in row.cells {
            let target: ColumnTarget = targets[cell.column]
            if cell.timestamp <= target.droppedAt { continue }
            if cell.kind == .live, let mismatch = target.mismatch { throw mismatch }
            try output.add(cell, of: row, target)
        }
        if !row.isStatic { output.keepDecimals(of: row.clustering, clusteringEncodings.map(\.form)) }
        return try output.write(to: &writer)
    }
}

extension CQLType {
    /// Whether early Cassandra 3 releases allowed `ALTER … TYPE` to this type. The bytes stay valid, but their order
    /// changes.
    fileprivate func canBeAltered(from other: CQLType) -> Bool {
        switch (self, other) {
        case (.varint, .int), (.varint, .bigint), (.varint, .timestamp), (.uuid, .timeuuid), (.date, .int): true
        case (.blob, _): !other.isMultiCell && other != .counter
        default: false
        }
    }

    /// Whether the values of `other` are valid for this type, with the same bytes and the same order.
    package func isCompatible(_ other: CQLType) -> Bool {
        switch (self, other) {
        case (.text, .ascii), (.blob, .text), (.blob, .ascii), (.timestamp, .bigint), (.bigint, .timestamp): true
        case (.custom, .custom), (.blob, .custom): self == other || self == .blob
        case (.vector(_, let dimension), .vector(_, let otherDimension)) where dimension != otherDimension: false
        case (.userDefined, .userDefined), (.tuple, .tuple), (.tuple, .userDefined):
            // Types can only gain fields.
            isMultiCell == other.isMultiCell && parts.count >= other.parts.count
                && zip(parts, other.parts).allSatisfy { $0.frozen.isCompatible($1.frozen) }
        default:
            kind == other.kind && isMultiCell == other.isMultiCell && parts.count == other.parts.count
                && zip(parts, other.parts).allSatisfy { $0.isCompatible($1) }
        }
    }
}
