package import NodeRuntime

extension Settings {
    static let encryption: [Setting] = [.encryptionKeyFile, .encryptionKeyCommand, .encryptionAtRest]
}

extension Setting {
    static let encryptionKeyFile: SettingKey<String> = .text(
        "encryption_key_file", default: "",
        meaning: "A file of master keys, which turns on encryption at rest. The first key encrypts new data.")
    static let encryptionKeyCommand: SettingKey<String> = .text(
        "encryption_key_command", default: "",
        meaning: "A shell command that prints the master keys at startup, instead of encryption_key_file.")
    static let encryptionAtRest: SettingKey<String> = .oneOf(
        "encryption_at_rest", choices: ["auto", "all", "backups", "none"], default: "auto",
        meaning: "Which new data is encrypted: all, backups or none; auto is all if there is a master key.")
}

extension NodeConfiguration {
    /// Runs `encryption_key_command`, if it is set. A program calls this before it starts the node.
    package mutating func fetchKeys(_ run: (String) throws -> [UInt8]) throws(ConfigurationError) {
        if self[.encryptionKeyCommand].isEmpty { return }
        do { fetchedKeys = try run(self[.encryptionKeyCommand]) } catch {
            throw ConfigurationError("The encryption_key_command \(error).")
        }
    }
}
