package import DataModel
package import Environment
package import Primitives

/// A request of the general path that a shard is coordinating. Confined to that shard's loop.
package protocol RunningStatement: AnyObject {
    /// Nil where clients do not log in.
    var login: Login? { get }
    var client: SocketAddress? { get }
    /// Shortened, and without passwords.
    var shownText: String { get }
    var consistency: Consistency? { get }
    var arrivedNanoseconds: UInt64 { get }
    /// Set only while a read or a backup job executes. Nothing else can be cancelled, since it might take effect anyway.
    var cancellation: ReadCancellation? { get }

    /// Stops a read, and fails it with `ReadCancellation.error`; or asks a backup job to stop.
    func cancel()
}

/// The running statements of one shard. Confined to its loop.
package protocol StatementRegistry: AnyObject {
    /// Oldest first. An ID does not name a statement on another node, or after a restart.
    var statements: [(id: UUID, statement: any RunningStatement)] { get }
}
