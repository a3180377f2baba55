import Glibc

/// The environment of the process.
package enum EnvironmentVariables {
    /// All variables, in the system's order. Entries without `=` are skipped.
    package static var all: [(name: String, value: String)] {
        var found: [(name: String, value: String)] = []
        var next: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> = environ
        while let entry = next.pointee {
            let parts: [Substring] = String(cString: entry).split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            if parts.count == 2 { found.append((String(parts[0]), String(parts[1]))) }
            next += 1
        }
        return found
    }
}
