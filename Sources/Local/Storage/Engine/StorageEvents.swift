package import DataModel
package import Primitives
import Synchronization

/// What happens in an engine behind its owner's back: no request hears of it. Tables are named as `keyspace.table`.
package enum StorageEvent: Sendable, Equatable {
    /// What a table has in memory could not be written to a file. It is tried again until it succeeds.
    case flushFailed(table: String, StorageError)
    /// Files could not be merged, or have no room to be. They stay as they are.
    case mergeFailed(table: String, StorageError)
    /// The file of an index could not be made. Searches read the table's file instead, and it is tried again.
    case indexFailed(table: String, index: String, StorageError)
    /// This node cannot make the analyzers of a full-text index.
    case analyzerUnusable(table: String, index: String, reason: String)
    /// What was in memory is in no backup, or not in the snapshot that is made before a table is emptied.
    case backupFailed(table: String, StorageError)
    /// The commit log could not be written or synced; when that is final it takes no more writes until the next start.
    case logFailed(StorageError, isFinal: Bool)
    /// A file is damaged or missing: no merge has it any more, and reads of what cannot be read of it fail.
    case fileSetAside(SetAsideFile)
    /// It is known which tokens cannot be read of a file that was set aside.
    case tokensLost(SetAsideFile)
    /// A damaged file was written anew: nothing of it was lost.
    case fileRenewed(SetAsideFile)
    /// The reader of all files cannot go on; it tries again.
    case patrolFailed(shard: Int, StorageError)
    /// A file without which there would be no start was damaged; its copy has taken its place.
    case copyTaken(StorageError)
    /// An SSTable that was set aside has been replaced or removed.
    case damageResolved
    /// Snapshots of cleanup or self-healing were removed early, because the disk is short of space.
    case snapshotsGaveWay([String])
    /// The disk has little room left.
    case spaceIsLow(path: String, freeByteCount: Int)
    /// Writes are refused from now on, and why.
    case writesRefused(StorageError)
    /// Writes are taken again.
    case writesTaken
    /// A shard takes writes more slowly, since merges lag: so many files that wait for them have a token in common.
    case writesSlowed(shard: Int, fileCount: Int)
    /// It takes them at full speed again.
    case writesAtFullSpeed(shard: Int)

    package enum Kind: String, Sendable, CaseIterable {
        case flush, merge, index, backup, log, damage, space, refusal, slowdown, patrol
    }

    /// What it counts as; nil for good news.
    package var kind: Kind? {
        switch self {
        case .flushFailed: .flush
        case .mergeFailed: .merge
        case .indexFailed, .analyzerUnusable: .index
        case .backupFailed: .backup
        case .logFailed: .log
        case .fileSetAside, .copyTaken: .damage
        case .spaceIsLow: .space
        case .writesRefused: .refusal
        case .writesSlowed: .slowdown
        case .patrolFailed: .patrol
        case .writesTaken, .writesAtFullSpeed, .tokensLost, .fileRenewed, .damageResolved, .snapshotsGaveWay: nil
        }
    }
}

/// How an engine is: what its owner is told, and what can be asked at any time from any thread.
package final class StorageHealth: Sendable {
    /// Who refuses writes.
    enum Part: Hashable, Sendable {
        case log
        case shard(Int)
    }

    private struct State: Sendable {
        var counts: [StorageEvent.Kind: Int] = [:]
        /// In the order in which they came.
        var refusals: [(part: Part, reason: StorageError)] = []
        var setAside: [SetAsideFile] = []
        var mendedCount = 0
    }

    private let state = Mutex(State())
    private let hear: @Sendable (StorageEvent) -> Void

    /// - Parameter hear: called on any thread, with no lock held; must return soon.
    package init(_ hear: @escaping @Sendable (StorageEvent) -> Void = { _ in }) {
        self.hear = hear
    }

    /// Why writes are refused now; nil while they are taken.
    package var refusal: StorageError? { state.withLock { $0.refusals.first?.reason } }

    /// How often something of a kind has happened since the start.
    package func count(of kind: StorageEvent.Kind) -> Int { state.withLock { $0.counts[kind] ?? 0 } }

    /// The files that are set aside now.
    package var setAside: [SetAsideFile] { state.withLock { $0.setAside } }

    /// The tokens of a table of which this node has lost data.
    package func incompleteRanges(of table: UUID) -> TokenRanges {
        TokenRanges(setAside.filter { $0.table == table }.flatMap(\.incompleteRanges.runs))
    }

    /// The tables of which this node has lost data, as `keyspace.table`, ascending.
    package var incompleteTables: [String] {
        Set(setAside.filter { !$0.incompleteRanges.isEmpty }.map(\.name)).sorted()
    }

    /// How many damaged files were written anew since the start, so that nothing is damaged of them any more.
    package var mendedCount: Int { state.withLock { $0.mendedCount } }

    func noteMended() {
        state.withLock { $0.mendedCount += 1 }
    }

    /// Takes note of a file that is damaged; what is known of it already is replaced.
    func setAside(_ file: SetAsideFile) {
        let isNew: Bool = state.withLock { state in
            let count: Int = state.setAside.count
            state.setAside.removeAll { $0.path == file.path }
            state.setAside.append(file)
            return state.setAside.count > count
        }
        if isNew { report(.fileSetAside(file)) }
    }

    /// Takes note of files that are gone, or whole again.
    func forget(_ paths: [String]) {
        let isChanged: Bool = state.withLock { state in
            let count: Int = state.setAside.count
            state.setAside.removeAll { paths.contains($0.path) }
            return state.setAside.count < count
        }
        if isChanged { report(.damageResolved) }
    }

    func report(_ event: StorageEvent) {
        if let kind = event.kind { state.withLock { $0.counts[kind, default: 0] += 1 } }
        hear(event)
    }

    /// Takes note of why a part refuses writes; of that it takes them when nil.
    func refuse(_ part: Part, _ reason: StorageError?) {
        let change: StorageEvent? = state.withLock { state in
            let wasRefusing: Bool = !state.refusals.isEmpty
            let isKnown: Bool = state.refusals.contains { $0.part == part }
            if let reason {
                if !isKnown { state.refusals.append((part, reason)) }
                return wasRefusing ? nil : .writesRefused(reason)
            }
            if isKnown { state.refusals.removeAll { $0.part == part } }
            return wasRefusing && state.refusals.isEmpty ? .writesTaken : nil
        }
        if let change { report(change) }
    }
}

/// A file that is damaged or missing.
package struct SetAsideFile: Sendable, Equatable {
    package var path: String
    package var table: UUID
    /// The table as `keyspace.table`.
    package var name: String
    package var shard: Int
    package var generation: UInt64
    package var reason: StorageError
    /// Whether what is not damaged of it can still be read.
    package var isReadable: Bool
    /// The tokens of which something cannot be read; nil until the whole file was looked at.
    package var lost: TokenRanges?
    /// The tokens that the file stands for.
    package var tokens: ClosedRange<Token>
    /// Set if nothing was lost: the node became a replica of the tokens in this second, without streaming them.
    package var gainedSeconds: Int64?

    /// The tokens of which something is lost, or may be.
    package var incompleteRanges: TokenRanges { lost ?? TokenRanges([tokens]) }
}
