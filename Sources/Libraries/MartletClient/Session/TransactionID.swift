public import CQL
public import DataModel
public import Driver
import Environment
import Primitives

/// A UUID that identifies a transaction across its retries.
public struct TransactionID: Hashable, Sendable, LosslessStringConvertible, CQLEncodable {
    private let uuid: UUID

    /// Nil unless the text is a UUID, such as Foundation's `uuidString`.
    public init?(_ text: String) {
        guard let uuid = UUID(text: text) else { return nil }
        self.uuid = uuid
    }

    /// Creates a random (version 4) ID.
    init(_ entropy: any Entropy) {
        uuid = .version4(high: entropy.next(), low: entropy.next())
    }

    /// The text of the UUID.
    public var description: String { uuid.description }

    /// Binds it as a `uuid`.
    public func boundValue(as type: CQLType?) throws -> BoundValue { try uuid.boundValue(as: type) }
}
