import CQL

/// One option of a COPY, as a statement spells it.
struct CopySetting: Equatable, Sendable {
    /// The option's name, in lowercase.
    let name: String
    let value: String

    init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }

    /// Formats the settings as they appear after WITH.
    static func clause(_ settings: [CopySetting]) -> String {
        settings.map { (setting: CopySetting) -> String in
            let isBare: Bool =
                ["true", "false"].contains(setting.value.lowercased()) || CopyValues.isWholeNumber(setting.value)
            return "\(setting.name.uppercased()) = \(isBare ? setting.value : Identifier.stringLiteral(setting.value))"
        }.joined(separator: " AND ")
    }
}

extension CopyOptions {
    /// Whether the statement itself sets an option.
    func specifies(_ name: String) -> Bool { explicitSettings.contains { $0.name == name } }

    /// Returns the options of a COPY FROM with these settings added to its statement.
    func adding(_ settings: [CopySetting]) throws(CopyCommand.Fault) -> CopyOptions {
        var options: CopyOptions = self
        for setting in settings { try options.set(setting.name, setting.value, .from) }
        options.explicitSettings += settings
        return options
    }
}
