import AdminProtocol
package import NodeRuntime

/// The users of the admin port, from the file named by `admin_password_file`.
package struct AdminAccess: Sendable {
    private let passwords: [[UInt8]: [UInt8]]

    /// - Parameter text: the file's contents, with one name and password per line, separated by whitespace as in Java's
    ///   `jmxremote.password`. Empty lines and lines that start with `#` are ignored.
    /// - Throws: an error that names the invalid line.
    package init(text: String) throws(ConfigurationError) {
        var passwords: [[UInt8]: [UInt8]] = [:]
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let fields: [ArraySlice<UInt8>] = Array(line.utf8).split(maxSplits: 1, whereSeparator: AdminAccess.isBlank)
            if fields.isEmpty || fields[0].first == UInt8(ascii: "#") { continue }
            let password: [UInt8] = fields.count == 2 ? AdminAccess.trimmed(fields[1]) : []
            guard !password.isEmpty else {
                throw ConfigurationError(
                    "Line \(index + 1) of admin_password_file is not a username and a password separated by a space.")
            }
            passwords[Array(fields[0])] = password
        }
        guard !passwords.isEmpty else { throw ConfigurationError("admin_password_file has no entries.") }
        self.passwords = passwords
    }

    func admits(_ request: HTTPRequest) -> Bool {
        guard let given = request.header("authorization").flatMap({ BasicCredentials.parse($0) }) else { return false }
        // Compare for unknown users too, so that timing does not reveal which names exist.
        let expected: [UInt8]? = passwords[Array(given.user.utf8)]
        let isSame: Bool = AdminAccess.areEqual(Array(given.password.utf8), expected ?? Array("\(given.user)?".utf8))
        return expected != nil && isSame
    }

    /// Compares in a time that depends only on the length of `given`, not on where it differs.
    private static func areEqual(_ given: [UInt8], _ expected: [UInt8]) -> Bool {
        var difference: Int = given.count ^ expected.count
        for index in given.indices { difference |= Int(given[index] ^ expected[index % expected.count]) }
        return difference == 0
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 || byte == 0x0D }

    private static func trimmed(_ text: ArraySlice<UInt8>) -> [UInt8] {
        var bytes: [UInt8] = Array(text.drop(while: isBlank))
        while let last = bytes.last, isBlank(last) { bytes.removeLast() }
        return bytes
    }
}
