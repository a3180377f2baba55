/// A node of a YAML document.
package indirect enum YAMLValue: Sendable, Equatable {
    /// A scalar as text, including numbers and booleans. `isPlain` means that it is unquoted.
    case scalar(String, isPlain: Bool)
    case list([YAMLValue])
    /// Keys with their values, in the order of the document.
    case mapping([Entry])

    package struct Entry: Sendable, Equatable {
        package let key: YAMLValue
        package let value: YAMLValue
        /// The line of the key, starting at 1, or 0 if unknown. Equality ignores it.
        package let line: Int

        package init(key: YAMLValue, value: YAMLValue, line: Int = 0) {
            self.key = key
            self.value = value
            self.line = line
        }

        package static func == (left: Entry, right: Entry) -> Bool {
            left.key == right.key && left.value == right.value
        }
    }

    /// The text of a scalar. Nil for null, an empty scalar, a list or a mapping.
    package var text: String? {
        guard case .scalar(let text, let isPlain) = self, !text.isEmpty else { return nil }
        return isPlain && ["~", "null"].contains(text.lowercased()) ? nil : text
    }
}

/// A YAML syntax error.
package struct YAMLSyntaxError: Error, Sendable, Equatable, CustomStringConvertible {
    /// Starts at 1. 0 if the error has no position.
    package let line: Int
    package let reason: String

    package var description: String { line > 0 ? "line \(line): \(reason)" : reason }
}
