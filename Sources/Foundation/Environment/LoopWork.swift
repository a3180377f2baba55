/// Runs `async` work on a loop and delivers its result to a waiter on any loop.
///
/// `Sendable` is unchecked because the work writes the result before it finishes, and the result is read only after
/// awaiting completion.
package final class LoopWork<Value, Failure: Error>: @unchecked Sendable {
    private var outcome: Result<Value, Failure>?
    private var work: (any BackgroundWork)?
    private let unfinished: Failure

    /// Starts `body` on `loop`.
    ///
    /// - Parameter unfinished: the error thrown to the waiter if the work does not complete because the node is
    ///   stopping.
    package init(
        _ name: StaticString, on loop: any Loop, of host: Host, ifUnfinished unfinished: Failure,
        _ body: @escaping @Sendable () async throws(Failure) -> Value
    ) {
        self.unfinished = unfinished
        work = host.background.run(name, on: loop) { [self] in
            do throws(Failure) {
                outcome = .success(try await body())
            } catch {
                outcome = .failure(error)
            }
        }
    }

    /// Waits for the work to finish.
    package func value() async throws(Failure) -> Value {
        await work?.wait()
        guard let outcome else { throw unfinished }
        return try outcome.get()
    }
}

extension LoopWork where Failure == any Error {
    /// Starts `body` on `loop`. The waiter gets a `CancellationError` if the work does not complete.
    package convenience init(
        _ name: StaticString, on loop: any Loop, of host: Host, _ body: @escaping @Sendable () async throws -> Value
    ) {
        self.init(name, on: loop, of: host, ifUnfinished: CancellationError(), body)
    }
}

extension Loop {
    /// Evaluates `body` on this loop, immediately if the caller is already on it.
    package func value<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        if isCurrent { return body() }
        return await withUnsafeContinuation { continuation in
            execute { continuation.resume(returning: body()) }
        }
    }
}

extension Host {
    /// Runs `work` with a timeout on `loop`, which must be the caller's loop. Returns nil on timeout, in which case the
    /// work continues and its result is discarded.
    package func within<Value: Sendable>(
        _ limit: Duration, on loop: any Loop, _ name: StaticString,
        _ work: @escaping @Sendable () async throws -> Value
    ) async throws -> Value? {
        let awaited = Awaited<Result<Value, any Error>?>()
        let timer: any LoopTimer = loop.schedule(after: limit) { awaited.finish(nil) }
        background.run(name, on: loop) {
            do {
                awaited.finish(.success(try await work()))
            } catch {
                awaited.finish(.failure(error))
            }
        }
        let result: Result<Value, any Error>? = await awaited.wait()
        timer.cancel()
        return try result?.get()
    }
}
