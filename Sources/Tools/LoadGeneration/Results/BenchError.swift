/// Why a benchmark could not be run, in one sentence.
package struct BenchError: Error, Sendable, Equatable, CustomStringConvertible {
    package let description: String
    /// Whether the server requires authentication and the plan has no credentials.
    package let needsCredentials: Bool

    package init(_ description: String, needsCredentials: Bool = false) {
        self.description = description
        self.needsCredentials = needsCredentials
    }
}
