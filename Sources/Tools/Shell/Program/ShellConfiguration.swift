import Primitives

/// The sections and settings of a `cqlshrc` file, which holds a user's defaults.
package struct ShellConfiguration: Equatable, Sendable {
    /// The settings by section and name, with all names in lower case.
    private var sections: [String: [String: String]] = [:]
    /// The numbers of the lines that are neither a section, a setting nor a comment.
    private var strayLines: [Int] = []

    /// The settings that the shell reads, apart from those of COPY and the host names in `[certfiles]`.
    private static let knownSettings: [String: Set<String>] = [
        "authentication": ["username", "password", "credentials", "keyspace"],
        "auth_provider": ["username", "password"],
        "connection": ["hostname", "port", "timeout", "request_timeout", "ssl"],
        "protocol": ["version"],
        "ssl": ["certfile", "validate", "check_hostname", "usercert", "userkey"],
        "tracing": ["max_trace_wait"],
        "ui": ["color", "float_precision", "double_precision"],
    ]

    /// Settings whose values cannot contain spaces or quotes. In others, such as passwords, every character counts.
    private static let singleWordSettings: Set<String> = [
        "hostname", "port", "timeout", "request_timeout", "ssl", "keyspace", "version", "max_trace_wait", "color",
        "timezone", "float_precision", "double_precision", "header",
    ]

    private static let copySections: [String: [CopyCommand.Direction]] = [
        "copy": [.from, .to], "copy-from": [.from], "copy-to": [.to],
    ]

    /// Reads the bytes of the file. Comment lines may be in a legacy encoding.
    package init(contents: [UInt8]) throws {
        let lines: [ArraySlice<UInt8>] = contents.split(separator: 0x0A, omittingEmptySubsequences: false).map { line in
            let isComment: Bool = ";#".utf8.contains(line.first { $0 > 0x20 } ?? 0)
            return isComment && !line.dropLast().contains(0x0D) ? line.filter { $0 < 0x80 }[...] : line
        }
        let text: [UInt8] =
            try (try? TextDecoder.decode(contents)) ?? TextDecoder.decode(Array(lines.joined(separator: [0x0A])))
        self.init(String(decoding: text, as: UTF8.self))
    }

    package init(_ text: String) {
        var section = ""
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let bare: Substring = ShellConfiguration.trimmed(line)
            guard let first = bare.first, first != ";", first != "#" else { continue }
            if first == "[" {
                section = bare.dropFirst().prefix { $0 != "]" }.lowercased()
                continue
            }
            guard let separator = bare.firstIndex(where: { $0 == "=" || $0 == ":" }) else {
                strayLines.append(index + 1)
                continue
            }
            let name: String = ShellConfiguration.trimmed(bare[..<separator]).lowercased()
            let value: String = String(ShellConfiguration.trimmed(bare[bare.index(after: separator)...]))
            sections[section, default: [:]][name] =
                ShellConfiguration.singleWordSettings.contains(name) ? ShellConfiguration.word(value) : value
        }
    }

    package subscript(section: String, name: String) -> String? {
        sections[section]?[name].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Nil also if the pattern has an unsupported directive, which would hide a part of each timestamp.
    package var timeFormat: TimeFormat? {
        self["ui", "time_format"].map { TimeFormat($0, fractionDigits: 6) }.flatMap { $0.isWritable ? $0 : nil }
    }

    /// All settings of a section that have a value.
    package func settings(of section: String) -> [String: String] {
        (sections[section] ?? [:]).filter { !$0.value.isEmpty }
    }

    /// The defaults of a COPY. As in cqlsh, a section for the table wins, and then one for the direction.
    ///
    /// - Parameter table: `keyspace.table`.
    func copyOptions(_ direction: CopyCommand.Direction, table: String) -> [String: String] {
        let directionSection: String = direction == .to ? "copy-to" : "copy-from"
        var options: [String: String] = [:]
        for section in [
            "copy", directionSection, "copy:\(table.lowercased())", "\(directionSection):\(table.lowercased())",
        ] {
            for (name, value) in settings(of: section) where CopyOptions.hasEffect(name, direction) {
                let isQuoted: Bool = value.count > 1 && value.hasPrefix("'") && value.hasSuffix("'")
                options[name] = isQuoted ? String(value.dropFirst().dropLast()) : value
            }
        }
        return options
    }

    /// The settings and lines that have no effect, without their values, which may be secret.
    package var ignoredSettings: [String] {
        let names: [String] = sections.keys.sorted().flatMap { section in
            settings(of: section).sorted { $0.key < $1.key }.filter { !hasEffect(section, $0.key, $0.value) }
                .map { "[\(section)] \($0.key)" }
        }
        return names + strayLines.map { "line \($0)" }
    }

    private func hasEffect(_ section: String, _ name: String, _ value: String) -> Bool {
        if let directions = ShellConfiguration.copySections[String(section.prefix { $0 != ":" })] {
            return directions.contains { CopyOptions.hasEffect(name, $0) }
        }
        switch (section, name) {
        case ("certfiles", _): return true
        case ("auth_provider", "module"), ("auth_provider", "classname"):
            return self[section, "classname"] == "PlainTextAuthProvider"
        case ("ui", "time_format"): return timeFormat != nil
        case ("ui", "color"): return ShellConfiguration.boolean(value) != nil
        default: return ShellConfiguration.knownSettings[section]?.contains(name) ?? false
        }
    }

    /// Parses a Boolean setting; nil for any other word.
    package static func boolean(_ word: String) -> Bool? {
        switch word.lowercased() {
        case "on", "true", "yes", "1": true
        case "off", "false", "no", "0": false
        default: nil
        }
    }

    /// A value without the quotes around it and the comment after it.
    private static func word(_ value: String) -> String {
        let words: [String] = Array(CommandWords.split(value).prefix { $0.first != "#" && $0.first != ";" })
        return words.count == 1 ? CommandWords.unquoted(words[0]) : value
    }

    private static func trimmed(_ text: Substring) -> Substring {
        var text: Substring = text
        while text.first?.isWhitespace == true { text = text.dropFirst() }
        while text.last?.isWhitespace == true { text = text.dropLast() }
        return text
    }
}
