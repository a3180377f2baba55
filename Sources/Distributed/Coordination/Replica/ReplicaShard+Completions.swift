import Cluster
import DataModel
import Environment
import Primitives
import Storage

extension ReplicaShard {
    /// Like `apply`, for a row that this node writes to a system table. It starts a task only if it must wait for space.
    ///
    /// - Parameter completion: may be called before this returns.
    func apply(
        ownRow mutation: [UInt8], _ ticket: WriteTicket, _ completion: @escaping @Sendable (ReplicaError?) -> Void
    ) {
        var position: LogPosition?
        if let table = UUID(mutation.span.bytes).flatMap(store.table) {
            do { position = try writeUnlessWaiting(mutation.span.bytes, to: table, ticket) } catch {
                return completion(error)
            }
        }
        guard let position else {
            host.background.run("write a system row", on: store.loop) { [self] in
                do throws(ReplicaError) { try await apply(mutation, ticket) } catch { return completion(error) }
                completion(nil)
            }
            return
        }
        if store.log.acknowledgeable >= position { return completion(nil) }
        if let failure = store.log.failure { return completion(.storage(failure)) }
        durability.add(position, CompletionWaiter(completion), tag: 0)
    }
}

private final class CompletionWaiter: DurabilityWaiter {
    private let completion: (ReplicaError?) -> Void

    init(_ completion: @escaping (ReplicaError?) -> Void) { self.completion = completion }

    func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        switch end {
        case .durable: completion(nil)
        case .failed(let failure): completion(.storage(failure))
        case .timedOut: completion(.storage(.overloaded))
        }
    }
}
