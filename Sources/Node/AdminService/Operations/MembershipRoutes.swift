import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeCore
import Primitives
import RingChanges
import Storage
import Synchronization

/// The routes that add, remove and move nodes, and report on those changes.
struct MembershipRoutes: Sendable {
    private let source: ServiceSource<any MembershipServices>
    private let operations: Operations
    private let draining: DrainState

    init(_ lifecycle: NodeLifecycle, operations: Operations, draining: DrainState) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.operations = operations
        self.draining = draining
    }

    var routes: [AdminRoute] {
        departureRoutes + changeRoutes + recoveryRoutes + dataRoutes
    }

    private var departureRoutes: [AdminRoute] {
        [
            .work("/ring/decommission") { (request) throws(AdminFailure) in
                try request.refuseParameters(except: "force")
                let isForced: Bool = request.parameter("force") == "true"
                return try self.change("decommission") { try await $0.decommission(isForced: isForced, id: $1) }
            },
            .work("/ring/removenode") { (request) throws(AdminFailure) in
                let node: NodeID = try self.node(request)
                let isForced: Bool = request.parameter("force") == "true"
                return try self.change("removenode") { try await $0.remove(node, isForced: isForced, id: $1) }
            },
            .change("/ring/assassinate") { (request) throws(AdminFailure) in
                let node: NodeID = try self.node(request)
                let services: any MembershipServices = try self.source.current().services
                guard !services.gossip.liveness.isAlive(node) else {
                    throw .unavailable(
                        "The node is alive: run 'nodetool decommission' on it to remove it from the ring.")
                }
                try await withAdminFailure { try await services.ring.assassinate(node) }
            },
            .work("/ring/move") { (request) throws(AdminFailure) in
                try request.refuseParameters(except: "token")
                var tokens: [Token] = []
                for text in request.parameters("token") {
                    guard let value = Int64(text) else { throw .invalid("\(text) is not a token.") }
                    tokens.append(Token(value))
                }
                return try self.change("move") { [tokens] in try await $0.move(to: tokens, id: $1) }
            },
        ]
    }

    private var changeRoutes: [AdminRoute] {
        [
            .get("/ring/changes") { (_) throws(AdminFailure) in
                .record([
                    "changes": .array(try await self.ringChanges()), "given_up": .array(try self.declaredDeadNodes()),
                ])
            },
            .work("/ring/resume") { (request) throws(AdminFailure) in
                let change: RingChange = try self.chosenChange(request, standsForItsDriver: true)
                return try self.change("resume") { ring, _ in
                    try await ring.resume(change.id)
                    return change.id
                }
            },
            .work("/ring/abort") { (request) throws(AdminFailure) in
                let ring: RingOperations = try self.source.current().services.ring
                let waiting: [RingChange] = await ring.requestedChanges
                if waiting.isEmpty, let revocation = try self.revokeLoss(request) { return revocation }
                let change: RingChange = try self.chosenChange(request, orAmong: waiting)
                if let target = change.target {
                    throw .invalid(
                        "To abort this change, ALTER KEYSPACE \(target.keyspace) back to its previous replication.")
                }
                try self.draining.requireNotDraining()
                return self.operations.begin("abort") { _ in
                    try await ring.abort(change.id)
                    guard try await ring.end(of: change.id) == .aborted else {
                        throw AdminFailure.unavailable("The change ended before it could be aborted.")
                    }
                    return .record([
                        "change": .string(change.id.description), "warning": try self.warning(afterAborting: change),
                    ])
                }
            },
            .work("/ring/force") { (request) throws(AdminFailure) in
                let change: RingChange = try self.chosenChange(request)
                return try self.change("force") { ring, _ in
                    try await ring.force(change.id)
                    return change.id
                }
            },
        ]
    }

    private var recoveryRoutes: [AdminRoute] {
        [
            .work("/ring/proceed") { (request) throws(AdminFailure) in
                try request.refuseParameters(except: "change")
                let name: String? = request.parameter("change")
                return try self.change("ring change") { ring, _ in
                    let reports: [RingOperations.Report] = await ring.reports
                    let isNodeChanging: Bool = reports.contains { !$0.isQueued && $0.change.target == nil }
                    let matches: [RingOperations.Report] = reports.filter { report in
                        let change: RingChange = report.change
                        if report.isQueued, change.target == nil { return false }
                        // A queued change of replication cannot begin before a change of nodes has ended.
                        guard let name else {
                            return !report.waitReason.isEmpty && !(report.isQueued && isNodeChanging)
                        }
                        return [change.id.description, change.target?.keyspace ?? change.node.description].contains(
                            name)
                    }
                    guard let report = matches.first else {
                        throw AdminFailure.invalid("No such ring change is waiting.")
                    }
                    guard
                        matches.count == 1
                            || matches.allSatisfy({
                                $0.change.isPlanned && $0.change.isAborting == report.change.isAborting
                            })
                    else {
                        throw AdminFailure.invalid(
                            "Several ring changes are waiting: specify one by its host ID or keyspace.")
                    }
                    return try await ring.goOnWithoutMissingReplicas(report)
                }
            },
            .change("/ring/recovervoters") { (request) throws(AdminFailure) in
                var named: Set<NodeID> = []
                for text in request.parameters("node") { named.insert(try self.node(named: text)) }
                guard !named.isEmpty else { throw .invalid("The parameter node is required.") }
                let (services, metadata): (any MembershipServices, ClusterMetadata) = try self.source.current()
                do { try await services.ring.recoverVoters(without: named) } catch {
                    throw .unavailable(MembershipRoutes.withAddresses("\(error).", metadata))
                }
            },
        ]
    }

    private static func requireKeyspaces(_ names: [String], in metadata: ClusterMetadata) throws(AdminFailure) {
        for name in names where metadata.schema.keyspace(name) == nil {
            throw .invalid("The keyspace \(name) does not exist.")
        }
    }

    private static func rebuildResult(without down: [NodeID], _ metadata: ClusterMetadata) -> JSONValue {
        if down.isEmpty { return .object([]) }
        let names: String = withAddresses(down.map(\.description).joined(separator: ", "), metadata)
        let warning: String =
            "Warning: this node may still lack rows, because these replicas were down: \(names). "
            + "Run 'nodetool rebuild' again when they are back."
        return .record(["warning": .string(warning)])
    }

    private var dataRoutes: [AdminRoute] {
        [
            .work("/ring/rebuild") { (request) throws(AdminFailure) in
                let (services, metadata) = try self.source.current()
                let datacenter: String? = request.parameter("datacenter")
                let names: [String] = request.parameters("keyspace")
                if let datacenter, !metadata.members.contains(where: { $0.datacenter == datacenter }) {
                    throw .invalid("Provided datacenter '\(datacenter)' is not a valid datacenter")
                }
                try MembershipRoutes.requireKeyspaces(names, in: metadata)
                return self.operations.begin("rebuild") { operation in
                    try await services.waitForNewRanges(
                        of: names.isEmpty ? metadata.schema.keyspaces.keys.sorted() : names, operation)
                    MembershipRoutes.measure(operation, services.streams)
                    let down: Mutex<[NodeID]> = Mutex([])
                    try await services.ring.rebuild(from: datacenter, keyspaces: names.isEmpty ? nil : names) {
                        try operation.checkCancellation()
                        operation.note(MembershipRoutes.withAddresses($0, metadata))
                    } omitted: { nodes in
                        down.withLock { $0 = nodes }
                    }
                    return MembershipRoutes.rebuildResult(without: down.withLock { $0 }, metadata)
                }
            },
            .work("/cleanup") { (request) throws(AdminFailure) in
                try request.refuseParameters(except: "keyspace", "force")
                try request.refuseEmpty("keyspace")
                let (services, metadata) = try self.source.current()
                let names: [String] = request.parameters("keyspace")
                try MembershipRoutes.requireKeyspaces(names, in: metadata)
                let isForced: Bool = request.parameter("force") == "true"
                return self.operations.begin("cleanup") { operation in
                    try await services.ring.cleanup(names.isEmpty ? nil : names, isForced: isForced) {
                        try operation.checkCancellation()
                        operation.note(MembershipRoutes.withAddresses($0, metadata))
                    }
                    return .object([])
                }
            },
            .get("/streams") { (_) throws(AdminFailure) in
                .record(["streams": .array(try await self.streamReports())])
            },
        ]
    }

    // MARK: Changes

    func ringChanges() async throws(AdminFailure) -> [JSONValue] {
        let (services, metadata) = try source.current()
        return await services.ring.reportsWithProgress().map { MembershipRoutes.json($0, metadata) }
    }

    func streamReports() async throws(AdminFailure) -> [JSONValue] {
        let (services, metadata) = try source.current()
        let all: [StreamProgress] = services.streams.receiver.progress() + (await services.streams.source.progress())
        return all.map { MembershipRoutes.json($0, metadata) }
    }

    /// Starts a ring change and follows it to completion.
    ///
    /// - Parameter begin: receives the ID for a new change, and returns the ID of the change to follow.
    private func change(
        _ name: String, _ begin: @escaping @Sendable (RingOperations, UUID) async throws -> UUID
    ) throws(AdminFailure) -> Job {
        let services: any MembershipServices = try source.current().services
        try draining.requireNotDraining()
        return operations.begin(name) { operation in
            let ring: RingOperations = services.ring
            operation.whenStopped { try await MembershipRoutes.abort(operation.id, ring) }
            let id: UUID = try await begin(ring, operation.id)
            operation.whenStopped { try await MembershipRoutes.abort(id, ring) }
            // If the abort is rejected, the change continues and its outcome is reported.
            if operation.isStopRequested {
                do { try await MembershipRoutes.abort(id, ring) } catch {
                    operation.note(
                        MembershipRoutes.withAddresses("Could not stop: \(error)", services.metadata.current))
                }
            }
            let end: RingChangeOutcome = try await ring.end(of: id) { progress in
                operation.note(done: Int(progress.share * 1_000), of: 1_000, unit: "thousandths")
                operation.note(wait: MembershipRoutes.withAddresses(progress.waitReason, services.metadata.current))
            }
            guard end == .done else { throw AdminFailure.unavailable("The \(name) was aborted.") }
            return .record(["change": .string(id.description)])
        }
    }

    /// Reinstates a node declared dead for a removal or replacement that never started. Returns nil for other requests.
    private func revokeLoss(_ request: HTTPRequest) throws(AdminFailure) -> Job? {
        let (services, metadata): (any MembershipServices, ClusterMetadata) = try source.current()
        // During other changes, its removal may still be waiting on another node.
        guard request.parameter("kind") == "remove", request.parameter("node") != nil, metadata.changes.isEmpty,
            metadata.queuedReplications.isEmpty, case let node = try node(request), metadata.lostNodes.contains(node)
        else { return nil }
        return operations.begin("abort") { _ in
            guard try await services.ring.revokeLoss(of: node) else {
                throw AdminFailure.unavailable(
                    "The node stays given up, because most metadata voters would be down with it. Start or remove it.")
            }
            return .object([])
        }
    }

    /// Returns the nodes that are declared dead although no change removes or replaces them.
    private func declaredDeadNodes() throws(AdminFailure) -> [JSONValue] {
        let metadata: ClusterMetadata = try source.current().metadata
        let nodes: Set<NodeID> = metadata.lostNodes.subtracting(metadata.changes.compactMap(\.dead))
        return metadata.members.filter { nodes.contains($0.id) }.map {
            .record(["node": .string($0.id.description), "address": .string($0.internode.hostText)])
        }
    }

    private func warning(afterAborting change: RingChange) throws(AdminFailure) -> JSONValue {
        guard let node = change.dead, try source.current().metadata.lostNodes.contains(node) else { return .null }
        return .string(
            "The change was aborted, but node \(node) is still given up, so self-healing and ring changes do not wait for it. "
                + "Start it, or run 'nodetool abortremovenode \(node)' once no ring change is in progress.")
    }

    private static func abort(_ id: UUID, _ ring: RingOperations) async throws {
        do {
            try await ring.abort(id)
        } catch RingChangeRefused.noSuchChange {
            // The change has already finished.
        }
    }

    /// Returns the change that a request selects by ID, kind or node, or else the only one in progress.
    private func chosenChange(
        _ request: HTTPRequest, orAmong waiting: [RingChange] = [], standsForItsDriver: Bool = false
    ) throws(AdminFailure)
        -> RingChange
    {
        let metadata: ClusterMetadata = try source.current().metadata
        try request.refuseParameters(except: "change", "kind", "node")
        var matches: [RingChange] = metadata.changes + waiting.filter { metadata.change($0.id) == nil }
        if let text = request.parameter("change") { matches = matches.filter { $0.id.description == text } }
        if let kind = request.parameter("kind") { matches = matches.filter { "\($0.kind)" == kind } }
        if request.parameter("node") != nil {
            let node: NodeID = try node(request)
            matches = matches.filter { $0.node == node || $0.replaced == node }
        }
        guard let first = matches.first else { throw .invalid("No such ring change is in progress.") }
        let local: NodeID = try source.current().services.streams.local
        if request.parameter("kind") != nil, let own = matches.first(where: { $0.node == local }) { return own }
        if standsForItsDriver, matches.allSatisfy({ $0.isPlanned && $0.driver == first.driver }) { return first }
        guard matches.count == 1 else { throw .invalid("Several ring changes are in progress: specify one.") }
        return first
    }

    /// Returns the node that a request names by host ID or address.
    private func node(_ request: HTTPRequest) throws(AdminFailure) -> NodeID {
        guard let text = request.parameter("node") else { throw .invalid("The parameter node is required.") }
        return try node(named: text)
    }

    private func node(named text: String) throws(AdminFailure) -> NodeID {
        let members: [Member] = try source.current().metadata.members
        let matches: [Member] = members.filter { member in
            member.id.description == text
                || member.state != .left
                    && (member.internode.hostText == text || member.internode.description == text)
        }
        guard let member = matches.first else { throw .invalid("Host ID \(text) not found.") }
        guard matches.count == 1 else {
            throw .invalid("Several nodes have the address \(text): specify one by its host ID.")
        }
        return member.id
    }

    private static func json(_ report: RingOperations.Report, _ metadata: ClusterMetadata) -> JSONValue {
        let (change, progress): (RingChange, RingOperations.Progress?) = (report.change, report.progress)
        func address(_ node: NodeID) -> JSONValue {
            .string(metadata.member(node)?.internode.hostText ?? node.description)
        }
        return .record([
            "id": .string(change.id.description), "kind": .string("\(change.kind)"),
            "node": .string(change.node.description),
            "address": change.target.map { .string($0.keyspace) } ?? address(change.node),
            "keyspace": .optional(change.target?.keyspace), "is_queued": .boolean(report.isQueued),
            "replaced": change.replaced.map { .string($0.description) } ?? .null, "driver": address(change.driver),
            "is_aborting": .boolean(change.isAborting), "tokens": .array(change.tokens.map { .big($0.value) }),
            "handed_over_ranges": .integer(change.handedOver.runs.count),
            "share": .decimal(progress?.share ?? MembershipRoutes.share(of: change, metadata)),
            "waits_for": .optional(
                progress == nil && report.explanation.isEmpty ? nil : withAddresses(report.explanation, metadata)),
            "bytes": .optional(progress?.volume.done), "bytes_total": .optional(progress?.volume.total),
            "seconds_left": .optional(progress?.secondsLeft),
            "fetching": .array((progress?.fetching ?? []).map(address)),
        ])
    }

    /// Returns the fraction of a change that the metadata records as handed over.
    private static func share(of change: RingChange, _ metadata: ClusterMetadata) -> Double {
        let whole: Double = metadata.remaining(of: change).union(change.handedOver).share
        return whole > 0 ? change.handedOver.share / whole : 0
    }

    /// Replaces the host IDs in a message with addresses, which operators recognize.
    static func withAddresses(_ message: String, _ metadata: ClusterMetadata?) -> String {
        // Progress is polled often, and its texts name few nodes.
        let words: [String] = message.utf8.split {
            !($0 == UInt8(ascii: "-") || Character(Unicode.Scalar($0)).isHexDigit)
        }
        .filter { $0.count == 36 }.map { String(decoding: $0, as: UTF8.self) }
        if words.isEmpty { return message }
        return (metadata?.members ?? []).filter { words.contains($0.id.description) }.reduce(message) {
            message, member in
            message.replacing(member.id.description, with: member.internode.hostText)
        }
    }

    // MARK: Streams

    private static func measure(_ operation: Job, _ streams: NodeStreams) {
        operation.measure {
            let running: [StreamProgress] = streams.receiver.progress().filter { !$0.isDone }
            guard !running.isEmpty else { return nil }
            let byteCount: Int = running.reduce(0) { $0 + $1.byteCount }
            // The total is only an estimate, and may be exceeded.
            return (byteCount, max(byteCount, running.reduce(0) { $0 + $1.byteTotal }))
        }
    }

    private static func json(_ stream: StreamProgress, _ metadata: ClusterMetadata) -> JSONValue {
        let address: SocketAddress? = metadata.member(stream.peer)?.internode
        return .record([
            "id": .string(stream.id.description), "title": .string(stream.title),
            "peer": .string(address?.hostText ?? stream.peer.description),
            "port": .optional(address.map { Int($0.port) }),
            "direction": .string(stream.isIncoming ? "receiving" : "sending"), "table": .optional(stream.table),
            "files": .integer(stream.fileCount), "files_total": .integer(stream.fileTotal),
            "bytes": .integer(stream.byteCount), "bytes_total": .integer(stream.byteTotal),
            "rows": .integer(stream.rowCount), "tables": .integer(stream.tableCount),
            "tables_total": .integer(stream.tableTotal), "is_done": .boolean(stream.isDone),
            "failure": .optional(stream.failure),
        ])
    }
}

/// The node services that `MembershipRoutes` uses.
protocol MembershipServices: Sendable {
    var metadata: MetadataLog { get }
    var gossip: GossipLoop { get }
    var ring: RingOperations { get }
    var streams: NodeStreams { get }
    var engine: StorageEngine { get }
    func waitForNewRanges(of keyspaces: [String], _ operation: Job) async throws
}

extension Node.Services: MembershipServices {}
