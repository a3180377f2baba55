import NodeCore
import NodeRuntime
import Primitives
import SystemHost
import YAML

/// Reads a configuration file into a node's settings.
enum ConfigurationFile {
    /// - Returns: warnings about entries that have no effect or are probably mistyped.
    static func read(_ path: String, into configuration: inout NodeConfiguration) throws -> [String] {
        let bytes: [UInt8]
        do {
            bytes = try SmallFiles.read(path)
        } catch {
            throw ConfigurationError(
                "The configuration file cannot be read: \(error). Pass --config a file such as "
                    + "conf/martlet.yaml, or omit it.")
        }
        let text: [UInt8]
        do throws(UndecodableText) {
            text = try TextDecoder.decode(bytes)
        } catch {
            throw ConfigurationError("The configuration file \(path) cannot be read: \(error). Save it as UTF-8.")
        }
        let root: YAMLValue?
        do throws(YAMLSyntaxError) {
            root = try YAMLReader.read(text)
        } catch { throw ConfigurationError("The configuration file \(path) is not valid YAML, \(error).") }
        guard let root else { return [] }
        guard case .mapping(let entries) = root else {
            if case .scalar = root, root.text == nil { return [] }
            let cause: String = YAMLTypo.first(in: text).map { ", \($0)" } ?? ""
            throw ConfigurationError("The configuration file \(path) is not a mapping of keys to values\(cause).")
        }
        var errors: [(line: Int, text: String)] = []
        apply(entries, prefix: "", into: &configuration, &errors)
        // Report all errors at once, which helps users who migrate a cassandra.yaml.
        if !errors.isEmpty {
            throw ConfigurationError(errors.map { "\(path), line \($0.line): \($0.text)" }.joined(separator: "\n"))
        }
        let providers: [String] = entries.filter { $0.key.text == "seed_provider" }
            .flatMap { values(of: "class_name", below: $0.value) }
        return entryWarnings(entries, prefix: "")
            + providers.filter { !$0.hasSuffix("SimpleSeedProvider") }.map { name in
                "The seed provider \(name) has no effect: only its list of seeds is used."
            }
    }

    /// An empty value overrides the default only for this setting.
    private static let clearableSetting: String = "audit_logging_options.excluded_keyspaces"

    /// The supported nested keys of each setting that has a `class_name`.
    private static let classKeys: [String: Set<String>] = [
        "seed_provider": ["class_name", "seeds"], "default_compaction": ["class_name", "parameters"],
        "audit_logging_options.logger": ["class_name"],
    ]

    /// Returns warnings for entries that `apply` accepts but does not apply, or that are probably mistyped.
    private static func entryWarnings(_ entries: [YAMLValue.Entry], prefix: String) -> [String] {
        entries.flatMap { (entry: YAMLValue.Entry) -> [String] in
            let name: String = prefix + (entry.key.text ?? "")
            if let known = classKeys[name] {
                return keys(below: entry.value, except: known).map { "The key \($0) below \(name) has no effect." }
            }
            if case .mapping(let inner) = entry.value { return entryWarnings(inner, prefix: name + ".") }
            if let text = entry.value.text {
                return pastedCharacter(around: text).map {
                    ["The value of \(name) on line \(entry.line) includes \($0)."]
                } ?? []
            }
            if entry.value == .scalar("", isPlain: true), let defaultValue = Settings.named(name)?.defaultValue,
                !defaultValue.isEmpty
            {
                return ["The setting \(name) on line \(entry.line) has no value; its default is \(defaultValue)."]
            }
            guard isEmpty(entry.value), name != clearableSetting, Settings.named(name)?.defaultValue != "" else {
                return []
            }
            return ["The empty value of \(name) has no effect."]
        }
    }

    /// Names a first or last character that looks like a space or a quote, but is part of the text.
    private static func pastedCharacter(around text: String) -> String? {
        let ends: [Unicode.Scalar] = [text.unicodeScalars.first, text.unicodeScalars.last].compactMap { $0 }
        if !ends.isEmpty, ends.allSatisfy("“”„‘’".unicodeScalars.contains) { return "typographic quotes" }
        return ends.compactMap(YAMLTypo.name(ofInvisible:)).first
    }

    /// Returns the likely cause of a rejected entry, with a leading space; empty if none is known.
    private static func advice(on key: String, prefix: String, _ value: YAMLValue) -> String {
        if let name = key.unicodeScalars.compactMap(YAMLTypo.name(ofInvisible:)).first {
            return " The key includes \(name)."
        }
        if Settings.named(prefix + key) != nil {
            return value.text.flatMap(pastedCharacter).map { " The value includes \($0)." } ?? ""
        }
        if !prefix.isEmpty { return Settings.named(key) == nil ? "" : " To set \(key), remove its indentation." }
        let parents: [Substring] = Settings.all.filter { $0.name.hasSuffix("." + key) }.map {
            $0.name.dropLast(key.count + 1)
        }
        return parents.isEmpty ? "" : " Indent it below \(parents.joined(separator: " or "))."
    }

    /// Whether a value is `""` or `[]`. A key without a value selects the default instead.
    private static func isEmpty(_ value: YAMLValue) -> Bool {
        switch value {
        case .scalar(let text, let isPlain): text.isEmpty && !isPlain
        case .list(let list): list.isEmpty
        case .mapping: false
        }
    }

    private static func keys(below value: YAMLValue, except known: Set<String>) -> [String] {
        switch value {
        case .scalar: []
        case .list(let list): list.flatMap { keys(below: $0, except: known) }
        case .mapping(let entries):
            entries.flatMap { (entry: YAMLValue.Entry) -> [String] in
                guard let key = entry.key.text, !known.contains(key) else { return [] }
                return key == "parameters" ? keys(below: entry.value, except: known) : [key]
            }
        }
    }

    /// Applies entries to the configuration. A nested key is named `parent.child`.
    private static func apply(
        _ entries: [YAMLValue.Entry], prefix: String, into configuration: inout NodeConfiguration,
        _ errors: inout [(line: Int, text: String)]
    ) {
        for entry in entries {
            guard case .scalar(let key, _) = entry.key else {
                errors.append((entry.line, "The configuration file has a key that is a list or a mapping."))
                continue
            }
            let name: String = prefix + key
            do throws(ConfigurationError) {
                if name == "seed_provider" {
                    // Cassandra's format names a class, with the addresses in its parameters.
                    try configuration.set("seeds", list: values(of: "seeds", below: entry.value))
                    continue
                }
                let classes: [String] = values(of: "class_name", below: entry.value)
                if name == "default_compaction", case .mapping(let inner) = entry.value {
                    try configuration.set(name, compaction(classes, inner))
                    continue
                }
                if name == "audit_logging_options.logger", !classes.isEmpty {
                    try configuration.set(name, list: classes)
                    continue
                }
                if name == clearableSetting, isEmpty(entry.value) { try configuration.set(name, "") }
                switch entry.value {
                case .mapping(let inner):
                    guard prefix.isEmpty else {
                        // If the setting does not exist, report that instead.
                        if Settings.named(name) == nil { try configuration.set(name, "") }
                        throw ConfigurationError("The setting \(name) must not have nested keys.")
                    }
                    apply(inner, prefix: name + ".", into: &configuration, &errors)
                case .list(let list):
                    let texts: [String] = list.compactMap(\.text)
                    guard texts.count == list.count else {
                        throw ConfigurationError("The list in the setting \(name) must contain only scalar values.")
                    }
                    if !texts.isEmpty { try configuration.set(name, list: texts) }
                case .scalar:
                    if let text = entry.value.text { try configuration.set(name, text) }
                }
            } catch { errors.append((entry.line, error.description + advice(on: key, prefix: prefix, entry.value))) }
        }
    }

    /// Converts a compaction strategy with parameters from Cassandra's YAML format to one line.
    private static func compaction(_ classes: [String], _ entries: [YAMLValue.Entry]) -> String {
        var parts: [String] = classes
        for entry in entries where entry.key.text == "parameters" {
            // The mapping may be inside a list, as that of seed_provider is.
            let values: [YAMLValue] = if case .list(let list) = entry.value { list } else { [entry.value] }
            for case .mapping(let parameters) in values {
                for parameter in parameters {
                    if case .scalar(let name, _) = parameter.key {
                        parts.append("\(name)=\(parameter.value.text ?? "")")
                    }
                }
            }
        }
        return parts.joined(separator: "; ")
    }

    /// Returns the values of a key at any depth.
    private static func values(of key: String, below value: YAMLValue) -> [String] {
        switch value {
        case .scalar: []
        case .list(let list): list.flatMap { values(of: key, below: $0) }
        case .mapping(let entries):
            entries.flatMap { (entry: YAMLValue.Entry) -> [String] in
                guard entry.key.text == key else { return values(of: key, below: entry.value) }
                guard case .list(let list) = entry.value else { return [entry.value.text].compactMap { $0 } }
                return list.compactMap(\.text)
            }
        }
    }
}
