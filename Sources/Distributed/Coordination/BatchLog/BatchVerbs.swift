package import Cluster
package import Environment
import Primitives

/// Handles batchlog store and remove requests on one loop.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class BatchVerbs: RequestHandler, @unchecked Sendable {
    private let messages: ShardMessages
    private let log: BatchLog
    private let loop: any Loop

    private init(_ messages: ShardMessages, _ loop: any Loop, _ log: BatchLog) {
        self.messages = messages
        self.loop = loop
        self.log = log
    }

    /// Registers a handler on each loop. Call once, before any message arrives.
    package static func register(on messages: [ShardMessages], _ log: BatchLog, _ host: Host) {
        for (index, shard) in messages.enumerated() {
            let verbs = BatchVerbs(shard, host.loops[index], log)
            for verb in [Verb.batchStore, .batchRemove] { shard.handle(verb, by: verbs) }
        }
    }

    package func received(_ verb: Verb, from sender: NodeID, body: RawSpan, reply: ReplyAddress) {
        do throws(DecodingError) {
            if verb == .batchStore {
                store(try BatchMessage.readBatch(body), reply)
            } else {
                log.remove(try BatchMessage.readID(body)) {}
            }
        } catch {
            messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: "\(error)")
        }
    }

    private func store(_ batch: StoredBatch, _ reply: ReplyAddress) {
        log.store(batch, from: loop) { [self] failure in
            switch failure {
            case nil:
                messages.renewClock()
                messages.trace(of: reply)?.add("Storing the batch in the batchlog")
                messages.beginReply(reply)?.end()
            case .truncated(let stamp)?:
                guard let link = messages.beginReply(reply) else { return }
                link.output.write(stamp)
                link.end()
            case let error?: messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
            }
        }
    }
}
