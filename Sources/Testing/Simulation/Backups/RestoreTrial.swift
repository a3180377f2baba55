import DataModel
import Driver
import Primitives

/// The point to which a restore returns.
enum RestorePoint: Sendable {
    /// A backup, with its start and end times.
    case backup(UUID, milliseconds: ClosedRange<Int64>)
    case time(milliseconds: Int64)

    /// Listed times are rounded to milliseconds.
    private static let toleranceMicroseconds: Int64 = 1_000

    var microseconds: ClosedRange<Int64> {
        let span: ClosedRange<Int64> =
            switch self {
            case .backup(_, let milliseconds): milliseconds
            case .time(let milliseconds): milliseconds...milliseconds
            }
        let tolerance: Int64 = RestorePoint.toleranceMicroseconds
        return (span.lowerBound * 1_000 - tolerance)...(span.upperBound * 1_000 + tolerance)
    }

    var isTime: Bool { if case .time = self { true } else { false } }
}

/// One restore under a new name, and the reads that check it. A violation is thrown as an `OperatorFailure`.
struct RestoreTrial: Sendable {
    let point: RestorePoint
    private let session: BackupSession
    private let workload: BackupWorkload
    private let statement: String
    private let tables: [(source: BackupWorkload.Table, keyspace: String, name: String)]
    /// Nil if the statement was not confirmed.
    private(set) var job: BackupSession.Job?

    var hasSucceeded: Bool { job?.hasSucceeded ?? false }

    /// Whether the backup has warned of a transaction that it could not resolve.
    var mayBeTorn: Bool { job?.message.contains("an open transaction waits for") ?? false }

    /// - Parameter table: restores only this table, within its keyspace.
    init(
        _ point: RestorePoint, as name: String, table: BackupWorkload.Table? = nil, replication: String? = nil,
        _ session: BackupSession, _ workload: BackupWorkload
    ) {
        self.point = point
        self.session = session
        self.workload = workload
        self.tables = table.map { [($0, "sim", name)] } ?? BackupWorkload.Table.allCases.map { ($0, name, $0.rawValue) }
        let source: String = table.map { "TABLE sim.\($0.rawValue)" } ?? "KEYSPACE sim"
        let choice: String =
            switch point {
            case .backup(let id, _): "WITH backup = '\(id)' AND"
            case .time(let milliseconds): "AS OF '\(TimestampText.text(milliseconds))' WITH"
            }
        self.statement =
            "RESTORE \(source) FROM \(BackupSession.url) AS \(table == nil ? "" : "sim.")\(name) \(choice) detached = true"
            + (replication.map { " AND replication = \($0)" } ?? "")
    }

    /// Runs the job, and reads its tables meanwhile: a read may fail, but may not return part of a table.
    mutating func run(isCancelled: Bool = false) async throws {
        guard let id = try await session.submit(statement) else { return }
        if isCancelled {
            await session.client.sleep(500)
            _ = try await session.submit("CANCEL BACKUP JOB '\(id)'")
        }
        job = try await session.outcome(of: id) { [self] in try await probe() }
    }

    /// Tries to read a random one of the tables at ONE.
    func probe() async throws {
        try await check(session.client.generator.below(tables.count), "at ONE") { statement in
            guard case .done(let result) = await session.send(statement, .one) else { return nil }
            return Array(result.rows)
        }
    }

    /// - Parameter mayRefuse: whether AS OF may fail because the archive does not cover the time.
    func requireSuccess(mayRefuse: Bool = false) throws {
        let message: String = job?.message ?? "it was not confirmed"
        if hasSucceeded || (mayRefuse && RestoreTrial.isRefusal(message)) { return }
        throw session.failure(.backupJobsSucceed, statement, message)
    }

    /// Whether a job failed because its backup was removed or the archive does not cover its time.
    static func isRefusal(_ message: String) -> Bool {
        ["cannot be restored as of", "has no backup"].contains { message.contains($0) }
    }

    /// Checks, after the faults and the job have ended, that the tables are all complete on every node or all absent.
    func audit() async throws {
        let names: [String?] = try await session.read(
            "SELECT table_name FROM system_schema.tables WHERE keyspace_name = '\(tables[0].keyspace)'", .one
        ).map { try $0[0, as: String.self] }
        let count: Int = tables.count { names.contains($0.name) }
        guard count == (job?.hasSucceeded ?? (count > 0) ? tables.count : 0) else {
            throw session.failure(
                .restoreIsAtomic, statement, "\(count) of its tables exist, and the job is \(job?.state ?? "unknown")")
        }
        for index in 0..<count {
            for node in session.cluster.present {
                try await check(index, "at ONE on node\(node + 1)") { try await session.read($0, .one, at: node) }
            }
            try await check(index, "at ALL") { try await session.read($0, .all) }
        }
    }

    private func check(_ index: Int, _ location: String, read: (String) async throws -> [Row]?) async throws {
        let (source, keyspace, name): (BackupWorkload.Table, String, String) = tables[index]
        if source == .bank, job == nil || mayBeTorn { return }
        let started: Int64 = session.clock.wallMicroseconds
        guard let rows = try await read("SELECT \(source.columns) FROM \(keyspace).\(name)") else { return }
        let violation: Violation? = try workload.violation(
            in: rows, of: source, point: point.microseconds, reading: started...session.clock.wallMicroseconds,
            subject: "\(keyspace).\(name) \(location)")
        if let violation { throw OperatorFailure(violation: violation) }
    }
}
