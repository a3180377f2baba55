import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Storage

/// Finds the replicas of a read and fetches pages and index entries from them, as Cassandra's StorageProxy does.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class ReadProxy: @unchecked Sendable {
    private let index: Int
    let loop: any Loop
    let host: Host
    unowned let group: ShardGroup
    let coordination: ShardCoordination
    let paxos: PaxosCoordinator
    let placements: PlacementCache
    let configuration: ShardConfiguration

    init(
        index: Int, host: Host, group: ShardGroup, coordination: ShardCoordination, placements: PlacementCache,
        configuration: ShardConfiguration
    ) {
        self.index = index
        self.loop = host.loops[index]
        self.host = host
        self.group = group
        self.coordination = coordination
        self.paxos = group.consensus.shards[index]
        self.placements = placements
        self.configuration = configuration
    }

    /// Reads one page from replicas.
    ///
    /// - Throws: a `CQLError` for a coordination failure.
    func page(
        _ request: PageRequest, _ plan: ReplicaPlan, _ level: Consistency, _ table: CompiledTable, _ deadline: Deadline,
        _ trace: RequestTrace?
    ) async throws -> MergedPage {
        if level.isSerial, case .one(let token, let key) = request.command.partitions {
            guard let timeout = deadline.requestedRemaining(host.time) else {
                return try await serialPage(request, of: key, token, level, table, nil, trace)
            }
            let required: Int = plan.writeRule(level == .localSerial ? .localQuorum : .quorum).needed
            let page: MergedPage? = try await host.abandoning(after: timeout, on: loop) { [self] in
                try await serialPage(request, of: key, token, level, table, timeout, trace)
            }
            guard let page else {
                throw CQLError.readTimeout(level, received: 0, required: required, isDataPresent: false)
            }
            return page
        }
        let remainingMilliseconds: UInt32 = deadline.remainingMilliseconds(host.time)
        guard remainingMilliseconds > 0 else {
            throw CQLError.readTimeout(
                level, received: 0, required: plan.readRule(level).needed, isDataPresent: false)
        }
        do {
            return try await coordination.reads.page(
                request, plan, level, table.readPolicy, timeoutMilliseconds: remainingMilliseconds, trace: trace)
        } catch let failure as CoordinationFailure { throw coordination.view.cqlError(failure) }
    }

    /// Like `StoredPartition.read`, but reads from the partition's replicas at a consistency level.
    func readReplicas(
        _ table: CompiledTable, _ key: [UInt8], clustering: [[UInt8]], _ plan: ReplicaPlan, _ level: Consistency,
        _ deadline: Deadline, _ trace: RequestTrace?
    ) async throws -> StoredPartition {
        var stored = StoredPartition()
        var command: ReadCommand? = StoredPartition.command(key, clustering: clustering)
        let now: Int64 = host.time.wallSeconds
        while let remaining = command {
            let request: PageRequest = table.pageRequest(remaining, nowSeconds: now, rowLimit: StoredPartition.rowLimit)
            let page: MergedPage = try await self.page(request, plan, level, table, deadline, trace)
            // The page is in memory, so the cursor never blocks.
            _ = try stored.consume(page.cursor(isReversed: false))
            command = page.covered.map { remaining.after($0) }
            if command?.slices.isEmpty == true { break }
        }
        return stored
    }

    /// Reads one page of a partition, including the effects of all earlier Paxos decisions.
    ///
    /// - Throws: a `CQLError` for a coordination failure.
    private func serialPage(
        _ request: PageRequest, of key: [UInt8], _ token: Token, _ level: Consistency, _ table: CompiledTable,
        _ timeout: Duration?, _ trace: RequestTrace?
    ) async throws -> MergedPage {
        let shard: Int = group.slices.shard(of: token)
        if shard == index { return try await serialPageOnShard(request, of: key, token, level, table, timeout, trace) }
        return try await group.run(on: shard) { executor in
            try await executor.proxy.serialPageOnShard(request, of: key, token, level, table, timeout, trace)
        }
    }

    private func serialPageOnShard(
        _ request: PageRequest, of key: [UInt8], _ token: Token, _ level: Consistency, _ table: CompiledTable,
        _ timeout: Duration?, _ trace: RequestTrace?
    ) async throws -> MergedPage {
        let read = PaxosRequest(
            key: key, plan: try placements.replicaPlan(of: table, token), serial: level,
            // The commit level for unfinished proposals of other coordinators.
            commit: level == .localSerial ? .localQuorum : .quorum, read: request,
            timeouts: configuration.timeouts.paxos(requested: timeout), trace: trace)
        do {
            return try await paxos.read(read)
        } catch let failure as CoordinationFailure {
            // Reads have no error for contention.
            if case .contended(let level, let received, let required, _) = failure {
                throw CQLError.readTimeout(level, received: received, required: required, isDataPresent: false)
            }
            throw coordination.view.cqlError(failure)
        }
    }

    /// Searches many ranges with one request to each node. If it returns nil, half of the time is left for another way.
    func searchEachNode(
        _ search: IndexCommand, _ plans: [ReplicaPlan], _ table: CompiledTable, _ read: SelectRead,
        _ context: RequestContext, rows: MatchCollector? = nil
    ) async throws -> IndexResponse? {
        try read.cancellation?.check()
        guard plans.count > 1 else { return nil }
        guard
            let search = try await unitingReplicas(
                search, plans, context, { try await searchEachNode($0, plans, table, read, context) })
        else { return nil }
        rows?.read.needsAll = true
        return try await read.admit(search, rows: rows) { (search: IndexCommand) in
            await coordination.reads.searchEachNode(
                request(search, of: table, for: read), plans, context.consistency,
                timeoutMilliseconds: read.deadline.remainingMilliseconds(host.time) / 2, rows: rows,
                trace: context.trace)
        }
    }

    func searchIndex(
        _ search: IndexCommand, _ replicas: ReplicaPlan?, _ table: CompiledTable, _ read: SelectRead,
        _ context: RequestContext, rows: MatchCollector? = nil
    ) async throws -> IndexResponse {
        var search: IndexCommand = search
        if let replicas, search.combination.filter != nil {
            guard
                let united = try await unitingReplicas(
                    search, [replicas], context, { try await searchIndex($0, replicas, table, read, context) })
            else { return .tooMany }
            search = united
        }
        return try await read.admit(search, rows: rows) { try await send($0, replicas, table, read, context, rows) }
            ?? .tooMany
    }

    private func request(_ search: IndexCommand, of table: CompiledTable, for read: SelectRead) -> IndexSearchRequest {
        var request = IndexSearchRequest(table: table.definition.id, command: search)
        if coordination.view.messages.formats >= .indexExpiry { request.command.nowSeconds = read.run.now }
        return request
    }

    private func send(
        _ search: IndexCommand, _ replicas: ReplicaPlan?, _ table: CompiledTable, _ read: SelectRead,
        _ context: RequestContext, _ rows: MatchCollector?
    ) async throws -> IndexResponse {
        try read.cancellation?.check()
        let remainingMilliseconds: UInt32 = read.deadline.remainingMilliseconds(host.time)
        var timeout: CQLError { .readTimeout(context.consistency, received: 0, required: 1, isDataPresent: false) }
        guard remainingMilliseconds > 0 else { throw timeout }
        do {
            let response: IndexResponse = try await coordination.reads.searchIndex(
                request(search, of: table, for: read), replicas, context.consistency,
                timeoutMilliseconds: remainingMilliseconds, rows: rows, trace: context.trace)
            if read.deadline.hasPassed(host.time) { throw timeout }
            return response
        } catch let failure as CoordinationFailure { throw coordination.view.cqlError(failure) }
    }
}
