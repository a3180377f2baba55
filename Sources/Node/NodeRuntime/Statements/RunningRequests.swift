import Environment
import Primitives
import Query

/// The requests in progress on one shard. Confined to its loop.
final class RunningRequests: StatementRegistry {
    var byNumber: [UInt64: RunningRequest] = [:]
    /// The base of the request IDs, unique to each node, shard and process start.
    private let origin: UUID

    init(_ executor: ShardExecutor) {
        let name: String = "\(executor.node.hostID) \(executor.index) \(executor.host.time.wallMicroseconds)"
        self.origin = .named(digest: MD5.digest(Array(name.utf8)))
    }

    /// Excludes requests that have not started, whose role and text are not known yet.
    var statements: [(id: UUID, statement: any RunningStatement)] {
        byNumber.values.filter { !$0.text.isEmpty }.sorted { $0.number < $1.number }.map { request in
            (UUID(high: origin.high, low: origin.low ^ request.number), request)
        }
    }
}
