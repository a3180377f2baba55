/// Where an index takes its terms from.
@available(*, deprecated, message: "Nodes no longer use this type, and their indexes may hold other terms.")
public struct IndexTarget: Sendable {
    /// Of what is looked for; of an entry its value.
    public let form: ComparableForm
    /// Of an entry's key.
    public let keyForm: ComparableForm?
    public let analysis: TextAnalysis?
    /// Whether a row has one term at most, that of a whole value.
    public let isPlain: Bool
    /// How vectors are compared; nil where they are not, and values are looked for as they are.
    public let similarity: VectorSimilarity?

    /// Whether what is found are partitions, not rows.
    public let namesPartitions: Bool
    /// The column whose cells are read; nil for columns of the key.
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
        self.form = ComparableForm(type)
        self.keyForm = keyType.map { ComparableForm($0) }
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

    /// The terms of a value: one, or as many as its text has words.
    public func terms(of value: [UInt8]) -> [[UInt8]] {
        (analysis?.words(of: value) ?? [value]).compactMap { try? IndexTerm.of($0.span.bytes, form) }
    }
}
