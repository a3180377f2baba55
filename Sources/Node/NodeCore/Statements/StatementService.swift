package import CQL
import DataModel
package import Environment
import Logging
package import Query

/// The sender of a request. It is read when a statement is planned and again when it is audited, since a USE or a change of
/// roles may come in between.
package protocol StatementClient {
    var address: SocketAddress? { get }
    /// The keyspace of unqualified names.
    var keyspace: String? { get }
    /// Nil where clients do not log in.
    var login: Login? { get }

    /// Brings `login` up to date once the node has caught up with the metadata.
    ///
    /// - Throws: when the role may no longer log in.
    func confirmLogin() throws(CQLError)
}

/// Runs the statements of one shard's clients with permissions, tracing and audit, whatever carried them to the node.
///
///     native transport ─┬─▶ catch up with metadata ─▶ StatementRun ─▶ trace ─▶ audit log ─▶ slow request log
///     dashboard ────────┘
///
/// `Sendable` is unchecked because it is confined to the loop of its shard.
package final class StatementService: @unchecked Sendable {
    private static let tooOld: CQLError = .overloaded(
        message: "The request timed out in the queue and was not executed")

    package let executor: ShardExecutor
    let authenticator: Authenticator
    private let time: any TimeSource
    private let log: Logger
    /// Nil while nothing is audited.
    package internal(set) var audit: AuditLog?
    /// Nil until the node keeps slow requests.
    package private(set) var slowRequests: SlowRequests?
    /// From this duration on, a request is slow.
    package private(set) var slowNanoseconds: UInt64 = .max
    /// How many statements are running that belong to no session.
    var sessionlessCount: Int = 0
    /// Grows while the node closes to clients. A sessionless statement that is still logging in then does not begin.
    var closingCount: Int = 0
    /// By role, for as long as the rules are the same.
    private var logins: [String: Login] = [:]
    private let running: RunningRequests
    private var nextRequest: UInt64 = 0
    private var failures: LogLimiter = LogLimiter()

    init(_ executor: ShardExecutor, _ authenticator: Authenticator, _ log: Logger) {
        self.executor = executor
        self.authenticator = authenticator
        self.time = executor.host.time
        self.log = log
        self.running = RunningRequests(executor)
        executor.registry = running
        executor.renewLogin = { [weak self] earlier, address in
            guard let self else { throw Actor.anonymous }
            return try self.login(after: earlier, from: address)
        }
    }

    // MARK: Permissions

    /// The permissions that an authenticated role has now.
    ///
    /// - Throws: when the role no longer exists, or may not log in from `address`.
    package func login(as role: String, from address: SocketAddress) throws(CQLError) -> Login {
        guard let known = authenticator.rules.roles[role], let login = login(of: role) else { throw Actor.anonymous }
        if let refusal = authenticator.refusal(of: known, from: address) { throw refusal }
        return login
    }

    /// The permissions that a client has now, which logged in under earlier rules.
    package func login(after earlier: Login, from address: SocketAddress) throws(CQLError) -> Login {
        let role: String = earlier.actor.role
        // A role that was dropped and created again is another one.
        guard authenticator.rules.roles[role]?.madeEpoch == earlier.actor.rules.roles[role]?.madeEpoch else {
            throw Actor.anonymous
        }
        return try login(as: role, from: address)
    }

    /// Roles or permissions have changed.
    func forgetLogins() {
        logins.removeAll()
    }

    private func login(of role: String) -> Login? {
        if let known = logins[role] { return known }
        guard let actor = authenticator.actor(role) else { return nil }
        let login: Login = Login(actor)
        logins[role] = login
        return login
    }

    // MARK: Requests

    /// Registers a request, which must then be given to `run`.
    package func arrived(_ kind: RunningRequest.Kind, from client: SocketAddress?) -> RunningRequest {
        nextRequest &+= 1
        let request: RunningRequest = RunningRequest(nextRequest, kind, arrivedNanoseconds: time.monotonicNanoseconds)
        request.client = client
        running.byNumber[nextRequest] = request
        return request
    }

    /// Has `body` run the statements of a request, and records the outcome before the client is answered.
    ///
    /// - Parameter latest: after this the request is refused instead of begun.
    /// - Returns: the error for the client; nil when the request succeeded.
    package func run(
        _ request: RunningRequest, for client: any StatementClient, beginningBy latest: Deadline? = nil,
        _ body: (inout StatementRun) async throws -> Void
    ) async -> CQLError? {
        var run: StatementRun = StatementRun(request, for: client, on: executor)
        var failure: CQLError?
        do {
            if latest?.hasPassed(time) == true {
                executor.requests.shedCount &+= 1
                throw StatementService.tooOld
            }
            request.beganNanoseconds = time.monotonicNanoseconds
            // Before a statement is looked up or parsed, so that it is planned against the newer schema.
            run.staleness = await executor.catchUp()
            try client.confirmLogin()
            request.login = client.login
            try await body(&run)
        } catch { failure = executor.advising(StorageFailure.cqlError(error), for: client.login) }
        // The read may have been cancelled after its last check. From here on its outcome is fixed.
        if request.cancellation.take()?.isCancelled == true, !request.awaitsJob { failure = ReadCancellation.error }
        run.endTrace(failure)
        await audit?.note(request, failure, role: client.login?.actor.role, keyspace: client.keyspace)
        ended(request, rowCount: run.rowCount)
        return failure
    }

    /// Has the reads that wait for changes answer now.
    func endWaits() {
        for request in running.byNumber.values { request.cancellation?.endWait() }
    }

    /// Logs that a request failed for a reason that is the server's.
    package func note(_ failure: CQLError) {
        guard case .serverError(let message) = failure,
            let suppressed = failures.admits(time.monotonicNanoseconds)
        else { return }
        log.error("A request failed", metadata: ["reason": "\(message)", "suppressed": "\(suppressed)"])
    }

    /// The requests that are being worked on, oldest first.
    package var requestsInProgress: [RequestInProgress] {
        let now: UInt64 = time.monotonicNanoseconds
        return running.byNumber.values.map { RequestInProgress($0, now: now) }.sorted { $0.number < $1.number }
    }

    /// Keeps slow requests from now on; none with a threshold of 0.
    func keepSlow(_ requests: SlowRequests, from threshold: Duration) {
        slowRequests = requests
        slowNanoseconds = threshold > .zero ? UInt64(clamping: Int64(threshold / .nanoseconds(1))) : .max
    }

    private func ended(_ request: RunningRequest, rowCount: Int?) {
        running.byNumber[request.number] = nil
        let duration: UInt64 = time.monotonicNanoseconds &- request.arrivedNanoseconds
        guard duration >= slowNanoseconds, !request.awaitsJob, !request.readsChanges else { return }
        let queued: UInt64 = (request.beganNanoseconds ?? request.arrivedNanoseconds) &- request.arrivedNanoseconds
        slowRequests?.note(
            StatementShape.of(request.text), client: request.client, shard: executor.loop.index, duration: duration,
            queued: queued, rowCount: rowCount)
    }
}
