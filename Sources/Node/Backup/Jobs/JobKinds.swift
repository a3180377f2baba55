import AdminProtocol
import DataModel

/// Dispatches to the implementation of each kind of job.
extension BackupRequest.Kind {
    /// Makes one attempt at a job, on its driver. It either finishes with `JobRun.succeed` or throws.
    func drive(_ run: JobRun, in repository: BackupRepository) async throws {
        switch self {
        case .backup: try await BackupDriver(run: run, repository: repository).drive()
        case .verify: try await BackupVerifier(run: run, repository: repository).drive()
        case .expire: try await BackupExpiry(run: run, repository: repository).drive()
        case .restore: try await RestoreDriver(run: run, repository: repository).drive()
        }
    }

    /// Runs one node's task.
    func perform(_ task: NodeTask) async throws -> JSONValue {
        switch self {
        case .backup: try await NodeBackup(task).perform()
        case .verify: try await BackupVerifier.perform(task)
        case .restore where task.input["estimate"] != .null: try await SpaceEstimate(task).json
        case .restore: try await NodeRestore(task).perform()
        case .expire: throw BackupError.invalid("This kind of job has no tasks.")
        }
    }
}
