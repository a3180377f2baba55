import AdminProtocol
package import DataModel
package import Environment
import Primitives
import Query

/// Starts the jobs that operators request, such as a repair or a compaction. They run whether or not any client
/// follows them.
package struct Operations: Sendable {
    let host: Host
    /// Adds node addresses to the reason for a failure.
    var annotated: @Sendable (String) -> String = { $0 }

    /// - Parameter body: does the work and returns the result. An error fails the job, and `CancellationError` marks
    ///   it as stopped.
    package func begin(_ name: String, _ body: @escaping @Sendable (Job) async throws -> JSONValue) -> Job {
        host.startJob(name, isRequested: true) { job in
            do {
                job.end(.done, result: try await body(job))
            } catch is CancellationError {
                job.end(.stopped, error: "It was stopped.")
            } catch let failure as AdminFailure {
                job.end(.failed, error: annotated(failure.reason))
            } catch {
                job.end(job.isStopRequested ? .stopped : .failed, error: annotated(StorageFailure.message(error)))
            }
        }
    }

    /// Oldest first.
    var known: [Job] { host.jobs.all.filter(\.isRequested) }

    func find(_ id: String) -> Job? { known.first { $0.id.description == id } }
}

extension Job {
    /// Refreshes the progress and returns a report.
    func currentReport() async -> OperationReport {
        await refresh()
        return report
    }

    var report: OperationReport {
        let status: Status = self.status
        return OperationReport(
            id: id.description, name: kind, state: OperationReport.State(rawValue: status.state.rawValue) ?? .failed,
            done: status.done, total: status.total, unit: status.unit,
            startedMilliseconds: Int(startedAtMicroseconds / 1_000),
            durationMilliseconds: Int(duration / .milliseconds(1)), activity: status.waitReason ?? status.activity,
            reason: status.lastError, result: status.result as? JSONValue ?? .null)
    }
}
