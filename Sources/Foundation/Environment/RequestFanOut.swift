/// Runs one request for each of several targets concurrently, and collects the results. A target is usually a node.
///
/// It has no deadline and cancels nothing: each request has its own timeout.
///
/// Cold: it starts a task for each target. Code that runs per client request has its own response collectors.
package struct RequestFanOut<Target: Sendable, Value: Sendable>: Sendable {
    private let targets: [Target]
    private let requests: [LoopWork<Value, any Error>]

    /// Starts `request` for each target, in order.
    ///
    /// - Parameter loop: where the requests run; loop 0 by default.
    package init(
        _ name: StaticString, to targets: [Target], on loop: (any Loop)? = nil, of host: Host,
        _ request: @escaping @Sendable (Target) async throws -> Value
    ) {
        self.targets = targets
        self.requests = targets.map { target in
            LoopWork(name, on: loop ?? host.loops[0], of: host) { try await request(target) }
        }
    }

    /// Waits for all requests, even after one has failed, and returns their results in the order of the targets.
    package func results() async -> [Result<Value, any Error>] {
        var results: [Result<Value, any Error>] = []
        for request in requests {
            do { results.append(.success(try await request.value())) } catch { results.append(.failure(error)) }
        }
        return results
    }
}

extension RequestFanOut where Value == Bool {
    /// Waits for all requests, and returns the targets whose request returned true, in order. An error counts as false.
    package func confirmedTargets() async -> [Target] {
        zip(targets, await results()).filter { (try? $0.1.get()) == true }.map(\.0)
    }

    /// Starts the requests on loop 0, and waits until `required` of them have returned true or all have returned.
    ///
    /// The remaining requests continue. If none is required, none is started.
    ///
    /// - Parameter caller: the actor that waits, on which the results are counted.
    package static func waitForConfirmations(
        _ name: StaticString, required: Int, from targets: [Target], of host: Host, on caller: isolated any Actor,
        _ request: @escaping @Sendable (Target) async -> Bool
    ) async {
        if targets.isEmpty || required == 0 { return }
        let confirmations: Confirmations = Confirmations(missingCount: required, pendingCount: targets.count)
        _ = RequestFanOut<Target, Void>(name, to: targets, of: host) { target in
            let isConfirmed: Bool = await request(target)
            await confirmations.record(isConfirmed, on: caller)
        }
        await confirmations.wait()
    }
}

/// Finishes once enough requests are confirmed or none is pending.
///
/// `Sendable` is unchecked because it is used only on the waiter's actor.
private final class Confirmations: Awaited<Void>, @unchecked Sendable {
    private var missingCount: Int
    private var pendingCount: Int

    init(missingCount: Int, pendingCount: Int) {
        self.missingCount = missingCount
        self.pendingCount = pendingCount
    }

    func record(_ isConfirmed: Bool, on waiter: isolated any Actor) {
        pendingCount -= 1
        if isConfirmed { missingCount -= 1 }
        if missingCount <= 0 || pendingCount == 0 { finish(()) }
    }
}
