import CQL
import DataModel
import Storage

/// The calls of `bm25` and `snippets` in a selection.
package struct TextCalls: Sendable {
    var scores: [TextCondition] = []
    var hasSnippets: Bool = false

    package init() {}

    var isEmpty: Bool { scores.isEmpty && !hasSnippets }
}

/// The functions whose first argument is a column with a full-text index.
extension SelectorCompiler {
    /// Returns nil for any other function.
    mutating func textCall(_ name: QualifiedName, _ arguments: [Selector]) throws(CQLError) -> CompiledItem? {
        guard name.keyspace == nil || name.keyspace == "system", ["bm25", "snippets"].contains(name.name) else {
            return nil
        }
        let isScore: Bool = name.name == "bm25"
        let terms: [Term] = arguments.dropFirst().compactMap(\.asTerm)
        guard case .column(let columnName)? = arguments.first, terms.count == arguments.count - 1,
            isScore ? terms.count == 1 : terms.count <= 3
        else {
            let usage: String = isScore ? "bm25(column, query)" : "snippets(column[, query[, count[, length]]])"
            throw .invalid(
                message:
                    "Invalid call to function \(usage): after the column, each argument must be a literal or a bind "
                    + "marker")
        }
        let column: CompiledColumn = try table.required(columnName)
        guard let index = table.textIndex(on: column), let analyzers = index.target.analyzers else {
            throw TextCondition.missingIndex("The function \(name.name)", column)
        }
        let types: [CQLType] = Array([.text, .text, .int, .int].prefix(arguments.count))
        var values: [Expression] = []
        for (offset, term) in terms.enumerated() {
            values.append(try binder.bind(term, to: types[offset + 1], named: "arg\(offset + 1)(system.\(name.name))"))
        }
        if isScore, let condition = TextCondition(column, of: table, .any, values[0]) {
            textCalls.scores.append(condition)
        }
        if !isScore { textCalls.hasSnippets = true }
        let function: ScalarFunction = isScore ? .bm25(index) : .snippets(index, analyzers, types)
        return CompiledItem(
            selector: .call(function, [.column(column)] + values.map(CompiledSelector.term)), type: function.returnType,
            name: "\(function.name)(\(([columnName] + terms.map(\.cqlText)).joined(separator: ", ")))")
    }
}

extension ScalarFunction {
    fileprivate static func bm25(_ index: CompiledIndex) -> ScalarFunction {
        ScalarFunction("system.bm25", [.text, .text], returns: .float) { arguments, bindings throws(CQLError) in
            guard let text = arguments[0], let query = arguments[1] else { return nil }
            guard let scorer = bindings.texts?.scorer(index, query) else {
                throw .invalid(message: "The function bm25 cannot be used in this statement")
            }
            return SelectorEvaluation.int(Int32(bitPattern: scorer.score(text).bitPattern))
        }
    }

    fileprivate static func snippets(_ index: CompiledIndex, _ analyzers: IndexAnalyzers, _ types: [CQLType])
        -> ScalarFunction
    {
        ScalarFunction("system.snippets", types, returns: Snippet.listType) { arguments, bindings throws(CQLError) in
            let count: Int = try size(arguments, 2, "count", default: 3, limit: 100)
            let length: Int = try size(arguments, 3, "length", default: 200, limit: 100_000)
            guard let text = arguments[0] else { return nil }
            var queries: [TextQuery] = bindings.texts?.searches.filter { $0.index === index }.map(\.query) ?? []
            if arguments.count > 1, let query = arguments[1] {
                queries = [try TextQuery.of(query, .any, analyzers, column: index.column.name)]
            }
            try bindings.meter.add(text.count * (WorkMeter.unitsPerByte * queries.count + count))
            return CollectionValue.list(Snippet.find(in: text, queries, count: count, length: length).map(\.value))
        }
    }

    private static func size(
        _ arguments: [[UInt8]?], _ index: Int, _ name: String, default defaultValue: Int, limit: Int
    ) throws(CQLError) -> Int {
        guard index < arguments.count, let bytes = arguments[index] else { return defaultValue }
        let size: Int = bytes.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        guard (1...limit).contains(size) else {
            throw .invalid(message: "The \(name) of snippets must be between 1 and \(limit)")
        }
        return size
    }

    /// `sai_analyze(text, analyzer)`: the terms that an analyzer produces from a text.
    static let analyze: ScalarFunction = ScalarFunction(
        "system.sai_analyze", [.text, .text], returns: .list(.text, isMultiCell: false)
    ) { arguments, bindings throws(CQLError) in
        guard let text = arguments[0], let description = arguments[1] else { return nil }
        let chain: AnalyzerChain
        do throws(InvalidValue) {
            chain = try AnalyzerChain.parse(String(decoding: description, as: UTF8.self), isForQueries: false)
        } catch { throw .invalid(message: "Invalid analyzer: \(error.description)") }
        guard text.count <= chain.byteLimit else {
            throw .invalid(
                message: "The text has \(text.count) bytes, and this analyzer takes at most \(chain.byteLimit)")
        }
        try bindings.meter.add(50_000 + text.count * chain.tokensPerCharacter * 128)
        var terms: [[UInt8]] = []
        text.withUnsafeBytes { Analyzer(chain).forEachToken(in: $0) { terms.append([UInt8]($0.term)) } }
        return CollectionValue.list(terms)
    }
}
