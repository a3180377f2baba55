import CQL
import DataModel
import Driver
import Primitives

/// One administrator's backup statements, and their results as values.
struct BackupSession: Sendable {
    /// A row of SHOW BACKUPS.
    struct Entry: Sendable {
        /// Nil for a span of the archive.
        let id: UUID?
        let kind: String
        let milliseconds: ClosedRange<Int64>
    }

    /// A row of SHOW BACKUP JOBS.
    struct Job: Sendable {
        let id: UUID?
        let kind: String
        let state: String
        let message: String

        var isOpen: Bool { state == "queued" || state == "running" }
        var hasSucceeded: Bool { state == "succeeded" }

        init(_ row: Row) throws {
            id = try row["id", as: UUID.self]
            kind = try row["kind", as: String.self] ?? ""
            state = try row["state", as: String.self] ?? ""
            message = try row["message", as: String.self] ?? ""
        }
    }

    let cluster: SimulatedCluster
    let console: OperatorConsole
    let clock: HistoryClock
    let client: WorkloadClient

    static let bucket: String = "backups"
    static let url: String = "'s3://\(bucket)/sim'"

    init(_ cluster: SimulatedCluster, _ console: OperatorConsole, _ clock: HistoryClock, _ generator: SeededGenerator) {
        self.cluster = cluster
        self.console = console
        self.clock = clock
        self.client = WorkloadClient(0, cluster, generator, timeout: .seconds(15))
    }

    /// Sends a statement once.
    func send(_ statement: String, _ level: Consistency = .quorum, to node: Int? = nil) async -> Attempt<QueryResult> {
        await client.send(
            statement, [], QueryOptions(consistency: level), to: node ?? console.someNode(), isPrepared: false)
    }

    /// Retries a statement until it succeeds.
    func read(_ statement: String, _ level: Consistency = .quorum, at node: Int? = nil) async throws -> [Row] {
        var rows: [Row] = []
        try await console.wait(until: "\(statement) succeeds") {
            switch await send(statement, level, to: node) {
            case .done(let result): rows = Array(result.rows)
            case .refused(let reason), .unknown(let reason): return reason
            }
            return nil
        }
        return rows
    }

    /// Sends a statement that starts a job, once.
    ///
    /// - Returns: the job ID, or nil if the statement fails. The job may run anyway.
    func submit(_ statement: String) async throws -> UUID? {
        console.note(statement)
        switch await send(statement) {
        case .done(let result): return try result.rows.map(Job.init).first?.id
        case .refused(let reason), .unknown(let reason): console.note("  not confirmed: \(reason)")
        }
        return nil
    }

    /// Waits for a job to finish, and calls `meanwhile` between polls.
    func outcome(of id: UUID, meanwhile: () async throws -> Void = {}) async throws -> Job? {
        var job: Job?
        try await console.wait(until: "job \(id) ends") {
            try await meanwhile()
            job = try await jobs().first { $0.id == id }
            return job?.isOpen == false ? nil : job?.message ?? "it is not listed"
        }
        if let job { console.note("  \(job.kind) \(id) \(job.state): \(job.message)") }
        return job
    }

    func jobs() async throws -> [Job] { try await read("SHOW BACKUP JOBS").map(Job.init) }

    /// Waits for the jobs that are currently queued or running.
    func waitForJobs() async throws {
        for id in try await jobs().filter(\.isOpen).compactMap(\.id) { _ = try await outcome(of: id) }
    }

    func listing() async throws -> [Entry] {
        try await read("SHOW BACKUPS IN \(BackupSession.url)").map { row in
            let started: Int64 = try row["started", as: Int64.self] ?? 0
            return Entry(
                id: try row["id", as: UUID.self], kind: try row["kind", as: String.self] ?? "",
                milliseconds: started...max(started, try row["ended", as: Int64.self] ?? started))
        }
    }

    func failure(_ rule: Rule, _ subject: String, _ reason: String) -> OperatorFailure {
        OperatorFailure(violation: Violation(rule, subject: subject, reason: reason, history: []))
    }
}
