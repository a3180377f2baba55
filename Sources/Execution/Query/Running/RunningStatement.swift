package import DataModel
package import Environment
package import Primitives

/// A general-path request that a shard is coordinating. Confined to that shard's event loop.
package protocol RunningStatement: AnyObject {
    /// Nil if authentication is disabled.
    var login: Login? { get }
    var client: SocketAddress? { get }
    /// The statement text, truncated and without passwords.
    var displayText: String { get }
    var consistency: Consistency? { get }
    var arrivedNanoseconds: UInt64 { get }
    /// Set only while a read or backup job executes. Other requests cannot be canceled: they might still apply.
    var cancellation: ReadCancellation? { get }

    /// Stops a read, and fails it with `ReadCancellation.error`; or asks a backup job to stop.
    func cancel()
}

/// The running statements of one shard. Confined to its loop.
package protocol StatementRegistry: AnyObject {
    /// Oldest first. An ID is valid only on this node, and only until it restarts.
    var statements: [(id: UUID, statement: any RunningStatement)] { get }
}
