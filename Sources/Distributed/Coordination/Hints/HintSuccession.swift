package import Cluster
package import Environment

/// Takes over hints from another node: those for this one, and those that a leaving node has for replicas that are down.
package struct HintSuccession: Sendable {
    private let store: HintStore
    private let missed: MissedWrites?
    /// Where hints are taken: loop 0.
    private let host: Host
    /// Whether a node is there to come back; asked on loop 0.
    private let isMember: @Sendable (NodeID) -> Bool

    /// - Parameter missed: told of hints that are not kept.
    package init(
        store: HintStore, missed: MissedWrites?, host: Host, isMember: @escaping @Sendable (NodeID) -> Bool
    ) {
        self.store = store
        self.missed = missed
        self.host = host
        self.isMember = isMember
    }

    /// Applies hints for this node, and returns once they and those that were kept for other owners are durable.
    func apply(_ hints: [Hint], by apply: @escaping @Sendable (Hint) async throws -> Void) async throws {
        try await store.syncing { try await forAll(hints, apply) }
    }

    /// Keeps hints for another node, and returns once they are as durable as the options ask.
    ///
    /// - Throws: when they cannot be kept now: they come again.
    func take(_ hints: [Hint], for target: NodeID) async throws {
        try await forAll(hints) { try await take($0, for: target) }
    }

    /// Handles all hints at once, so that they share a sync. With one sync each, a batch can outlast its timeout every time.
    private func forAll(_ hints: [Hint], _ body: @escaping @Sendable (Hint) async throws -> Void) async throws {
        let works: [LoopWork<Void, any Error>] = hints.map { hint in
            LoopWork("take over a hint", on: host.loops[0], of: host) { try await body(hint) }
        }
        var failure: (any Error)?
        for work in works {
            do { try await work.value() } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    private func take(_ hint: Hint, for target: NodeID) async throws(HintRefusal) {
        // For a node that has gone for good nobody waits.
        guard isMember(target) else { return }
        do throws(HintRefusal) {
            try await store.appendDurably(
                for: target, created: hint.createdMicroseconds, grace: hint.graceSeconds, mutation: hint.mutation,
                on: 0, isInherited: true)
        } catch {
            switch error {
            case .overloaded, .closed, .disk: throw error
            case .disabled, .windowPassed, .targetFull, .tooLarge: missed?.note(hint.mutation.span.bytes)
            }
        }
    }
}
