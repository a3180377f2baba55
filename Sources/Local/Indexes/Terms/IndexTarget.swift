package import DataModel
package import Primitives
package import TextAnalysis

/// Extracts an index's terms from rows. It is computed once per table definition and used for every row written.
package struct IndexTarget: Sendable {
    enum Source: Sendable {
        /// One column of a composite partition key.
        case partitionKey(position: Int, count: Int)
        /// The encodings and sort orders of the clustering columns up to and including the indexed one.
        case clustering([(form: ByteComparableEncoding, isDescending: Bool)])
        case cells(column: UInt16)
    }

    enum Piece: Sendable {
        case value
        /// The cell path in its byte-comparable encoding: a set element or a map key.
        case path
        case entry
    }

    /// Identifies the index in file names and searches: the definition's ID combined with the version of the term
    /// encoding, if any. A node with different text analysis therefore does not recognize the index. It deletes such
    /// files and rebuilds its own, and makes the coordinator of such a search scan the table.
    package let id: UInt64
    let source: Source
    let piece: Piece
    /// The encoding of the indexed value. For map entries, that of the entry's value.
    package let form: ByteComparableEncoding
    /// The encoding of a map entry's key.
    package let keyForm: ByteComparableEncoding?
    package let analysis: TermAnalysis?
    /// Set for a full-text index, which stores posting lists instead of terms with row keys.
    package let analyzers: IndexAnalyzers?
    /// Why this node cannot create the analyzers of a full-text index. The index then has another ID, so no node uses
    /// it.
    package let analyzerFailure: String?
    private let isStatic: Bool
    /// Whether a row has at most one term, which encodes an entire value (`writeTerm`).
    package let isPlain: Bool
    /// The similarity function of a vector index. Nil for other indexes.
    package let similarity: VectorSimilarity?

    private static let sortedTermsVersion: UInt64 = 0x736f_7274_0000_0001

    /// Whether entries refer to partitions rather than rows.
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
                table.clustering.prefix(column.position + 1).map { (ByteComparableEncoding($0.type), $0.isDescending) })
        case .static, .regular: source = .cells(column: column.id)
        }
        self.piece = piece
        self.form = ByteComparableEncoding(type)
        self.keyForm = keyType.map { ByteComparableEncoding($0) }
        self.isStatic = column.kind == .static
        var hasVectors: Bool = false
        if case .vector(.float, _) = type, index.family == .attached { hasVectors = true }
        self.similarity = hasVectors && !column.type.isMultiCell ? VectorSimilarity(index) : nil
        let isText: Bool = type == .text || type == .ascii
        (self.analyzers, self.analyzerFailure) =
            isText && !column.type.isMultiCell ? IndexTarget.analyzers(of: index) : (nil, nil)
        self.analysis = isText && keyType == nil && analyzers == nil ? TermAnalysis(index) : nil
        // Index files written by release 1.4 applied a named analyzer even with `analyzed` false.
        let isVersioned: Bool = analysis != nil || isText && index.options["analyzer_class"] != nil
        // Index files up to release 1.5 have unsorted terms for frozen sets and maps that release 1.0 stored unsorted.
        let isSorted: Bool = form.hasUnorderedParts || keyForm?.hasUnorderedParts == true
        // Those files also have no terms for vectors that are collection elements.
        let isRevised: Bool = isSorted || hasVectors && column.type.isMultiCell
        let version: UInt64 = isVersioned ? TermAnalysis.version : isRevised ? IndexTarget.sortedTermsVersion : 0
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

    /// Whether the entries are terms with row keys, which can be flushed from memory and merged.
    package var hasTermEntries: Bool { similarity == nil && analyzers == nil }

    /// The column whose cells are indexed. Nil for primary key columns.
    package var column: UInt16? {
        // Inlining this crashes copy propagation in the Swift 6.3 optimizer.
        @inline(never) get {
            if case .cells(let column) = source { return column }
            return nil
        }
    }

    /// Returns the terms from a partition's key or static row.
    package func partitionTerms(key: RawSpan, staticRow: RawSpan) throws(DecodingError) -> [[UInt8]] {
        switch source {
        case .partitionKey(let position, let count):
            return terms(of: try PartitionKey.components(of: key, count: count)[position])
        case .cells(let column) where isStatic && !staticRow.isEmpty: return try cellTerms(staticRow, column)
        default: return []
        }
    }

    package func rowTerms(clustering: RawSpan, row: RawSpan) throws(DecodingError) -> [[UInt8]] {
        switch source {
        case .partitionKey: return []
        case .cells(let column): return isStatic ? [] : try cellTerms(row, column)
        case .clustering(let columns): return try IndexTarget.isAlive(row) ? try keyTerms(clustering, columns) : []
        }
    }

    /// Appends a header byte and the value's term, for plain targets. Returns false if the value has no term.
    ///
    /// Hot: once per row written.
    package func writeTerm(of value: RawSpan, to writer: inout ByteWriter) -> Bool {
        do throws(InvalidValue) {
            try ComparableEncoder.append(value, form: form, descending: false, to: &writer)
        } catch {
            // A value that is invalid for its type is not indexed.
            return false
        }
        if writer.count == 1 { writer.write(IndexTerm.empty[0]) }
        return true
    }

    private func keyTerms(
        _ clustering: RawSpan, _ columns: [(form: ByteComparableEncoding, isDescending: Bool)]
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

    /// Whether a row has a row marker or a cell that is not a tombstone.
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
                found.append(IndexTerm.truncated([UInt8](copying: path)[...]))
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
                // A value that is invalid for its type is not indexed.
                guard (try? ComparableEncoder.append(value, form: form, descending: false, to: &writer)) != nil else {
                    continue
                }
                found.append(IndexTerm.truncated(writer.array()[...]))
            }
        }
        return found
    }

    /// Returns the byte range of the vector or text within a row or static row, or nil if there is none.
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

    /// Returns the terms of a value: one, or one per word for analyzed text.
    package func terms(of value: [UInt8]) -> [[UInt8]] {
        let sorted: [UInt8]? = form.hasUnorderedParts ? try? form.normal(value.span.bytes) : nil
        return (analysis?.words(of: value) ?? [sorted ?? value]).compactMap { try? IndexTerm.of($0.span.bytes, form) }
    }
}
