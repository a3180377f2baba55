package import Cluster
import Environment

/// Receives hints from another node: those for this node, and those that a leaving node has for replicas that are down.
package struct HintTransfer: Sendable {
    private let store: HintStore
    private let missed: MissedWrites?
    private let node: NodeReplica
    /// Whether a node is or was in the ring; called on loop 0.
    private let isMember: @Sendable (NodeID) -> Bool

    /// - Parameter missed: notified of hints that are not stored.
    package init(
        store: HintStore, missed: MissedWrites?, node: NodeReplica, isMember: @escaping @Sendable (NodeID) -> Bool
    ) {
        self.store = store
        self.missed = missed
        self.node = node
        self.isMember = isMember
    }

    /// Applies hints for this node. Returns once they, and any hints stored for other owners, are durable.
    func apply(_ hints: [Hint], by apply: @escaping @Sendable (Hint) async throws -> Void) async throws {
        try await store.syncing { try await forAll(hints, apply) }
    }

    /// Stores hints for another node, and returns once they have the configured durability.
    ///
    /// - Throws: if they cannot be stored now. The sender will retry.
    func accept(_ hints: [Hint], for target: NodeID) async throws {
        try await forAll(hints) { try await accept($0, for: target) }
    }

    /// Handles all hints concurrently, so that they share a sync. With one sync each, a batch could always time out.
    private func forAll(_ hints: [Hint], _ body: @escaping @Sendable (Hint) async throws -> Void) async throws {
        let tasks: [LoopWork<Void, any Error>] = hints.map { hint in
            LoopWork("take over a hint", on: node.host.loops[0], of: node.host) { try await body(hint) }
        }
        var failure: (any Error)?
        for work in tasks {
            do { try await work.value() } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    private func accept(_ hint: Hint, for target: NodeID) async throws {
        // Hints for a node that has left are forwarded to the current replicas (`HintDelivery.redirect`).
        guard isMember(target) else { return }
        if try await node.shards[0].isForFormerTable(hint) { return }
        try node.shards[0].admission.checkBeforeForwarding(hint)
        let stored: [UInt8] = CutoffExemption.stored(
            hint.mutation.span.bytes, madeAt: hint.createdMicroseconds, known: hint.sent?.truncation, node.truncations)
        do throws(HintRejection) {
            try await store.appendDurably(
                for: target, created: hint.createdMicroseconds, grace: hint.graceSeconds, mutation: stored,
                on: 0, isInherited: true)
        } catch {
            switch error {
            case .overloaded, .closed, .disk: throw error
            case .disabled, .windowPassed, .targetFull, .tooLarge: missed?.note(hint.mutation.span.bytes)
            }
        }
    }
}
