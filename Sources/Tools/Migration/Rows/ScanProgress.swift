import Environment
import Synchronization

/// Counts, throttles and reports the rows of one table.
final class ScanProgress: Sendable {
    /// Other ranges continue after one has failed, until this many have.
    private static let failureLimit: Int = 4

    private let failures: Mutex<[any Error]> = Mutex([])
    private let migration: Migration
    private let throttle: ByteThrottle
    private let count: Atomic<Int> = Atomic(0)

    init(_ migration: Migration) {
        self.migration = migration
        throttle = ByteThrottle(
            bytesPerSecond: migration.rowsPerSecond, pacing: .steady, time: migration.source.host.time)
    }

    var rowCount: Int { count.load(ordering: .relaxed) }

    /// Returns when the rate allows the next page.
    func add(_ rowCount: Int) async throws {
        count.add(rowCount, ordering: .relaxed)
        try checkFailures()
        try await throttle.acquire(rowCount)
    }

    /// Runs `body` for each of `TablePair.ranges`, in an order that spreads the load over the ring.
    ///
    /// - Parameter tick: called each second. It returns the share of the table that is done.
    func run(
        _ name: TableName, tick: @escaping @Sendable () async throws -> Double,
        _ body: @escaping @Sendable (Int) async throws -> Void
    ) async throws {
        let host: Host = migration.source.host
        let ticker: any BackgroundWork = host.background.run("report progress", on: host.loops[0]) { [self] in
            for second in 1... {
                guard await host.time.tick(.seconds(1)) else { return }
                do {
                    let percent: Int = Int(100 * (try await tick()))
                    if second.isMultiple(of: 5) {
                        migration.progress("\(name): \(percent) %, \(rowCount) rows, \(rowCount / second) rows/s")
                    }
                } catch { migration.progress("The progress cannot be saved: \(error)") }
            }
        }
        let order: [Int] = TablePair.ranges.indices.map { $0 * 97 % TablePair.ranges.count }
        let finished: [Void]? = try? await host.map(order, width: migration.concurrency) { [self] range in
            do { try await body(range) } catch {
                try checkFailures()
                failures.withLock { $0.append(error) }
                migration.progress("\(name): tokens \(TablePair.ranges[range]) failed: \(MigrationFailure(error))")
            }
            try checkFailures()
        }
        ticker.cancel()
        await ticker.wait()
        if let failure = failures.withLock({ $0.first }) { throw failure }
        if finished == nil { throw CancellationError() }
    }

    private func checkFailures() throws {
        if failures.withLock({ $0.count }) >= Self.failureLimit { throw CancellationError() }
    }
}
