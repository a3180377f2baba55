package import DataModel

/// The values of `index_analyzer` and `query_analyzer`, in DataStax's syntax. Names and arguments are Lucene's.
extension AnalyzerChain {
    private static let maximumFilterCount: Int = 16
    private static let tokenizerNames: String = "standard, whitespace, letter, keyword, ngram, edgengram"
    private static let filterNames: String =
        "lowercase, turkishlowercase, asciifolding, stop, porterstem, snowballporter, englishpossessive, elision, "
        + "length, trim, ngram, edgengram, cjkbigram, cjkwidth, apostrophe, truncate, synonym, synonymgraph"

    /// - Parameter text: the name of a built-in analyzer, or a JSON object.
    package static func parse(_ text: String, isForQueries: Bool) throws(InvalidValue) -> AnalyzerChain {
        let chain: AnalyzerChain =
            if let named = named(text.lowercased(), isForQueries: isForQueries) { named } else { try parse(json: text) }
        try chain.checkStemmers()
        return chain
    }

    private static func parse(json text: String) throws(InvalidValue) -> AnalyzerChain {
        guard text.first(where: { !$0.isWhitespace }) == "{", case .object(let members) = try JSONValue(parsing: text)
        else {
            throw InvalidValue(
                "there is no analyzer '\(text.prefix(80))'. Use a JSON object or one of: "
                    + (names + languages).joined(separator: ", "))
        }
        var chain: AnalyzerChain = AnalyzerChain(tokenizer: .keyword)
        var filters: [JSONValue] = []
        var hasTokenizer: Bool = false
        for member in members {
            switch (member.name, member.value) {
            case ("tokenizer", let value):
                try chain.setTokenizer(value)
                hasTokenizer = true
            case ("filters", .array(let values)): filters = values
            case ("charFilters", .array(let values)) where values.isEmpty: break
            case ("charFilters", _): throw InvalidValue("charFilters are not supported; leave the list empty")
            case ("filters", _): throw InvalidValue("\"filters\" must be a list")
            default:
                throw InvalidValue(
                    "unknown field \"\(member.name)\". The fields are tokenizer, filters and charFilters")
            }
        }
        guard hasTokenizer || !filters.isEmpty else { throw InvalidValue("an analyzer needs a tokenizer or a filter") }
        guard filters.count <= maximumFilterCount else {
            throw InvalidValue("an analyzer can have at most \(maximumFilterCount) filters")
        }
        for filter in filters { try chain.add(filter) }
        return chain
    }

    private mutating func setTokenizer(_ value: JSONValue) throws(InvalidValue) {
        var step: AnalyzerStep = try AnalyzerStep(value, kind: "tokenizer")
        switch step.name {
        case "standard": tokenizer = .standard
        case "whitespace": tokenizer = .whitespace
        case "letter": tokenizer = .letter
        case "keyword": tokenizer = .keyword
        case "ngram": tokenizer = .grams(try step.gramSizes(isEdge: false, default: 1...2))
        case "edgengram": tokenizer = .grams(try step.gramSizes(isEdge: true, default: 1...1))
        default:
            throw InvalidValue(
                "there is no tokenizer '\(step.name)'. The tokenizers are: \(AnalyzerChain.tokenizerNames)")
        }
        if [.standard, .whitespace, .letter].contains(tokenizer) {
            wordLengthLimit = try step.length(
                tokenizer == .standard ? "maxTokenLength" : "maxTokenLen", default: wordLengthLimit)
        }
        try step.rejectUnknownArguments()
    }

    private mutating func add(_ value: JSONValue) throws(InvalidValue) {
        var step: AnalyzerStep = try AnalyzerStep(value, kind: "filter")
        switch step.name {
        case "lowercase": append(.lowercase)
        case "turkishlowercase": append(.turkishLowercase)
        case "asciifolding":
            if try step.flag("preserveOriginal") { try expand(.folding) } else { append(.asciiFolding) }
        case "apostrophe": append(.apostrophe)
        case "truncate": append(.truncated(try step.length("prefixLength", default: 5)))
        case "synonym", "synonymgraph": try expand(.synonyms(try step.synonyms(tokenizer)))
        case "cjkwidth": append(.narrowed)
        case "trim": append(.trimmed)
        case "englishpossessive": append(.possessive)
        case "porterstem": append(.porterStem)
        case "snowballporter": append(.stem(try step.language()))
        case "stop": append(try step.stopFilter())
        case "elision": append(.elision(step.words("articles") ?? WordFilter.elidedWords(of: "french") ?? []))
        case "length": append(.length(try step.range("min", "max", default: nil, within: 0...Int(Int32.max))))
        case "ngram", "edgengram":
            var sizes: GramSizes = try step.gramSizes(isEdge: step.name == "edgengram", default: nil)
            sizes.keepsOriginal = try step.flag("preserveOriginal")
            try expand(.grams(sizes))
        case "cjkbigram": try expand(.cjkBigrams(keepsUnigrams: try step.flag("outputUnigrams")))
        default:
            throw InvalidValue("there is no filter '\(step.name)'. The filters are: \(AnalyzerChain.filterNames)")
        }
        try step.rejectUnknownArguments()
    }

    private mutating func expand(_ requested: Expansion) throws(InvalidValue) {
        var kinds: [String] = stages.map(\.expansion.kind)
        if case .grams(let sizes) = tokenizer { kinds.append(Expansion.grams(sizes).kind) }
        if kinds.contains(requested.kind) { throw InvalidValue("an analyzer can have only one of \(requested.kind)") }
        if case .synonyms = requested, !kinds.isEmpty {
            throw InvalidValue("synonyms must come before grams and preserveOriginal, and do not work with cjkbigram")
        }
        if case .cjkBigrams = requested, let kind = kinds.first {
            throw InvalidValue("cjkbigram cannot follow \(kind)")
        }
        stages.append(Stage(expansion: requested))
    }
}

/// A parsed tokenizer or filter: its name, and the arguments that have not been consumed yet.
private struct AnalyzerStep {
    private(set) var name: String = ""
    private var arguments: [String: String] = [:]

    init(_ value: JSONValue, kind: String) throws(InvalidValue) {
        let malformed: InvalidValue = InvalidValue("a \(kind) must have the form {\"name\": \"…\", \"args\": {…}}")
        guard case .object(let members) = value else { throw malformed }
        for member in members {
            switch (member.name, member.value) {
            case ("name", .string(let text)): name = text.lowercased()
            case ("args", .object(let given)):
                for argument in given {
                    switch argument.value {
                    case .string(let text), .number(let text): arguments[argument.name] = text
                    case .boolean(let flag): arguments[argument.name] = "\(flag)"
                    default: throw InvalidValue("the argument \(argument.name) must be a string, number or boolean")
                    }
                }
            default: throw malformed
            }
        }
        if name.isEmpty { throw malformed }
    }

    func rejectUnknownArguments() throws(InvalidValue) {
        if let unknown = arguments.keys.min() { throw InvalidValue("\(name) has no argument '\(unknown)'") }
    }

    mutating func length(_ key: String, default given: Int) throws(InvalidValue) -> Int {
        guard let length = arguments.removeValue(forKey: key).map({ Int($0) }) ?? given,
            (1...(1 << 20)).contains(length)
        else {
            throw InvalidValue("\(key) of \(name) must be an integer from 1 to \(1 << 20)")
        }
        return length
    }

    mutating func synonyms(_ tokenizer: AnalyzerChain.Tokenizer) throws(InvalidValue) -> Synonyms {
        guard arguments.removeValue(forKey: "format") ?? "solr" == "solr" else {
            throw InvalidValue("the format of \(name) must be solr")
        }
        return try Synonyms(
            arguments.removeValue(forKey: "synonyms") ?? "", tokenizer, expands: try flag("expand", default: true),
            ignoresCase: try flag("ignoreCase"))
    }

    mutating func flag(_ key: String, default given: Bool = false) throws(InvalidValue) -> Bool {
        guard let text = arguments.removeValue(forKey: key) else { return given }
        guard let flag = Bool(text.lowercased()) else { throw InvalidValue("\(key) of \(name) must be true or false") }
        return flag
    }

    mutating func range(
        _ lowKey: String, _ highKey: String, default given: ClosedRange<Int>?, within limits: ClosedRange<Int>
    ) throws(InvalidValue) -> ClosedRange<Int> {
        let low: Int? = arguments.removeValue(forKey: lowKey).map { Int($0) } ?? given?.lowerBound
        let high: Int? = arguments.removeValue(forKey: highKey).map { Int($0) } ?? given?.upperBound
        guard let low, let high, low <= high, limits.contains(low), limits.contains(high) else {
            throw InvalidValue(
                "\(name) needs integers with \(limits.lowerBound) <= \(lowKey) <= \(highKey) <= \(limits.upperBound)")
        }
        return low...high
    }

    mutating func gramSizes(
        isEdge: Bool, default given: ClosedRange<Int>?
    ) throws(InvalidValue) -> AnalyzerChain.GramSizes {
        let limits: ClosedRange<Int> = 1...AnalyzerChain.GramSizes.largest
        return AnalyzerChain.GramSizes(
            sizes: try range("minGramSize", "maxGramSize", default: given, within: limits), isEdge: isEdge)
    }

    mutating func language() throws(InvalidValue) -> String {
        let language: String = arguments.removeValue(forKey: "language")?.lowercased() ?? "english"
        guard language == "porter" || AnalyzerChain.languages.contains(language) else {
            throw InvalidValue(
                "there is no stemmer for '\(language)'. The languages are: "
                    + AnalyzerChain.languages.joined(separator: ", "))
        }
        return language
    }

    /// Consumes a list of words separated by commas or whitespace.
    mutating func words(_ key: String) -> Set<[UInt8]>? {
        arguments.removeValue(forKey: key).map { (text: String) in
            Set(text.split { $0 == "," || $0.isWhitespace }.map { [UInt8]($0.utf8) })
        }
    }

    mutating func stopFilter() throws(InvalidValue) -> WordFilter {
        let format: String = arguments.removeValue(forKey: "format")?.lowercased() ?? "wordset"
        guard format == "wordset" || format == "snowball" else {
            throw InvalidValue("the format of stop must be wordset or snowball")
        }
        if format == "snowball", let text = arguments["words"] {
            // In the Snowball format, a comment runs from a bar to the end of the line. A comma also ends a line.
            let lines: [Substring] = text.split { $0 == "," || $0.isNewline }
            arguments["words"] = lines.map { $0.prefix { $0 != "|" } }.joined(separator: ",")
        }
        let builtIn: Set<[UInt8]>? =
            arguments["words"] != nil && arguments["language"] == nil ? [] : StopWords.of(try language())
        guard let given = builtIn?.union(words("words") ?? []) else {
            throw InvalidValue("stop has no words for that language")
        }
        guard try flag("ignoreCase") else { return .stop(given, ignoresCase: false) }
        return .stop(Set(given.map(WordFilter.lowercased)), ignoresCase: true)
    }
}
