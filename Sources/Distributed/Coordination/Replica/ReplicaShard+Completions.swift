import Cluster
import DataModel
import Environment
import Primitives
package import Storage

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
        if store.isDurable(position) { return completion(nil) }
        whenDurable(position) { end in
            switch end {
            case .durable: completion(nil)
            case .failed(let failure): completion(.storage(failure))
            case .timedOut: completion(.storage(.overloaded))
            }
        }
    }

    /// Calls `completion`, possibly before this returns, once the write at `position` may be acknowledged or never will be.
    ///
    /// - Parameter timeoutMilliseconds: as in `wait`; nil to wait without a limit.
    package func whenDurable(
        _ position: LogPosition, timeoutMilliseconds: UInt32? = nil, _ completion: @escaping (DurabilityOutcome) -> Void
    ) {
        if store.isDurable(position) { return completion(.durable) }
        if let failure = store.log.failure { return completion(.failed(failure)) }
        let tag: UInt64 = completions.add(completion)
        guard let timeoutMilliseconds else { return durability.add(position, completions, tag: tag) }
        if !wait(for: position, completions, tag: tag, timeoutMilliseconds: timeoutMilliseconds) {
            completions.writeEnded(tag, .durable)
        }
    }
}

/// Lets closures wait in a `DurabilityQueue`. The queue retains its waiters for a while after their end, and so would retain
/// the mutations and rows of their requests.
final class DurabilityCompletions: DurabilityWaiter {
    private var slots: [((DurabilityOutcome) -> Void)?] = []
    private var freeSlots: [Int] = []

    /// Returns the tag to wait with.
    func add(_ completion: @escaping (DurabilityOutcome) -> Void) -> UInt64 {
        let slot: Int = freeSlots.popLast() ?? slots.count
        if slot == slots.count { slots.append(completion) } else { slots[slot] = completion }
        return UInt64(slot)
    }

    func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        guard let completion = slots[Int(tag)].take() else { return }
        freeSlots.append(Int(tag))
        completion(end)
    }
}
