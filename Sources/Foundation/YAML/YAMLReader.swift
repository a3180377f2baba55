import CYAML

/// Parses a single YAML 1.1 document with libyaml.
///
/// The input comes from users' files, so depth and size are limited, including after alias expansion.
package struct YAMLReader {
    private static let depthLimit = 64
    /// The maximum number of scalars, lists and mappings, counting every expansion of an alias.
    private static let valueLimit = 200_000

    /// A value and the number of nodes in it.
    private struct Node {
        var value: YAMLValue
        var count: Int
    }

    private enum Event {
        case scalar(YAMLValue)
        case alias(String)
        case list
        case mapping
        /// The end of a list, a mapping or the document.
        case end
    }

    private let parser: UnsafeMutablePointer<yaml_parser_t>
    private let source: [UInt8]
    private var anchors: [String: Node] = [:]
    /// The line of the last event, starting at 1.
    private var line = 1
    /// The line on which the latest document begins.
    private var documentLine: Int = 1
    /// The first line that can have caused a later syntax error. The lines of a block or quoted scalar cannot.
    private var uncheckedLine: Int = 1
    private var isAtEnd: Bool = false

    /// Reads a document.
    ///
    /// - Parameter text: UTF-8, with or without a byte order mark.
    /// - Returns: nil when there is nothing but comments.
    /// - Throws: also when text or a second document follows the first.
    package static func read(_ text: [UInt8]) throws(YAMLSyntaxError) -> YAMLValue? {
        let parser: UnsafeMutablePointer<yaml_parser_t> = .allocate(capacity: 1)
        defer { parser.deallocate() }
        guard yaml_parser_initialize(parser) == 1 else { throw YAMLSyntaxError(line: 0, reason: "out of memory") }
        defer { yaml_parser_delete(parser) }
        let result: Result<YAMLValue?, YAMLSyntaxError> = text.withUnsafeBufferPointer { bytes in
            // No encoding is set: libyaml skips a byte order mark only when it detects the encoding itself.
            yaml_parser_set_input_string(parser, bytes.baseAddress, bytes.count)
            var reader = YAMLReader(parser: parser, source: text)
            return Result { () throws(YAMLSyntaxError) in try reader.document() }
        }
        return try result.get()
    }

    private init(parser: UnsafeMutablePointer<yaml_parser_t>, source: [UInt8]) {
        self.parser = parser
        self.source = source
    }

    private mutating func document() throws(YAMLSyntaxError) -> YAMLValue? {
        var anchor: String?
        let start: Event = try next(&anchor)
        if case .end = start { return nil }
        let value: YAMLValue = try node(start, anchor, depth: 1).value
        try requireEnd()
        return value
    }

    /// Reads to the end of the text. libyaml ends a value at a line that is indented less than the first, and reports
    /// the error only with a later event.
    private mutating func requireEnd() throws(YAMLSyntaxError) {
        let firstLine: Int = uncheckedLine
        while !isAtEnd {
            var anchor: String?
            let start: Event
            do throws(YAMLSyntaxError) {
                start = try next(&anchor)
            } catch {
                throw YAMLTypo.first(in: source, lines: min(firstLine, error.line)...error.line)
                    ?? YAMLSyntaxError(
                        line: error.line,
                        reason: "text follows the end of the document; check the indentation of the first key")
            }
            switch start {
            case .end: continue
            // An empty document after `---` is harmless.
            case .scalar(let value) where value == .scalar("", isPlain: true): continue
            default:
                throw YAMLSyntaxError(line: documentLine, reason: "a second document begins, but only one is allowed")
            }
        }
    }

    private mutating func node(_ start: Event, _ anchor: String?, depth: Int) throws(YAMLSyntaxError) -> Node {
        guard depth <= Self.depthLimit else {
            throw syntaxError("values are nested deeper than \(Self.depthLimit) levels")
        }
        var node: Node
        switch start {
        case .scalar(let value): node = Node(value: value, count: 1)
        case .alias(let name):
            guard let anchored = anchors[name] else {
                throw syntaxError("the alias *\(name) refers to no earlier anchor")
            }
            return anchored
        case .list: node = try list(depth)
        case .mapping: node = try mapping(depth)
        case .end: throw syntaxError("a value is missing")
        }
        guard node.count <= Self.valueLimit else { throw syntaxError("there are more than \(Self.valueLimit) values") }
        if let anchor { anchors[anchor] = node }
        return node
    }

    private mutating func list(_ depth: Int) throws(YAMLSyntaxError) -> Node {
        var values: [YAMLValue] = []
        var count = 1
        while let node = try nextChild(depth) {
            values.append(node.value)
            count += node.count
            guard count <= Self.valueLimit else { break }
        }
        return Node(value: .list(values), count: count)
    }

    private mutating func mapping(_ depth: Int) throws(YAMLSyntaxError) -> Node {
        var entries: [YAMLValue.Entry] = []
        var names: Set<String> = []
        var count = 1
        while let key = try nextChild(depth) {
            if case .scalar(let name, _) = key.value, name != "<<", !names.insert(name).inserted {
                throw syntaxError("duplicate key \(name)")
            }
            let keyLine: Int = line
            guard let value = try nextChild(depth) else { throw syntaxError("a key has no value") }
            entries.append(YAMLValue.Entry(key: key.value, value: value.value, line: keyLine))
            count += key.count + value.count
            guard count <= Self.valueLimit else { break }
        }
        return Node(value: .mapping(entries), count: count)
    }

    /// Reads the next value of a list or mapping. Returns nil at its end.
    private mutating func nextChild(_ depth: Int) throws(YAMLSyntaxError) -> Node? {
        var anchor: String?
        let start: Event = try next(&anchor)
        if case .end = start { return nil }
        return try node(start, anchor, depth: depth + 1)
    }

    /// Reads events up to the next one that begins or ends a value.
    private mutating func next(_ anchor: inout String?) throws(YAMLSyntaxError) -> Event {
        while true {
            var event = yaml_event_t()
            guard yaml_parser_parse(parser, &event) == 1 else { throw parserError() }
            defer { yaml_event_delete(&event) }
            line = Int(clamping: event.start_mark.line) + 1
            uncheckedLine = line
            switch event.type {
            case YAML_SCALAR_EVENT:
                anchor = Self.text(event.data.scalar.anchor)
                let bytes = UnsafeBufferPointer(start: event.data.scalar.value, count: event.data.scalar.length)
                let isPlain: Bool = event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE
                if !isPlain { uncheckedLine = Int(clamping: event.end_mark.line) + 1 }
                return .scalar(.scalar(String(decoding: bytes, as: UTF8.self), isPlain: isPlain))
            case YAML_ALIAS_EVENT: return .alias(Self.text(event.data.alias.anchor) ?? "")
            case YAML_SEQUENCE_START_EVENT:
                anchor = Self.text(event.data.sequence_start.anchor)
                return .list
            case YAML_MAPPING_START_EVENT:
                anchor = Self.text(event.data.mapping_start.anchor)
                return .mapping
            case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT, YAML_DOCUMENT_END_EVENT: return .end
            case YAML_STREAM_END_EVENT:
                isAtEnd = true
                return .end
            case YAML_DOCUMENT_START_EVENT: documentLine = line
            default: continue
            }
        }
    }

    private func parserError() -> YAMLSyntaxError {
        let problem: String = parser.pointee.problem.map { String(cString: $0) } ?? "it cannot be read"
        if parser.pointee.error == YAML_READER_ERROR {
            // These errors have an offset and no line.
            let before: ArraySlice<UInt8> = source.prefix(parser.pointee.problem_offset)
            return YAMLSyntaxError(line: before.count { $0 == UInt8(ascii: "\n") } + 1, reason: problem)
        }
        let last: Int = Int(clamping: parser.pointee.problem_mark.line) + 1
        // libyaml often notices a mistake some lines after it.
        let context: String = parser.pointee.context.map { String(cString: $0) } ?? ""
        let isInValue: Bool = context.contains("quoted") || context.contains("flow")
        let first: Int = Int(clamping: parser.pointee.context_mark.line) + 1
        if !isInValue, let typo = YAMLTypo.first(in: source, lines: min(uncheckedLine, last)...last) { return typo }
        if problem.hasPrefix("mapping values") || problem.hasSuffix("expected key") {
            return YAMLSyntaxError(
                line: last, reason: problem + "; check the indentation, and quote a value that contains a colon")
        }
        let isEarlier: Bool = !context.isEmpty && first < last
        return YAMLSyntaxError(
            line: last, reason: isEarlier ? "\(problem) \(context) that begins on line \(first)" : problem)
    }

    private func syntaxError(_ reason: String) -> YAMLSyntaxError { YAMLSyntaxError(line: line, reason: reason) }

    private static func text(_ anchor: UnsafeMutablePointer<yaml_char_t>?) -> String? {
        anchor.map { String(cString: $0) }
    }
}
