package import Shell

extension ShellOptions {
    /// A setting whose value cannot be used.
    package struct ConfigurationFault: Error, Equatable {
        package let message: String

        package init(message: String) {
            self.message = message
        }
    }

    /// Applies the settings of a file. Command-line options must be applied afterward.
    ///
    /// - Parameter findZone: looks up a time zone by name.
    package mutating func apply(_ file: ShellConfiguration, findZone: (String) -> DisplayZone.Offset? = { _ in nil })
        throws(ConfigurationFault)
    {
        if let name = file["connection", "hostname"] { hostName = name }
        if let number = try number(file, "connection", "port", 1...65_535) { port = UInt16(number) }
        if let limit = try seconds(file, "connection", "timeout", minimum: 0.001) { connectTimeout = limit }
        if let limit = try seconds(file, "connection", "request_timeout", minimum: 0.001) { requestTimeout = limit }
        if let word = file["connection", "ssl"] {
            // A misspelled value must not cause a password to be sent in plaintext.
            guard let isOn = ShellConfiguration.boolean(word) else {
                throw ShellOptions.invalidValue(word, "connection", "ssl")
            }
            usesTLS = isOn
        }
        security.apply(file)
        if let name = file["authentication", "keyspace"] { keyspace = name }
        if let version = try number(file, "protocol", "version", 3...5) { _ = readVersion(UInt8(version)) }
        if let isOn = file["ui", "color"].flatMap({ ShellConfiguration.boolean($0) }) { isColored = isOn }
        if let format = file.timeFormat { timeFormat = format }
        if let digits = try number(file, "ui", "float_precision", 1...100) { floatPrecision = digits }
        if let digits = try number(file, "ui", "double_precision", 1...100) { doublePrecision = digits }
        if let limit = try seconds(file, "tracing", "max_trace_wait", minimum: 0) { traceWaitLimit = limit }
        configuration = file
        var unused: [String] = file.ignoredSettings
        if let name = file["ui", "timezone"], readZone(name, findZone: findZone) {
            unused.removeAll { $0 == "[ui] timezone" }
        }
        if !unused.isEmpty {
            warnings.append("these cqlshrc settings have no effect: \(unused.joined(separator: ", ")).")
        }
    }

    private func seconds(
        _ file: ShellConfiguration, _ section: String, _ name: String, minimum: Double
    ) throws(ConfigurationFault) -> Duration? {
        guard let text = file[section, name] else { return nil }
        guard let number = Double(text), number >= minimum, number <= 1_000_000 else {
            throw ShellOptions.invalidValue(text, section, name)
        }
        return .seconds(number)
    }

    private static func invalidValue(_ text: String, _ section: String, _ name: String) -> ConfigurationFault {
        ConfigurationFault(message: "'\(text)' is not a valid value for \(name) in section [\(section)] of cqlshrc")
    }

    private func number(
        _ file: ShellConfiguration, _ section: String, _ name: String, _ range: ClosedRange<Int>
    ) throws(ConfigurationFault) -> Int? {
        guard let text = file[section, name] else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw ShellOptions.invalidValue(text, section, name)
        }
        return number
    }
}
