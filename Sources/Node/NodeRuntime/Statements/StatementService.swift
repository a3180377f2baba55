package import CQL
import Cluster
import Coordination
import DataModel
package import Environment
package import Logging
import Primitives
package import Query

/// The sender of a request. It is read when a statement is planned and again when it is audited, since a USE or a change of
/// roles may come in between.
package protocol StatementClient {
    var address: SocketAddress? { get }
    /// The keyspace of unqualified names.
    var keyspace: String? { get }
    /// Nil if authentication is disabled.
    var login: Login? { get }

    /// Refreshes `login` once the node has caught up with the metadata.
    ///
    /// - Throws: if the role may no longer log in.
    func confirmLogin() throws(CQLError)
}

/// Runs the statements of one shard's clients with permissions, tracing and auditing, independently of the transport.
///
///     native transport ─┬─▶ catch up with metadata ─▶ StatementRun ─▶ trace ─▶ audit log ─▶ slow request log
///     dashboard ────────┘
///
/// `Sendable` is unchecked because it is confined to the loop of its shard.
package final class StatementService: @unchecked Sendable {
    private static let queueTimeoutError: CQLError = .overloaded(
        message: "The request timed out in the queue and was not executed")

    package let executor: ShardExecutor
    let authenticator: Authenticator
    private let time: any TimeSource
    private let log: Logger
    private let addresses: MemberAddresses
    /// Nil while auditing is disabled.
    package var audit: AuditLog?
    /// The slow request log; nil until the node starts recording slow requests.
    package private(set) var slowRequests: SlowRequests?
    package private(set) var slowNanoseconds: UInt64 = .max
    private var sampler: WaitSampler?
    package var sessionlessCount: Int = 0
    /// Incremented while the node drains clients, so that a sessionless statement still logging in does not start.
    package var closingCount: Int = 0
    /// A cache by role, cleared when the access rules change.
    private var logins: [String: Login] = [:]
    private let running: RunningRequests
    private var nextRequest: UInt64 = 0
    /// The number of requests that have taken the general path.
    package var arrivedCount: UInt64 { nextRequest }
    private var failureLogLimiter: LogLimiter = LogLimiter()

    package init(_ executor: ShardExecutor, _ authenticator: Authenticator, _ log: Logger, _ addresses: MemberAddresses)
    {
        self.executor = executor
        self.authenticator = authenticator
        self.time = executor.host.time
        self.log = log
        self.addresses = addresses
        self.running = RunningRequests(executor)
        let services = ClientServices(registry: running) { [weak self] earlier, address in
            guard let self else { throw Principal.anonymous }
            return try self.login(after: earlier, from: address)
        }
        executor.clientServices.bind(services)
    }

    /// Returns the current permissions of an authenticated role.
    ///
    /// - Throws: if the role no longer exists, or may not log in from `address`.
    package func login(as role: String, from address: SocketAddress) throws(CQLError) -> Login {
        guard let known = authenticator.rules.roles[role], let login = login(of: role) else {
            throw Principal.anonymous
        }
        if let refusal = authenticator.refusal(of: known, from: address) { throw refusal }
        return login
    }

    /// Returns the current permissions of a client that logged in under earlier rules.
    package func login(after earlier: Login, from address: SocketAddress) throws(CQLError) -> Login {
        let role: String = earlier.principal.role
        // A role that was dropped and recreated is a different role.
        guard authenticator.rules.roles[role]?.creationEpoch == earlier.principal.rules.roles[role]?.creationEpoch
        else {
            throw Principal.anonymous
        }
        return try login(as: role, from: address)
    }

    /// Clears the cache after a change to roles or permissions.
    package func forgetLogins() {
        logins.removeAll()
    }

    private func login(of role: String) -> Login? {
        if let known = logins[role] { return known }
        guard let principal = authenticator.principal(role) else { return nil }
        let login: Login = Login(principal)
        logins[role] = login
        return login
    }

    /// Registers a request, which must then be given to `run`.
    package func arrived(_ kind: RunningRequest.Kind, from client: SocketAddress?, at nanoseconds: UInt64? = nil)
        -> RunningRequest
    {
        nextRequest &+= 1
        let request: RunningRequest = RunningRequest(
            nextRequest, kind, arrivedNanoseconds: nanoseconds ?? time.monotonicNanoseconds)
        request.client = client
        running.byNumber[nextRequest] = request
        return request
    }

    /// Runs a request's statements in `body`, and records the outcome before the response is sent.
    ///
    /// - Parameter deadline: the deadline for starting the request. After it, the request is shed.
    /// - Returns: the error for the client, or nil on success.
    package func run(
        _ request: RunningRequest, for client: any StatementClient, beginningBy deadline: Deadline? = nil,
        _ body: (inout StatementRun) async throws -> Void
    ) async -> CQLError? {
        var run: StatementRun = StatementRun(request, for: client, on: executor)
        var failure: CQLError?
        do {
            if deadline?.hasPassed(time) == true {
                executor.requests.shedCount &+= 1
                throw StatementService.queueTimeoutError
            }
            request.startedNanoseconds = time.monotonicNanoseconds
            // Before a statement is looked up or parsed, so that it is planned against the newer schema.
            run.staleness = await executor.catchUp()
            try client.confirmLogin()
            request.login = client.login
            try await body(&run)
        } catch { failure = executor.adjustingAdvice(annotated(StorageFailure.cqlError(error)), for: client.login) }
        // The read may have been cancelled after its last check. From here on its outcome is fixed.
        if request.cancellation.take()?.isCancelled == true, !request.awaitsJob { failure = ReadCancellation.error }
        run.endTrace(failure)
        await audit?.note(request, failure, role: client.login?.principal.role, keyspace: client.keyspace)
        ended(request, rowCount: run.rowCount)
        return failure.map(executor.replacingIfBehind)
    }

    /// Makes the reads that are waiting for change feed entries respond now.
    package func endWaits() {
        for request in running.byNumber.values { request.cancellation?.endWait() }
    }

    /// Subjects the aggregates of a connection to the timeout of a scan again, because nobody may be waiting for them.
    package func endLongReads(of connection: any CancellationRecipient) {
        for request in running.byNumber.values where request.recipient?.connection === connection {
            request.cancellation?.leaveUnattended()
        }
    }

    /// Logs a failure if it is a server error.
    package func note(_ failure: CQLError) {
        guard case .serverError(let message) = failure,
            let suppressed = failureLogLimiter.admits(time.monotonicNanoseconds)
        else { return }
        log.error("A request failed", metadata: ["reason": "\(message)", "suppressed": "\(suppressed)"])
    }

    /// Oldest first.
    package var requestsInProgress: [RequestInProgress] {
        let now: UInt64 = time.monotonicNanoseconds
        return running.byNumber.values.map { RequestInProgress($0, now: now) }.sorted { $0.number < $1.number }
    }

    /// Starts recording slow requests. A threshold of 0 disables it.
    package func recordSlowRequests(_ requests: SlowRequests, from threshold: Duration) {
        slowRequests = requests
        // The node's estimate of its own disk needs the sampler too.
        sampler = sampler ?? WaitSampler(executor.coordination, addresses, requests)
        slowNanoseconds = threshold > .zero ? UInt64(clamping: Int64(threshold / .nanoseconds(1))) : .max
    }

    /// Adds the addresses of the nodes that an error names. Errors that may quote a client's values stay as they are.
    package func annotated(_ failure: CQLError) -> CQLError {
        switch failure {
        case .serverError(let message): .serverError(message: addresses.annotated(message))
        case .truncateError(let message): .truncateError(message: addresses.annotated(message))
        default: failure
        }
    }

    private func ended(_ request: RunningRequest, rowCount: Int?) {
        running.byNumber[request.number] = nil
        let duration: UInt64 = time.monotonicNanoseconds &- request.arrivedNanoseconds
        guard duration >= slowNanoseconds, !request.awaitsJob, !request.readsChanges else { return }
        let queued: UInt64 = (request.startedNanoseconds ?? request.arrivedNanoseconds) &- request.arrivedNanoseconds
        var (tables, isBatch): ([CompiledTable], Bool) = ([], request.kind == .batch)
        for statement in request.statements {
            switch statement.plan {
            case .select(let plan): tables.append(plan.table)
            case .modification(let plan): tables.append(plan.table)
            case .batch(let batch): (tables, isBatch) = (batch.plans.map(\.table), true)
            default: break
            }
        }
        slowRequests?.note(
            isBatch ? SlowRequests.batchShape(tables.lazy.map { $0.definition }) : StatementShape.of(request.text),
            table: isBatch ? nil : tables.first?.definition, client: request.client, shard: executor.loop.index,
            duration: duration,
            queued: queued, rowCount: rowCount, operations: request.operations)
    }
}
