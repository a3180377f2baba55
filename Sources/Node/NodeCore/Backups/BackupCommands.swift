package import Backup
import CQL
import DataModel
package import Primitives
package import Query

/// Executes the backup statements of one client, for CQL and for the admin port. The caller has already authorized each
/// plan for the same role.
package struct BackupCommands: Sendable {
    private let service: BackupService
    private let principal: Principal?
    private var authorizer: BackupAuthorizer { BackupAuthorizer(principal) }

    /// - Parameter principal: nil if authentication is disabled.
    package init(_ service: BackupService, _ principal: Principal?) {
        self.service = service
        self.principal = principal
    }

    /// Executes a statement of a CQL client. Failures are INVALID, because drivers retry most other errors.
    func execute(_ plan: BackupPlan, _ cancellation: ReadCancellation?) async throws -> QueryResult {
        do {
            return try await run(plan, cancellation)?.result ?? .void
        } catch {
            throw error as? CQLError ?? .invalid(message: BackupError(error).description)
        }
    }

    /// - Returns: nil for a statement without a result.
    package func run(_ plan: BackupPlan, _ cancellation: ReadCancellation? = nil) async throws -> BackupRows? {
        switch plan.statement.action {
        case .backup, .restore, .verify, .drop:
            let isDetached: Bool = try plan.flag(.detached) ?? false
            let id: UUID = try await submit(plan)
            if isDetached, cancellation?.isCancelled != true { return await rows(of: [try service.job(id)]) }
            return try await outcome(of: id, cancellation)
        case .list(let url): return BackupRows(try await service.list(try BackupURL(url)))
        case .listJobs: return try await jobs()
        case .listSchedules: return try schedules()
        case .cancelJob(let id): try await cancel(try BackupPlan.id(id))
        case .createSchedule(let name, let scope, let url, let ifNotExists):
            try await service.create(try plan.schedule(name, scope, url), ifNotExists: ifNotExists)
        case .alterSchedule(let name):
            try await service.alterSchedule(name) { [authorizer] schedule in
                try authorizer.require(.backup, on: schedule.scope.written)
                let retention: Int64 = schedule.retentionMicroseconds ?? .max
                try plan.apply(to: &schedule)
                // This removes backups, as DROP BACKUP does.
                if schedule.retentionMicroseconds ?? .max < retention { try authorizer.require(.backup, on: nil) }
            }
        case .dropSchedule(let name, let ifExists):
            try await service.dropSchedule(name, ifExists: ifExists) { [authorizer] in
                try authorizer.require(.backup, on: $0.scope.written)
            }
        }
        return nil
    }

    package func submit(_ plan: BackupPlan) async throws -> UUID {
        var request: BackupRequest = try plan.request()
        if request.kind == .expire, let id = request.backup, (try? authorizer.require(.backup, on: .cluster)) == nil,
            try await service.mayBeClusterBackup(id, in: request.destination)
        {
            throw CQLError.unauthorized(
                message: "Only superusers can drop a backup of the cluster, or one whose manifest is missing or corrupt"
            )
        }
        if request.kind == .restore, let principal, let keyspace = (request.target ?? request.scope).names.first {
            let granted: PermissionSet = principal.permissions(on: .functions(keyspace: keyspace))
            request.mayChangeFunctions = granted.isSuperset(of: [.create, .alter])
            request.mayRemoveMasks =
                (try? authorizer.require(.alter, on: (request.target ?? request.scope).written)) != nil
            request.mayGrant = [AccessResource.keyspace(keyspace), .functions(keyspace: keyspace)].allSatisfy {
                principal.permissions(on: $0).isSuperset(of: $0.permissions)
            }
            if request.isSuccessor, !principal.isSuperuser {
                throw CQLError.unauthorized(message: "Only superusers can take over the backups of a lost cluster")
            }
        }
        return try await service.submit(request)
    }

    /// Waits for a job, and throws unless it succeeds.
    package func outcome(of id: UUID, _ cancellation: ReadCancellation? = nil) async throws -> BackupRows {
        var refusal: String?
        let job: BackupJob = try await service.wait(for: id) {
            guard cancellation?.isCancelled == true, refusal == nil else { return }
            do {
                try await service.cancel(id)
            } catch {
                let failure: BackupError = BackupError(error)
                guard failure.kind == .invalid else {
                    throw BackupError.unavailable(
                        "Job \(id) could not be cancelled, and may still be running. \(failure)")
                }
                refusal = failure.description
            }
        }
        if job.state == .cancelled { throw BackupError.invalid("Job \(id) was cancelled.") }
        guard job.state == .succeeded else {
            throw BackupError.invalid("Job \(id) failed. \(job.outcome.failure?.description ?? job.outcome.message)")
        }
        try await service.waitForViews(of: job)
        var rows: BackupRows = job.request.isDryRun ? BackupRows(job.outcome) : await rows(of: [job])
        rows.warnings = job.outcome.warnings
        if let refusal { rows.warnings.append(refusal) }
        return rows
    }

    package func jobs() async throws -> BackupRows {
        await rows(of: try await service.listedJobs().filter { authorizer.mayList($0.request.scope.written) })
    }

    package func schedules() throws -> BackupRows {
        BackupRows(try service.schedules().filter { authorizer.mayList($0.scope.written) })
    }

    private func cancel(_ id: UUID) async throws {
        let request: BackupRequest = try service.job(id).request
        switch request.kind {
        case .backup: try authorizer.require(.backup, on: request.scope.written)
        case .restore: try authorizer.require(.restore, on: (request.target ?? request.scope).written)
        case .verify: try authorizer.requireReadingDestinations()
        case .expire: try authorizer.require(.backup, on: nil)
        }
        try await service.cancel(id)
    }

    private func rows(of jobs: [BackupJob]) async -> BackupRows {
        var found: [(BackupJob, BackupProgress)] = []
        for job in jobs { found.append((job, await service.progress(of: job))) }
        return BackupRows(found)
    }
}
