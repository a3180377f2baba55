import Synchronization

/// The open components of a node, and how to close each. Used both for shutdown and to clean up after a failed startup.
final class ShutdownSequence: Sendable {
    /// In shutdown order. In-flight client requests still need the peers, which disconnect once gossip announces the
    /// shutdown. Everything that writes stops before storage.
    enum Component: Int, CaseIterable {
        case watches, backups, clients, audit, clocks, repair, batchLog, gossip, hintDelivery
        case ring, healer, streams, views, changes, metadata, drops
        case identity, messages, archive, hints, storage, dataDirectory
    }

    private let closeActions = Mutex<[Component: @Sendable () async -> Void]>([:])

    func add(_ component: Component, _ close: @escaping @Sendable () async -> Void) {
        closeActions.withLock { $0[component] = close }
    }

    /// Closes each open component once.
    func close() async {
        for component in Component.allCases {
            let close: (@Sendable () async -> Void)? = closeActions.withLock { $0.removeValue(forKey: component) }
            await close?()
        }
    }
}
