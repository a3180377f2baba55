/// The error for bytes or text that are not a valid value of a type. The message is Cassandra's.
public struct InvalidValue: Error, Hashable, Sendable, CustomStringConvertible {
    public let message: String

    public init(_ message: String) {
        self.message = message
    }

    public var description: String { message }
}
