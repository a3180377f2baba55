import Environment
import Synchronization

/// Makes the compactions of all shards take turns when they do not fit on the disk together.
///
/// A turn begins when it fits beside those ahead of it, or when there are none. Small turns overtake by sharing the
/// space that the others leave, because writes depend on them. The holder of a turn must not wait for a compaction
/// lock, which a waiter may hold.
final class SpaceQueue: Sendable {
    final class Turn: Sendable {}

    private enum State { case waiting, running, overtaking }

    private struct Entry {
        let turn: Turn
        var byteCount: Int
        /// What it may have taken from the free space, and returns when it ends.
        let initialByteCount: Int
        var state: State = .waiting
    }

    private let entries: Mutex<[Entry]> = Mutex([])

    static func usable(of free: Int) -> Int { free - free / 16 }

    /// The most that the turns which have begun will give back.
    var begunByteCount: Int {
        entries.withLock { $0.reduce(0) { $0 + ($1.state == .waiting ? 0 : $1.initialByteCount) } }
    }

    /// The caller must end the turn, also after an error.
    ///
    /// - Parameter isUrgent: whether to go ahead of all that wait.
    func enqueue(_ turn: Turn, byteCount: Int, isUrgent: Bool = false) {
        entries.withLock {
            $0.insert(
                Entry(turn: turn, byteCount: byteCount, initialByteCount: byteCount), at: isUrgent ? 0 : $0.endIndex)
        }
    }

    /// Returns whether a waiting turn has begun now.
    func begin(_ turn: Turn, freeByteCount free: Int) -> Bool {
        entries.withLock { entries in
            guard let place = entries.firstIndex(where: { $0.turn === turn }) else { return false }
            var (ahead, overtaking): (Int, Int) = (0, 0)
            for (index, entry) in entries.enumerated() {
                if entry.state == .overtaking {
                    overtaking += entry.byteCount
                } else if entry.state == .running || index < place {
                    ahead += entry.byteCount
                }
            }
            if ahead == 0 || ahead + entries[place].byteCount <= Self.usable(of: free) {
                entries[place].state = .running
            } else if overtaking + entries[place].byteCount <= free - Self.usable(of: free) {
                entries[place].state = .overtaking
            }
            return entries[place].state != .waiting
        }
    }

    /// Waits before the next attempt to begin.
    static func pause(_ time: any TimeSource) async throws(StorageError) {
        do { try await time.sleep(for: .milliseconds(250)) } catch { throw .cancelled }
    }

    func resize(_ turn: Turn, to byteCount: Int) {
        entries.withLock { entries in
            if let index = entries.firstIndex(where: { $0.turn === turn }) { entries[index].byteCount = byteCount }
        }
    }

    func end(_ turn: Turn) {
        entries.withLock { $0.removeAll { $0.turn === turn } }
    }
}
