/// The source of an index's terms.
@available(*, deprecated, message: "Nodes no longer use this type, and their indexes may hold other terms.")
public struct IndexTarget: Sendable {
    /// The encoding of the indexed value; for a map entry, of the entry's value.
    public let form: ByteComparableEncoding
    /// The encoding of a map entry's key.
    public let keyForm: ByteComparableEncoding?
    public let analysis: TextAnalysis?
    /// Whether a row has at most one term, taken from an entire column value.
    public let isPlain: Bool
    /// The similarity function of a vector index, or nil for other indexes.
    public let similarity: VectorSimilarity?

    /// Whether the index points to partitions rather than rows.
    public let namesPartitions: Bool
    /// The ID of the indexed column, or nil for a primary key column.
    public let column: UInt16?

    public init(_ index: IndexDefinition, on column: ColumnDefinition, of table: TableDefinition) {
        var type: CQLType = column.type
        var keyType: CQLType?
        if column.type.isMultiCell {
            switch column.type {
            case .list(let element, _): type = element
            case .set(let element, _): type = element
            case .map(let key, let value, _):
                switch index.part {
                case .keys: type = key
                case .entries: (type, keyType) = (value, key)
                default: type = value
                }
            default: break
            }
        }
        self.column = column.kind == .static || column.kind == .regular ? column.id : nil
        self.form = ByteComparableEncoding(type)
        self.keyForm = keyType.map { ByteComparableEncoding($0) }
        self.namesPartitions = column.kind == .partitionKey || column.kind == .static
        if case .vector(.float, _) = type, index.family == .attached {
            self.similarity = VectorSimilarity(index)
        } else {
            self.similarity = nil
        }
        let isText: Bool = type == .text || type == .ascii
        self.analysis = isText && keyType == nil ? TextAnalysis(index) : nil
        self.isPlain = column.kind == .regular && !column.type.isMultiCell && similarity == nil && analysis == nil
    }

    /// Returns one term for the value, or one for each word if the text is tokenized.
    public func terms(of value: [UInt8]) -> [[UInt8]] {
        (analysis?.words(of: value) ?? [value]).compactMap { try? IndexTerm.of($0.span.bytes, form) }
    }
}
