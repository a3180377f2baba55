package import CQL
import DataModel
package import Environment
package import Logging
import NodeCore
package import NodeRuntime
import Primitives
package import Query
import Synchronization

/// The sessions of one shard. Confined to its loop; only `descriptions` may be read from elsewhere.
package final class ShardSessions: ClientSessions, @unchecked Sendable {
    private let clientDescriptions = Mutex<[UInt64: (client: ClientDescription, requests: RequestCount)]>([:])
    let load: ClientLoad
    private var requestDispatcher: RequestDispatcher?
    private let limits: SessionLimits
    private let time: any TimeSource
    let log: Logger
    /// Whether reads and writes are audited. Cached for the hot path, like `slowNanoseconds`.
    private(set) var auditsRequests = false
    private var sessions: [UInt64: Session] = [:]
    private(set) var slowNanoseconds: UInt64 = .max
    /// Nil if clients are not authenticated.
    let authenticator: Authenticator?
    var spareRequests: [ForwardedRequest] = []
    private var addresses: [UInt64: SocketAddress] = [:]
    private var nextIdentifier: UInt64 = 1
    /// The number of requests of closed sessions.
    private var closedSessionRequestCount: Int64 = 0
    private var closedSessionPauseCount: Int = 0
    /// When each protocol version was last seen from each address, in milliseconds since the Unix epoch.
    private var history: [ClientHistory.Origin: Int64] = [:]
    private static let historyLimit = 1_000
    private var refusalLogLimiter = LogLimiter()

    private let shard: (index: Int, count: Int)

    package init(
        load: ClientLoad, limits: SessionLimits, time: any TimeSource, log: Logger,
        authenticator: Authenticator? = nil, shard: (index: Int, count: Int) = (0, 1)
    ) {
        self.shard = shard
        self.authenticator = authenticator
        self.load = load
        self.limits = limits
        self.time = time
        self.log = log
    }

    func dispatcher(on loop: any Loop) -> RequestDispatcher {
        let dispatcher: RequestDispatcher = requestDispatcher ?? RequestDispatcher(loop: loop)
        requestDispatcher = dispatcher
        return dispatcher
    }

    /// Registers a session. Returns nil if a connection limit is reached.
    func admit(_ session: Session, _ address: SocketAddress) -> SessionLoad? {
        switch load.enter(address.host, limits) {
        case .refused(let setting, let limit):
            if let suppressed = refusalLogLimiter.admits(time.monotonicNanoseconds) {
                log.warning(
                    "Refused a connection: the connection limit is reached",
                    metadata: [
                        "client.address": "\(address)", "limit": "\(limit)", "setting": "\(setting)",
                        "suppressed": "\(suppressed)",
                    ])
            }
            return nil
        case .admitted(let sessionLoad):
            session.identifier = nextIdentifier
            nextIdentifier += 1
            sessions[session.identifier] = session
            addresses[session.identifier] = address
            note(session)
            return sessionLoad
        }
    }

    /// Updates a session's entry in the list of clients.
    func note(_ session: Session) {
        guard let address = addresses[session.identifier] else { return }
        let description = session.description(address)
        noteHistory(session, address)
        clientDescriptions.withLock { $0[session.identifier] = (description, session.requests) }
    }

    func remove(_ session: Session) {
        clientDescriptions.withLock { $0[session.identifier] = nil }
        if sessions[session.identifier] != nil {
            closedSessionRequestCount += session.requestCount
            closedSessionPauseCount += session.flow.pauseCount
        }
        guard sessions.removeValue(forKey: session.identifier) != nil,
            let address = addresses.removeValue(forKey: session.identifier)
        else { return }
        load.leave(address.host)
    }

    /// All sessions, in the order in which they connected.
    var all: [Session] { sessions.keys.sorted().compactMap { sessions[$0] } }

    /// The options of the SUPPORTED response.
    func supportedOptions(_ slices: ShardSlices) -> [String: [String]] {
        var options: [String: [String]] = SupportedOptions.standard(languageVersion: ServerVersions.cql)
        options["MARTLET_RELEASE"] = [Release.name]
        let methods: [AccessOptions.Method] = authenticator?.options.methods ?? []
        if methods.count > 1 { options["AUTHENTICATORS"] = methods.map(\.rawValue) }
        // Shard-aware drivers read ScyllaDB's options and send each request to the shard that owns the row.
        if shard.count > 1 {
            options["SCYLLA_SHARD"] = ["\(shard.index)"]
            options["SCYLLA_NR_SHARDS"] = ["\(shard.count)"]
            options["SCYLLA_PARTITIONER"] = ["org.apache.cassandra.dht.Murmur3Partitioner"]
            options["SCYLLA_SHARDING_ALGORITHM"] = ["biased-token-round-robin"]
            options["SCYLLA_SHARDING_IGNORE_MSB"] = ["\(slices.ignoredBitCount)"]
        }
        return options
    }

    package func follow(_ statements: StatementService) {
        auditsRequests = statements.audit?.auditsRequests ?? false
        slowNanoseconds = statements.slowNanoseconds
    }

    package func applyAccessRules() {
        for session in all { session.applyAccessRules() }
    }

    package func broadcast(_ event: Event) {
        for key in sessions.keys.sorted() { sessions[key]?.sendEvent(event) }
    }

    package var busyCount: Int { sessions.values.count { $0.inFlight.count > 0 } }

    package func pauseAll() {
        for key in sessions.keys.sorted() { sessions[key]?.pausePermanently() }
    }

    private func noteHistory(_ session: Session, _ address: SocketAddress) {
        guard session.loginState.isStarted else { return }
        let origin = ClientHistory.Origin(version: session.version.rawValue, address: address.hostText)
        if history.count >= ShardSessions.historyLimit, history[origin] == nil { return }
        history[origin] = time.wallMicroseconds / 1_000
    }

    package var counts: ClientHistory {
        var counts = ClientHistory()
        counts.requestCount = closedSessionRequestCount
        counts.allTimePausedCount = closedSessionPauseCount
        counts.lastSeen = history
        for session in sessions.values {
            counts.requestCount += session.requestCount
            counts.inFlightCount += session.inFlight.count
            if session.flow.isPaused { counts.pausedCount += 1 }
            counts.allTimePausedCount += session.flow.pauseCount
        }
        return counts
    }

    package func clearHistory() {
        history.removeAll()
    }

    package func closeAll() {
        for key in sessions.keys.sorted() { sessions[key]?.close() }
    }

    package var descriptions: [ClientDescription] {
        clientDescriptions.withLock { found in found.keys.sorted().compactMap { found[$0] } }.map { known in
            var client: ClientDescription = known.client
            client.requestCount = known.requests.value
            return client
        }
    }
}
