import Synchronization

/// What a node has open, and how each part of it is closed. A start that fails halfway closes what it has opened, as a stop
/// does.
final class OpenParts: Sendable {
    /// In the order in which they are closed: what clients have under way still needs the other nodes, which let go of this
    /// one when its gossip says goodbye; and all that writes ends before the storage.
    enum Part: Int, CaseIterable {
        case guardrails
        case history, chores, load, backups, clients, audit, clocks, repair, batchLog, gossip, hintDelivery, ring,
            mender, streams, views, changes, metadata
        case messages, archive, hints, storage, folder
    }

    private let closings = Mutex<[Part: @Sendable () async -> Void]>([:])

    func add(_ part: Part, _ close: @escaping @Sendable () async -> Void) {
        closings.withLock { $0[part] = close }
    }

    /// Closes all that is open, once.
    func close() async {
        for part in Part.allCases {
            let close: (@Sendable () async -> Void)? = closings.withLock { $0.removeValue(forKey: part) }
            await close?()
        }
    }
}
