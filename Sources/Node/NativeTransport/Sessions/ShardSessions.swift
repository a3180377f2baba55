package import CQL
package import Environment
package import Logging
package import NodeCore
import Primitives
package import Query
import Synchronization

/// The sessions of one shard. Confined to its loop, as they are; only `descriptions` may be asked from elsewhere.
package final class ShardSessions: ClientSessions, @unchecked Sendable {
    private let described = Mutex<[UInt64: (client: ClientDescription, requests: RequestCount)]>([:])
    private let load: ClientLoad
    private let limits: SessionLimits
    private let time: any TimeSource
    let log: Logger
    /// Whether requests go the general way, where they are audited. A copy for the hot path, as `slowNanoseconds` is.
    private(set) var auditsRequests = false
    private var sessions: [UInt64: Session] = [:]
    /// From how long on a request is slow.
    private(set) var slowNanoseconds: UInt64 = .max
    /// Who lets clients in; nil where everybody may come.
    let authenticator: Authenticator?
    /// Used again for what goes to other shards.
    var spareRequests: [ForwardedRequest] = []
    private var addresses: [UInt64: SocketAddress] = [:]
    private var next: UInt64 = 1
    /// Requests of sessions that have ended.
    private var formerRequestCount: Int64 = 0
    /// Which versions of the protocol have come from where, and when last, in milliseconds since 1970.
    private var history: [ClientHistory.Origin: Int64] = [:]
    private static let historyLimit = 1_000
    private var refusals = LogLimiter()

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

    /// Takes a session in; nil when there are too many.
    func admit(_ session: Session, _ address: SocketAddress) -> SessionLoad? {
        switch load.enter(address.host, limits) {
        case .refused(let setting, let limit):
            if let suppressed = refusals.admits(time.monotonicNanoseconds) {
                log.warning(
                    "Refused a connection: the connection limit is reached",
                    metadata: [
                        "client.address": "\(address)", "limit": "\(limit)", "setting": "\(setting)",
                        "suppressed": "\(suppressed)",
                    ])
            }
            return nil
        case .admitted(let own):
            session.identifier = next
            next += 1
            sessions[session.identifier] = session
            addresses[session.identifier] = address
            note(session)
            return own
        }
    }

    /// Shows what has changed about a session to whoever lists the clients.
    func note(_ session: Session) {
        guard let address = addresses[session.identifier] else { return }
        let description = session.description(address)
        noteHistory(session, address)
        described.withLock { $0[session.identifier] = (description, session.requests) }
    }

    func remove(_ session: Session) {
        described.withLock { $0[session.identifier] = nil }
        if sessions[session.identifier] != nil { formerRequestCount += session.requestCount }
        guard sessions.removeValue(forKey: session.identifier) != nil,
            let address = addresses.removeValue(forKey: session.identifier)
        else { return }
        load.leave(address.host)
    }

    /// All of them, in the order in which they came.
    var all: [Session] { sessions.keys.sorted().compactMap { sessions[$0] } }

    /// What clients are told that the server knows.
    var supportedOptions: [String: [String]] {
        var options: [String: [String]] = SupportedOptions.standard(languageVersion: ServerVersions.cql)
        options["MARTLET_RELEASE"] = [Release.name]
        let methods: [AccessOptions.Method] = authenticator?.options.methods ?? []
        if methods.count > 1 { options["AUTHENTICATORS"] = methods.map(\.rawValue) }
        // Drivers that know shards by ScyllaDB's options send each request over a connection of the shard that has the row:
        // its algorithm with no ignored bits is that of `ShardSlices`.
        if shard.count > 1 {
            options["SCYLLA_SHARD"] = ["\(shard.index)"]
            options["SCYLLA_NR_SHARDS"] = ["\(shard.count)"]
            options["SCYLLA_PARTITIONER"] = ["org.apache.cassandra.dht.Murmur3Partitioner"]
            options["SCYLLA_SHARDING_ALGORITHM"] = ["biased-token-round-robin"]
            options["SCYLLA_SHARDING_IGNORE_MSB"] = ["0"]
        }
        return options
    }

    package func follow(_ statements: StatementService) {
        auditsRequests = statements.audit?.wantsRequests ?? false
        slowNanoseconds = statements.slowNanoseconds
    }

    package func followRules() {
        for session in all { session.followRules() }
    }

    package func tell(_ event: Event) {
        for key in sessions.keys.sorted() { sessions[key]?.tell(event) }
    }

    /// How many sessions have requests under way.
    package var busyCount: Int { sessions.values.count { $0.inFlightCount > 0 } }

    /// Takes no more requests; those that have been taken are answered.
    package func pauseAll() {
        for key in sessions.keys.sorted() { sessions[key]?.pauseForGood() }
    }

    private func noteHistory(_ session: Session, _ address: SocketAddress) {
        guard session.isStarted else { return }
        let origin = ClientHistory.Origin(version: session.version.rawValue, address: address.hostText)
        if history.count >= ShardSessions.historyLimit, history[origin] == nil { return }
        history[origin] = time.wallMicroseconds / 1_000
    }

    /// What the sessions have done so far.
    package var counts: ClientHistory {
        var counts = ClientHistory()
        counts.requestCount = formerRequestCount
        counts.lastSeen = history
        for session in sessions.values {
            counts.requestCount += session.requestCount
            counts.inFlightCount += session.inFlightCount
            if session.isPaused { counts.pausedCount += 1 }
        }
        return counts
    }

    package func forgetHistory() {
        history.removeAll()
    }

    package func closeAll() {
        for key in sessions.keys.sorted() { sessions[key]?.close() }
    }

    /// The connections as they are.
    package var descriptions: [ClientDescription] {
        described.withLock { found in found.keys.sorted().compactMap { found[$0] } }.map { known in
            var client: ClientDescription = known.client
            client.requestCount = known.requests.value
            return client
        }
    }
}
