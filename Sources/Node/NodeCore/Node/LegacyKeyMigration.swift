import CQL
import Environment
import Logging
import Query

/// Moves rows that an earlier release stored under keys with unsorted sets or maps to their canonical keys.
///
/// It runs at startup and, because peers may still run that release, an hour later and then hourly for as long as it
/// finds such rows.
struct LegacyKeyMigration {
    let group: ShardGroup
    let host: Host
    let log: Logger

    /// The delay before a retry when replicas were unavailable.
    private static let retryDelay: Duration = .seconds(5)
    private static let checkInterval: Duration = .seconds(3_600)

    func run() async {
        var hasFailed = false
        var pollCount = 0
        while true {
            var delay: Duration = LegacyKeyMigration.checkInterval
            do {
                let count: Int = try await group.migrateLegacyKeys()
                pollCount += 1
                if count == 0, pollCount > 1 { return }
                if count > 0 {
                    log.info("Moved rows whose keys had sets or maps out of order", metadata: ["rows": "\(count)"])
                }
            } catch is CancellationError {
                return
            } catch {
                if !hasFailed {
                    log.warning(
                        "Rows whose keys have sets or maps out of order cannot be moved yet",
                        metadata: ["error": "\(StorageFailure.cqlError(error).message)"])
                }
                hasFailed = true
                delay = LegacyKeyMigration.retryDelay
            }
            guard await host.time.tick(delay) else { return }
        }
    }
}
