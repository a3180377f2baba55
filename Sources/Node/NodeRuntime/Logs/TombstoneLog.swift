import DataModel
package import Environment
package import Logging
package import Query
import Synchronization

/// Logs reads that scan too many tombstones. Failures and warnings are rate-limited separately.
package final class TombstoneLog: Sendable {
    private struct Limiters {
        var failures = LogLimiter()
        var warnings = LogLimiter()
    }

    private let limiters = Mutex(Limiters())
    private let time: any TimeSource
    private let log: Logger

    package init(_ log: Logger, _ time: any TimeSource) {
        self.log = log
        self.time = time
    }

    package func note(_ report: TombstoneReport) {
        let now: UInt64 = time.monotonicNanoseconds
        let suppressed: Int? = limiters.withLock {
            report.isFailure ? $0.failures.admits(now) : $0.warnings.admits(now)
        }
        guard let suppressed else { return }
        var metadata: Logger.Metadata = [
            "table.name": "\(report.table.keyspace).\(report.table.name)", "rows": "\(report.rowCount)",
            "tombstones": "\(report.tombstoneCount)", "suppressed": "\(suppressed)",
        ]
        if !report.partitionKey.isEmpty {
            let key: String = PartitionKeyText.logText(of: report.partitionKey, report.table)
            metadata["partition.key"] = "\(key)"
        }
        if let client = report.client { metadata["client.address"] = "\(client)" }
        if report.isFailure {
            log.error("A read failed because it scanned too many tombstones", metadata: metadata)
        } else {
            log.warning("A read scanned many tombstones", metadata: metadata)
        }
    }
}
