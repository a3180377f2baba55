import Environment
import Primitives
import Query

/// The requests that one shard is working on. Confined to its loop.
final class RunningRequests: StatementRegistry {
    var byNumber: [UInt64: RunningRequest] = [:]
    /// Differs for each node, shard and start.
    private let origin: UUID

    init(_ executor: ShardExecutor) {
        let name: String = "\(executor.node.hostID) \(executor.index) \(executor.host.time.wallMicroseconds)"
        self.origin = .named(digest: MD5.digest(Array(name.utf8)))
    }

    /// Leaves out requests that have not begun, whose role and text are not known yet.
    var statements: [(id: UUID, statement: any RunningStatement)] {
        byNumber.values.filter { !$0.text.isEmpty }.sorted { $0.number < $1.number }.map { request in
            (UUID(high: origin.high, low: origin.low ^ request.number), request)
        }
    }
}
