import Cluster
import Coordination
import DataModel
import Environment

/// The options that apply to all writes of a request.
struct CoordinatedWriteOptions: Sendable {
    let level: Consistency
    let kind: WriteKind
    let deadline: Deadline
    let trace: RequestTrace?
    let ticket: WriteTicket
}

/// Waits for coordinated writes that were started together. The first failure ends the wait and is the result.
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class WriteCompletionGroup: Awaited<(any Error)?>, WriteObserver, @unchecked Sendable {
    /// The number of writes in flight, plus one until all have been started.
    private var pendingCount = 1

    /// Registers a write that is about to start.
    func begin() { pendingCount += 1 }

    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        pendingCount -= 1
        if pendingCount == 0 || failure != nil { finish(failure) }
    }

    /// Returns once all writes have succeeded, or one has failed.
    func waitForAll() async -> (any Error)? {
        coordinatedWriteEnded(0, nil)
        return await wait()
    }
}
