/// Why a configuration cannot be used.
package struct ConfigurationError: Error, Sendable, Equatable, CustomStringConvertible {
    package let description: String
    /// Whether settings contradict each other, so that a restart cannot help.
    package private(set) var isPermanent: Bool = false

    package init(_ description: String) {
        self.description = description
    }

    package static func permanent(_ description: String) -> ConfigurationError {
        var error = ConfigurationError(description)
        error.isPermanent = true
        return error
    }

    package static func == (left: ConfigurationError, right: ConfigurationError) -> Bool {
        left.description == right.description
    }
}
