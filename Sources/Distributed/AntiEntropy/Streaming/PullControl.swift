import Cluster
import DataModel
import Primitives
import Synchronization

/// Ranges of a table that were fetched from one source and are live on this node.
struct FetchedUnit: Sendable {
    let table: UUID
    let source: NodeID
    let ranges: TokenRanges
    /// Limits the unit to one interleaved shard.
    var stripe: TokenStripe = .all
    /// The source's state before the stream.
    var sourceState = StreamSourceState()
}

/// The shared state of one pull: its progress with each source, and its cancellation flag.
final class PullControl: Sendable {
    let id: UUID
    let title: String
    /// The token ranges to fetch, by table.
    let requested: [UUID: TokenRanges]
    private let startedMicroseconds: Int64
    /// The node applies no metadata until a canceled pull has ended, so that must not wait for a slow or dead source.
    let cancellation = Cancellation()
    private let shortOfSpace: Atomic<Bool> = Atomic(false)
    private let peers = Mutex<[NodeID: StreamProgress]>([:])
    private let fetched = Mutex<[FetchedUnit]>([])
    let pieces: Mutex<PullPieces> = Mutex(PullPieces())

    init(id: UUID, title: String, requested: [UUID: TokenRanges], startedMicroseconds: Int64) {
        self.startedMicroseconds = startedMicroseconds
        self.requested = requested
        self.id = id
        self.title = title
    }

    /// Whether the disk has no room for the sources' duplicates in all tables, so that no table may bring its own.
    var isShortOfSpace: Bool { shortOfSpace.load(ordering: .relaxed) }

    func noteShortOfSpace() {
        shortOfSpace.store(true, ordering: .relaxed)
    }

    func note(_ node: NodeID, _ change: (inout StreamProgress) -> Void) {
        peers.withLock { peers in
            var first = StreamProgress(id: id, title: title, peer: node, isIncoming: true)
            first.startedMicroseconds = startedMicroseconds
            change(&peers[node, default: first])
        }
    }

    func noteTableEnd(from source: NodeID) { note(source) { ($0.tableCount, $0.table) = ($0.tableCount + 1, nil) } }

    func noteFetched(_ unit: FetchedUnit) {
        fetched.withLock { $0.append(unit) }
    }

    /// Returns an already fetched unit that covers all ranges of `unit`, or nil if there is none.
    func fetched(_ unit: FetchedUnit) -> FetchedUnit? {
        fetched.withLock { units in
            units.first { known in
                known.table == unit.table && known.source == unit.source
                    && unit.ranges.runs.allSatisfy { known.ranges.contains($0) }
            }
        }
    }

    var receivedByteCount: Int { progress.reduce(0) { $0 + $1.byteCount } }

    /// Sorted by peer.
    var progress: [StreamProgress] {
        peers.withLock { $0.values.sorted { $0.peer < $1.peer } }
    }

    /// Forgets the fetched units after a successful pull, so that repeating it fetches everything again.
    func forgetFetched() {
        fetched.withLock { $0 = [] }
    }

    func end(_ failure: String?, atMicroseconds now: Int64) {
        if failure == nil { forgetFetched() }
        peers.withLock { peers in
            for node in peers.keys {
                peers[node]?.isDone = true
                peers[node]?.endedMicroseconds = now
                peers[node]?.table = nil
                peers[node]?.failure = failure
            }
        }
    }
}
