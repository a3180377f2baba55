public import Primitives

/// A node's host ID. It is assigned at the first start and stays the same when the address changes.
public struct NodeID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let uuid: UUID

    @inlinable
    public init(_ uuid: UUID) {
        self.uuid = uuid
    }

    /// A placeholder for a node that is not known yet.
    public static let none = NodeID(UUID(high: 0, low: 0))

    @inlinable
    public static func < (left: NodeID, right: NodeID) -> Bool {
        (left.uuid.high, left.uuid.low) < (right.uuid.high, right.uuid.low)
    }

    public var description: String { uuid.description }
}
