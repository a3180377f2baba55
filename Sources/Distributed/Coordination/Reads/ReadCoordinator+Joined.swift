import Cluster
package import DataModel
import Environment

/// A read of joined ranges has no spare replica, so it is given up for separate reads if a replica is far behind.
///
/// Lateness alone is no reason: the separate reads start over and are more, which slow but healthy replicas can least afford.
extension ReadCoordinator {
    /// Returns nil if the caller should read the ranges separately. The work then continues unobserved.
    ///
    /// - Parameters:
    ///   - joined: the replicas that the ranges have in common.
    ///   - separate: the replicas of each range.
    package func attempt<Value: Sendable>(
        joined: ReplicaPlan, of separate: [ReplicaPlan], _ level: Consistency, within timeout: Duration,
        _ work: @escaping @Sendable () async throws -> Value
    ) async throws -> Value? {
        let outcome = Awaited<Result<Value, any Error>?>()
        let delay: Duration = min(.nanoseconds(ReadCoordinator.lateNanoseconds), timeout / 8)
        let timer = SpareTimer(after: delay, on: loop) { [self] in
            guard separate.contains(where: { hasLaggard(among: joined, in: $0, level) }) else { return false }
            outcome.finish(nil)
            return true
        }
        defer { timer.cancel() }
        host.background.run("read joined ranges", on: loop) {
            do { outcome.finish(.success(try await work())) } catch { outcome.finish(.failure(error)) }
        }
        return try await outcome.wait()?.get()
    }

    /// Whether one of the common replicas is far behind another replica of a range.
    private func hasLaggard(among joined: ReplicaPlan, in plan: ReplicaPlan, _ level: Consistency) -> Bool {
        let alive: UInt64 = plan.alive(view.liveness) & plan.readRule(level).members
        let awaited: UInt64 = plan.positions { joined.set.contains(plan.set.node(at: $0)) }
        let ranking: ReplicaRanking = view.ranking(alive, of: plan)
        guard let spare = ranking.first(of: alive & ~awaited) else { return false }
        return awaited & ~plan.alive(view.liveness) != 0 || ranking.isFarBehind(awaited, spare: spare)
    }
}
