import Environment
import Primitives
import SystemHost

/// An AWS shared credentials or config file. Errors give line numbers, never the contents of a line.
struct ProfileFile {
    private static let byteLimit: Int = 1 << 20

    /// Values by section and lower-case key. A key that is indented below `s3 =` has the prefix `s3.`.
    private(set) var sections: [String: [String: String]] = [:]

    /// Blocking. A file that does not exist counts as empty.
    init(path: String?) throws(ObjectStoreError) {
        guard let path else { return }
        let bytes: [UInt8]
        do {
            // To `SmallFiles`, "-" is standard input.
            bytes = try SmallFiles.read(path == "-" ? "./-" : path, limit: Self.byteLimit)
        } catch {
            if case .notFound = error { return }
            throw .refused("Cannot read the AWS profile file \(error).")
        }
        // Keys and values are ASCII, so a non-Unicode encoding affects only comments.
        try parse(String(decoding: (try? TextDecoder.decode(bytes)) ?? bytes, as: UTF8.self), path: path)
    }

    private mutating func parse(_ text: String, path: String) throws(ObjectStoreError) {
        var section: String?
        var parent: (key: String, indent: Int)?
        for (index, raw) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let line: String = raw.trimmed
            if line.isEmpty || line.hasPrefix("#") || line.hasPrefix(";") { continue }
            if line.hasPrefix("["), let end = line.firstIndex(of: "]") {
                let name: String = line[..<end].dropFirst().split { $0.isWhitespace || $0 == "\"" }
                    .joined(separator: " ")
                sections[name] = sections[name] ?? [:]
                (section, parent) = (name, nil)
                continue
            }
            guard let section, let separator = line.firstIndex(where: { $0 == "=" || $0 == ":" }) else {
                throw .refused("Line \(index + 1) of \(path) must be a [profile], or a key = value below one.")
            }
            let key: String = line[..<separator].trimmed.lowercased()
            // The quotes of a command are for the shell.
            let whole: String = line[separator...].dropFirst().trimmed
            let value: String = key == "credential_process" ? whole : Self.value(whole)
            let indent: Int = raw.prefix(while: \.isWhitespace).count
            if let parent, indent > parent.indent {
                sections[section]?["\(parent.key).\(key)"] = value.isEmpty ? nil : value
            } else {
                sections[section]?[key] = value.isEmpty ? nil : value
                parent = value.isEmpty ? (key, indent) : nil
            }
        }
    }

    /// Removes quotes, and a comment that follows white space.
    private static func value(_ text: String) -> String {
        if let quote = text.first, "\"'".contains(quote), let end = text.dropFirst().firstIndex(of: quote) {
            return String(text[..<end].dropFirst())
        }
        let comment: String.Index? = text.indices.dropFirst().first {
            "#;".contains(text[$0]) && text[text.index(before: $0)].isWhitespace
        }
        return text[..<(comment ?? text.endIndex)].trimmed
    }
}
