import AdminProtocol
import Backup
import CQL
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Query

/// The backup statements as admin routes, with the same options and permissions.
struct BackupRoutes: Sendable {
    private let source: ServiceSource<any BackupServices>
    private let time: any TimeSource
    private let operations: Operations

    init(_ lifecycle: NodeLifecycle, time: any TimeSource, operations: Operations) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.operations = operations
    }

    var routes: [AdminRoute] {
        [
            statement(.get, "") { .list(in: try $0.required(.destination)) },
            statement(.post, "/create") { .backup(try $0.scope(), to: try $0.required(.destination)) },
            statement(.post, "/restore") { try $0.restore() },
            statement(.post, "/verify") { .verify(id: $0.optional(.id), in: try $0.required(.destination)) },
            statement(.post, "/drop") { .drop(id: try $0.required(.id), in: try $0.required(.destination)) },
            statement(.get, "/jobs") { _ in .listJobs },
            statement(.post, "/jobs/cancel") { .cancelJob(id: try $0.required(.id)) },
            statement(.get, "/schedules") { _ in .listSchedules },
            statement(.post, "/schedules/create") {
                .createSchedule(
                    name: try $0.required(.name), try $0.scope(), to: try $0.required(.destination),
                    ifNotExists: try $0.flag(.ifNotExists))
            },
            statement(.post, "/schedules/alter") { .alterSchedule(name: try $0.required(.name)) },
            statement(.post, "/schedules/drop") {
                .dropSchedule(name: try $0.required(.name), ifExists: try $0.flag(.ifExists))
            },
            route(.get, "/overview/backups") { _, service, principal in .json(try await overview(service, principal)) },
        ]
    }

    private func statement(
        _ method: AdminRoute.Method, _ path: String,
        _ read: @escaping @Sendable (inout BackupArguments) throws -> BackupStatement.Action
    ) -> AdminRoute {
        route(method, "/backups" + path) { request, service, principal in
            var query: BackupArguments = try BackupArguments(request)
            let waits: Bool = try query.flag(.wait, default: true)
            let plan: BackupPlan = try BackupPlan(
                BackupStatement(try read(&query), options: try query.options()), keyspace: nil)
            try plan.check(BackupAuthorizer(principal))
            let commands: BackupCommands = BackupCommands(service, principal)
            guard plan.statement.startsJob, try plan.flag(.detached) != true else {
                guard let rows = try await commands.run(plan) else { return .json(.object([])) }
                return .json(.record(["rows": rows.json]))
            }
            let operation: Job = follow(try service.job(try await commands.submit(plan)), service, commands)
            return waits ? .operation(operation) : .json(await operation.currentReport().json)
        }
    }

    private func follow(_ job: BackupJob, _ service: BackupService, _ commands: BackupCommands) -> Job {
        let operation: Job = operations.begin(job.request.kind.rawValue) { operation in
            operation.measure {
                // The wait below reports a job that cannot be read.
                guard let current = try? service.job(job.id), !current.hasEnded else { return nil }
                let progress: BackupProgress = await service.progress(of: current)
                if !operation.hasEnded { operation.note("job \(job.id) \(progress.note)") }
                return (progress.doneByteCount, progress.totalByteCount)
            }
            do {
                return .record(["rows": try await commands.outcome(of: job.id).json])
            } catch { throw Self.failure(error) }
        }
        // Stopping an operation does not check the permissions for the job.
        operation.whenStopped { throw AdminFailure.invalid("Use 'nodetool cancelbackup \(job.id)' to stop this job.") }
        return operation
    }

    private func overview(_ service: BackupService, _ principal: Principal?) async throws -> JSONValue {
        let commands: BackupCommands = BackupCommands(service, principal)
        let age: Int? = try service.totals().lastSuccessMicroseconds.map {
            Int(max(0, time.wallMicroseconds - $0) / 1_000)
        }
        return .record([
            "last_success_age_ms": .optional(age), "is_filtered": .boolean(!BackupAuthorizer(principal).mayList(nil)),
            "schedules": try commands.schedules().json, "jobs": try await commands.jobs().json,
        ])
    }

    private func route(
        _ method: AdminRoute.Method, _ path: String,
        _ answer: @escaping @Sendable (HTTPRequest, BackupService, Principal?) async throws -> AdminResponse
    ) -> AdminRoute {
        AdminRoute(
            method, path,
            forCaller: { (request, caller) throws(AdminFailure) in
                let services: any BackupServices = try source.current().services
                let principal: Principal? = caller.role.flatMap { services.authenticator.principal($0) }
                if let role = caller.role, principal == nil { throw .forbidden("The role \(role) no longer exists.") }
                do {
                    return try await answer(request, services.backups, principal)
                } catch { throw Self.failure(error) }
            })
    }

    private static func failure(_ error: any Error) -> AdminFailure {
        switch error {
        case let known as AdminFailure: return known
        case CQLError.unauthorized(let message): return .forbidden(message + ".")
        case let refusal as CQLError: return .invalid(refusal.message)
        default:
            let failure: BackupError = BackupError(error)
            return failure.kind == .invalid ? .invalid(failure.description) : .unavailable(failure.description)
        }
    }
}

/// The node services that `BackupRoutes` uses.
protocol BackupServices: Sendable {
    var backups: BackupService { get }
    var authenticator: Authenticator { get }
}

extension Node.Services: BackupServices {}
