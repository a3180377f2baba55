import Environment

/// Keeps a shard alive for the lifetime of its engine.
///
/// Objects that may outlive a shard hold a weak reference to the anchor, not to the shard. A weak reference permanently
/// moves an object to slower reference counting, and every request uses its shard.
final class ShardAnchor: Sendable {
    let shard: ShardStore

    init(_ shard: ShardStore) {
        self.shard = shard
        shard.anchor = self
    }
}

extension ShardStore {
    /// Runs a job on the event loop after a delay, unless the shard has been deallocated by then.
    func schedule(after delay: Duration, _ job: @escaping @Sendable (ShardStore) -> Void) -> any LoopTimer {
        loop.schedule(after: delay) { [weak anchor] in
            if let anchor { job(anchor.shard) }
        }
    }
}
