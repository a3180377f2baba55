package import DataModel
package import Primitives

/// Where an index takes its terms from. Worked out once for a table, and used for every row that is written.
package struct IndexTarget: Sendable {
    enum Source: Sendable {
        /// A column of a partition key of several.
        case partitionKey(position: Int, count: Int)
        /// The forms and directions of the clustering columns up to the indexed one.
        case clustering([(form: ComparableForm, isDescending: Bool)])
        case cells(column: UInt16)
    }

    enum Piece: Sendable {
        case value
        /// What the path of a cell says, in its byte-comparable form: elements of sets and keys of maps.
        case path
        case entry
    }

    /// Names the index's files and searches. It is the ID of the definition, changed by the version of its terms if
    /// they have one. A node whose analysis differs thus does not know the index: it removes such files and rebuilds its own,
    /// and has the coordinator of such a search scan the table.
    package let id: UInt64
    let source: Source
    let piece: Piece
    /// Of what is looked for; of an entry its value.
    package let form: ComparableForm
    /// Of an entry's key.
    package let keyForm: ComparableForm?
    package let analysis: TextAnalysis?
    /// Set for a full-text index, which has posting lists instead of terms with places.
    package let analyzers: IndexAnalyzers?
    /// Why this node cannot make the analyzers of a full-text index. The index then has another ID, so no node relies on it.
    let analyzerFailure: String?
    private let isStatic: Bool
    /// Whether a row has one term at most, that of a whole value (`writeTerm`).
    package let isPlain: Bool
    /// How vectors are compared; nil where they are not, and values are looked for as they are.
    package let similarity: VectorSimilarity?

    private static let sortedTermsVersion: UInt64 = 0x736f_7274_0000_0001

    /// Whether what is found are partitions, not rows.
    package var namesPartitions: Bool {
        if case .partitionKey = source { return true }
        return isStatic
    }

    package init(_ index: IndexDefinition, on column: ColumnDefinition, of table: TableDefinition) {
        var piece: Piece = .value
        var type: CQLType = column.type
        var keyType: CQLType?
        if column.type.isMultiCell {
            switch column.type {
            case .list(let element, _): type = element
            case .set(let element, _): (type, piece) = (element, .path)
            case .map(let key, let value, _):
                switch index.part {
                case .keys: (type, piece) = (key, .path)
                case .entries: (type, keyType, piece) = (value, key, .entry)
                default: type = value
                }
            default: break
            }
        }
        switch column.kind {
        case .partitionKey: source = .partitionKey(position: column.position, count: table.partitionKey.count)
        case .clustering:
            source = .clustering(
                table.clustering.prefix(column.position + 1).map { (ComparableForm($0.type), $0.isDescending) })
        case .static, .regular: source = .cells(column: column.id)
        }
        self.piece = piece
        self.form = ComparableForm(type)
        self.keyForm = keyType.map { ComparableForm($0) }
        self.isStatic = column.kind == .static
        var hasVectors: Bool = false
        if case .vector(.float, _) = type, index.family == .attached { hasVectors = true }
        self.similarity = hasVectors && !column.type.isMultiCell ? VectorSimilarity(index) : nil
        let isText: Bool = type == .text || type == .ascii
        (self.analyzers, self.analyzerFailure) =
            isText && !column.type.isMultiCell ? IndexTarget.analyzers(of: index) : (nil, nil)
        self.analysis = isText && keyType == nil && analyzers == nil ? TextAnalysis(index) : nil
        // Release 1.4 applied a named analyzer even with `analyzed` false.
        let isVersioned: Bool = analysis != nil || isText && index.options["analyzer_class"] != nil
        // Up to release 1.5, the terms of frozen sets and maps that release 1.0 had stored unsorted were unsorted too.
        let isSorted: Bool = form.hasUnorderedParts || keyForm?.hasUnorderedParts == true
        // Vectors that are elements of a collection had no terms then.
        let isRevised: Bool = isSorted || hasVectors && column.type.isMultiCell
        let version: UInt64 = isVersioned ? TextAnalysis.version : isRevised ? IndexTarget.sortedTermsVersion : 0
        self.id = index.id ^ (analyzers == nil ? version : IndexAnalyzers.version)
        self.isPlain =
            column.kind == .regular && !column.type.isMultiCell && similarity == nil && analysis == nil && !isSorted
            && analyzers == nil
    }

    private static func analyzers(of index: IndexDefinition) -> (IndexAnalyzers?, failure: String?) {
        do throws(InvalidValue) {
            return (try IndexAnalyzers.of(index), nil)
        } catch { return (nil, error.description) }
    }

    /// Whether its entries are terms with places, which can be written from memory and merged.
    var hasPlaces: Bool { similarity == nil && analyzers == nil }

    /// The column whose cells are read; nil for columns of the key.
    package var column: UInt16? {
        // Inlined, it crashes copy propagation in the Swift 6.3 optimiser.
        @inline(never) get {
            if case .cells(let column) = source { return column }
            return nil
        }
    }

    // MARK: Rows

    /// The terms of a partition, which its key or its static row has.
    package func partitionTerms(key: RawSpan, staticRow: RawSpan) throws(DecodingError) -> [[UInt8]] {
        switch source {
        case .partitionKey(let position, let count):
            return terms(of: try PartitionKey.components(of: key, count: count)[position])
        case .cells(let column) where isStatic && !staticRow.isEmpty: return try cellTerms(staticRow, column)
        default: return []
        }
    }

    /// The terms of a row.
    package func rowTerms(clustering: RawSpan, row: RawSpan) throws(DecodingError) -> [[UInt8]] {
        switch source {
        case .partitionKey: return []
        case .cells(let column): return isStatic ? [] : try cellTerms(row, column)
        case .clustering(let columns): return try IndexTarget.isAlive(row) ? try keyTerms(clustering, columns) : []
        }
    }

    /// Appends a byte and the term of a value, for plain targets; false when it has none.
    ///
    /// Hot: once for each row that is written.
    package func writeTerm(of value: RawSpan, to writer: inout ByteWriter) -> Bool {
        do throws(InvalidValue) {
            try ComparableEncoder.append(value, form: form, descending: false, to: &writer)
        } catch {
            // What is no value of its type is found by nobody.
            return false
        }
        if writer.count == 1 { writer.write(IndexTerm.empty[0]) }
        return true
    }

    private func keyTerms(
        _ clustering: RawSpan, _ columns: [(form: ComparableForm, isDescending: Bool)]
    ) throws(DecodingError) -> [[UInt8]] {
        guard let last = columns.last else { return [] }
        var reader = ByteReader(clustering)
        for column in columns.dropLast() {
            try ComparableDecoder.skip(&reader, form: column.form, descending: column.isDescending)
        }
        var value = ByteWriter(capacity: 32)
        guard try ComparableDecoder.decode(&reader, form: last.form, descending: last.isDescending, into: &value) else {
            return []
        }
        return terms(of: value.array())
    }

    /// Whether a row has more than deletions.
    private static func isAlive(_ row: RawSpan) throws(DecodingError) -> Bool {
        var reader = try RowReader(row)
        if reader.marker != nil { return true }
        while let cell = try reader.next() {
            if !cell.isTombstone { return true }
        }
        return false
    }

    private func cellTerms(_ row: RawSpan, _ column: UInt16) throws(DecodingError) -> [[UInt8]] {
        var reader = try RowReader(row)
        var found: [[UInt8]] = []
        while let cell = try reader.next(), cell.column <= column {
            guard cell.column == column, !cell.isTombstone else { continue }
            let value = row.extracting(cell.valueOffset..<(cell.valueOffset + cell.valueByteCount))
            let path = row.extracting(cell.pathOffset..<(cell.pathOffset + cell.pathByteCount))
            switch piece {
            case .value: found += terms(of: [UInt8](copying: value))
            case .path where analysis == nil && !form.hasUnorderedParts:
                found.append(IndexTerm.cut([UInt8](copying: path)[...]))
            case .path:
                var reader = ByteReader(path)
                var element = ByteWriter(capacity: 32)
                if try ComparableDecoder.decode(&reader, form: form, descending: false, into: &element) {
                    found += terms(of: element.array())
                }
            case .entry where form.hasUnorderedParts || keyForm?.hasUnorderedParts == true:
                var reader = ByteReader(path)
                var key = ByteWriter(capacity: 32)
                guard let keyForm, try ComparableDecoder.decode(&reader, form: keyForm, descending: false, into: &key),
                    let sortedKey = try? keyForm.normal(key.span), let sorted = try? form.normal(value),
                    let term = try? IndexTerm.ofEntry(
                        key: sortedKey.span.bytes, keyForm, value: sorted.span.bytes, form)
                else { continue }
                found.append(term)
            case .entry:
                var writer = ByteWriter(capacity: path.byteCount + value.byteCount + 8)
                writer.write(path)
                // What is not a value of its type is found by nobody.
                guard (try? ComparableEncoder.append(value, form: form, descending: false, to: &writer)) != nil else {
                    continue
                }
                found.append(IndexTerm.cut(writer.array()[...]))
            }
        }
        return found
    }

    /// Where the vector or text of a row, or of a static row, is in its bytes; nil when it has none.
    package func value(in row: RawSpan) throws(DecodingError) -> Range<Int>? {
        guard case .cells(let column) = source, !row.isEmpty else { return nil }
        var reader = try RowReader(row)
        while let cell = try reader.next(), cell.column <= column {
            if cell.column == column, !cell.isTombstone {
                return cell.valueOffset..<(cell.valueOffset + cell.valueByteCount)
            }
        }
        return nil
    }

    // MARK: Values

    /// The terms of a value: one, or as many as its text has words.
    package func terms(of value: [UInt8]) -> [[UInt8]] {
        let sorted: [UInt8]? = form.hasUnorderedParts ? try? form.normal(value.span.bytes) : nil
        return (analysis?.words(of: value) ?? [sorted ?? value]).compactMap { try? IndexTerm.of($0.span.bytes, form) }
    }
}
