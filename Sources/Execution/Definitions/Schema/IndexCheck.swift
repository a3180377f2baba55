internal import CQL
internal import DataModel
internal import Query
internal import Storage

/// Rejects an index whose class is unknown, or whose options are invalid for its class.
struct IndexCheck {
    let index: IndexDefinition
    let column: ColumnDefinition
    let table: TableDefinition

    private var type: CQLType { column.type }
    private var isText: Bool { type == .text || type == .ascii }

    func run() throws(CQLError) {
        guard !index.name.isEmpty, index.name.utf8.allSatisfy(IndexCheck.isWordByte) else {
            throw .configError(message: "Illegal index name \(index.name)")
        }
        guard let className = index.className else { return }
        switch IndexDefinition.family(ofClass: className) {
        case .attached: try checkStorageAttached()
        case .sasi: try checkSASI()
        default: throw IndexCheck.unknownClass(className)
        }
    }

    static func unknownClass(_ className: String) -> CQLError {
        .configError(
            message: className.hasPrefix("java.")
                ? "Specified Indexer class (\(className)) does not implement the Indexer interface"
                : "Unable to find custom indexer class '\(className)'")
    }

    private static func isWordByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"):
            true
        default: false
        }
    }

    // MARK: Storage-attached

    private static let textOptions: [String] = ["case_sensitive", "normalize", "ascii"]
    private static let vectorOptions: [String] = [
        "maximum_node_connections", "construction_beam_width", "similarity_function", "optimize_for", "source_model",
    ]

    private func checkStorageAttached() throws(CQLError) {
        if column.indexes.contains(where: { $0.family == .attached && $0.part == index.part }) {
            throw .invalid(
                message: "Cannot create more than one storage-attached index on the same column: \(column.name)")
        }
        let unknown: [String] = index.options.keys
            .filter { !(IndexCheck.textOptions + IndexCheck.vectorOptions + TextIndexCheck.options).contains($0) }
            .sorted()
        guard unknown.isEmpty else {
            throw .configError(
                message: "Properties specified [\(unknown.joined(separator: ", "))] are not understood by "
                    + "StorageAttachedIndex")
        }
        for name in IndexCheck.textOptions {
            guard let value = index.options[name] else { continue }
            guard isTextIndexed else { throw .invalid(message: "CQL type \(indexedTypeName) cannot be analyzed.") }
            guard ["true", "false"].contains(value.lowercased()) else {
                throw .invalid(message: "Illegal value for boolean option '\(name)': \(value)")
            }
        }
        // A restriction of a clustering column selects rows by their keys, so the options would have no effect.
        if column.kind == .clustering, TermAnalysis(index) != nil {
            let optionText: [String] = IndexCheck.textOptions.compactMap { name in
                index.options[name].map { "'\(name)': '\($0)'" }
            }
            throw .invalid(
                message: "Analysis options are not supported on primary key columns, but found "
                    + "{\(optionText.joined(separator: ", "))}")
        }
        try TextIndexCheck.run(index, on: column)
        try checkVectorOptions()
        if type == .blob { throw .invalid(message: "Unsupported type: blob") }
        guard case .vector(let element, let dimension) = type else { return }
        guard element == .float else {
            throw .invalid(message: "SAI ANN indexes are only allowed on vector columns with float elements")
        }
        if dimension == 1, VectorSimilarity(index) == .cosine {
            throw .invalid(message: "Cosine similarity is not supported for single-dimension vectors")
        }
    }

    /// Whether the indexed type is text. For a multi-cell collection that is the type of its elements or keys.
    private var isTextIndexed: Bool {
        if index.part == .entries { return false }
        let indexed: CQLType =
            switch type {
            case .list(let element, true), .set(let element, true): element
            case .map(let key, let value, true): index.part == .keys ? key : value
            default: type
            }
        return indexed == .text || indexed == .ascii
    }

    private var indexedTypeName: String {
        guard index.part == .entries, case .map(let key, let value, _) = type else { return type.cqlName }
        let parts: String = [key, value].map { MarshalClassName.of($0, isReversed: false) }.joined(separator: ",")
        return "'\(MarshalClassName.package)CompositeType(\(parts))'"
    }

    private func checkVectorOptions() throws(CQLError) {
        guard IndexCheck.vectorOptions.contains(where: { index.options[$0] != nil }) else { return }
        guard case .vector = type else {
            throw .invalid(message: "CQL type \(type.cqlName) cannot have vector options")
        }
        // `StatementTranslation` has removed valid values.
        for name in ["maximum_node_connections", "construction_beam_width"] where index.options[name] != nil {
            throw .invalid(message: "The option \(name) is out of range")
        }
        if let name = index.options["similarity_function"]?.uppercased(), VectorSimilarity(name: name) == nil {
            throw .invalid(
                message: "Similarity function \(name) was not recognized for index null. Valid values are: EUCLIDEAN, "
                    + "DOT_PRODUCT, COSINE")
        }
        if let name = index.options["optimize_for"]?.uppercased(), !["LATENCY", "RECALL"].contains(name) {
            throw .invalid(
                message: "optimize_for '\(name)' was not recognized for index null. Valid values are: LATENCY, RECALL")
        }
    }

    // MARK: SASI

    private static let analyzerPackage = "org.apache.cassandra.index.sasi.analyzer."

    private func checkSASI() throws(CQLError) {
        if type.isMultiCell { throw .configError(message: "complex columns are not yet supported by SASI") }
        if column.kind == .partitionKey {
            throw .configError(message: "partition key columns are not yet supported by SASI")
        }
        if let name = index.options["analyzer_class"] {
            try checkAnalyzer(name)
        } else if isText, TermAnalysis(index) != nil {
            try checkAnalyzer(IndexCheck.analyzerPackage + "StandardAnalyzer")
        }
        if let memory = index.options["max_compaction_flush_memory_in_mb"], Int64(memory) == nil {
            let optionText: String = index.options.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
                .joined(separator: ", ")
            throw .configError(
                message:
                    "Failed to validate custom indexer options: {\(optionText), class_name=\(index.className ?? ""), "
                    + "target=\(index.target(of: column.name))}")
        }
        let mode: String = index.options["mode"] ?? "PREFIX"
        guard ["PREFIX", "CONTAINS", "SPARSE"].contains(mode.uppercased()) else {
            throw .configError(message: "Incorrect index mode: \(mode)")
        }
        if mode.uppercased() == "SPARSE", isText || index.options["is_literal"]?.lowercased() == "true" {
            throw .configError(message: "SPARSE mode is only supported on non-literal columns.")
        }
    }

    private func checkAnalyzer(_ className: String) throws(CQLError) {
        let known: [String] = ["NonTokenizingAnalyzer", "StandardAnalyzer", "DelimiterAnalyzer", "NoOpAnalyzer"]
        guard let name = known.first(where: { className == IndexCheck.analyzerPackage + $0 })
        else { throw .configError(message: "Invalid analyzer class option specified [\(className)]") }
        guard isText || name == "NoOpAnalyzer" else {
            throw .configError(message: "\(name) does not support type \(type.cqlName)")
        }
        let normalizesCase: Bool =
            index.options["normalize_lowercase"] != nil || index.options["normalize_uppercase"] != nil
        if name == "NonTokenizingAnalyzer", index.options["case_sensitive"] != nil, normalizesCase {
            throw .configError(
                message: "case_sensitive option cannot be specified together with either normalize_lowercase or "
                    + "normalize_uppercase")
        }
        if name == "DelimiterAnalyzer", let delimiter = index.options["delimiter"], delimiter.unicodeScalars.count != 1
        {
            throw .configError(message: "Only single character delimiters supported, was \(delimiter)")
        }
        if index.options["tokenization_enable_stemming"]?.lowercased() == "true" {
            let locale: String = index.options["tokenization_locale"] ?? "en"
            guard Stemmer.languages.contains(Stemmer.language(ofLocale: locale)) else {
                throw .configError(
                    message: "There is no stemmer for tokenization_locale \(locale). Valid languages are: "
                        + Stemmer.languages.joined(separator: ", "))
            }
        }
    }
}
