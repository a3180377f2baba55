/// What stands in a YAML document.
package indirect enum YAMLValue: Sendable, Equatable {
    /// A text; numbers and truth values are texts here too. `isPlain` says that it stands without quotes.
    case scalar(String, isPlain: Bool)
    case list([YAMLValue])
    /// Keys with their values, in the order of the document.
    case mapping([Entry])

    /// A key and its value.
    package struct Entry: Sendable, Equatable {
        package let key: YAMLValue
        package let value: YAMLValue
        /// The line of the key, from 1; 0 if unknown. Equality ignores it.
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

    /// The text of a scalar; nil for null, for nothing, and for lists and mappings.
    package var text: String? {
        guard case .scalar(let text, let isPlain) = self, !text.isEmpty else { return nil }
        return isPlain && ["~", "null"].contains(text.lowercased()) ? nil : text
    }
}

/// Why a text is not YAML.
package struct YAMLFault: Error, Sendable, Equatable, CustomStringConvertible {
    /// From 1; 0 when the fault has no place.
    package let line: Int
    package let reason: String

    package var description: String { line > 0 ? "line \(line): \(reason)" : reason }
}
