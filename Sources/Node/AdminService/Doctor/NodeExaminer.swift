import AdminProtocol
import AntiEntropy
import Backup
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeMetrics
import NodeRuntime
import Primitives
import Query
import Storage
import Views

/// Measures this node for `nodetool doctor`, from what it has in memory. It reads no table of a user.
struct NodeExaminer: Sendable {
    /// Of each kind that grows with the schema or the data, a report has only the worst measurements.
    private static let limitPerKind: Int = 20
    /// Settings with one of these words in their name identify a node, or depend on its machine.
    private static let localWords: Set<Substring> = [
        "address", "port", "directory", "directories", "dir", "certificate", "certificates", "keystore", "truststore",
        "initial", "seeds", "rack", "center", "shards", "name", "found", "bootstrap", "reset", "s3", "tokens",
        "password",
    ]
    private static let shortestTrendSeconds: UInt64 = 120

    let services: Node.Services
    let metadata: ClusterMetadata
    let configuration: NodeConfiguration
    let history: MetricHistory

    func measurements() async -> [Measurement] {
        let tables: [UUID: TableDefinition] = Dictionary(metadata.schema.userTables.map { ($0.id, $0) }) { first, _ in
            first
        }
        var found: [Measurement] = costlyReads(tables)
        found += await views()
        found += await attempt("partitions") {
            try await largePartitions(tables) + Self.outstanding(busyPartitions(tables))
        }
        found += await attempt("compaction") { try await compaction(tables) }
        found += await attempt("repair") { try await repair() }
        found += await attempt("backups") { try backups() }
        found += await attempt("change feed consumers") { try await consumers() }
        found = Self.worst(of: found)
        found += await attempt("disk space") { try await space(tables) }
        return await found + condition() + settings
    }

    /// Keeps problems first: a greater value can be harmless, such as the age of a weekly backup beside an hourly one.
    static func worst(of facts: [Measurement]) -> [Measurement] {
        let rules: DoctorRules = DoctorRules(nodes: [], keyspaces: [], readableTables: [])
        let ranked: [(rank: (Int, Int, String), fact: Measurement)] = facts.map {
            ((rules.symptom(of: $0, on: "") == nil ? 1 : 0, ~$0.value, $0.subject), $0)
        }
        var counts: [Measurement.Kind: Int] = [:]
        return ranked.sorted { $0.rank < $1.rank }.map(\.fact).filter { fact in
            counts[fact.kind, default: 0] += 1
            return counts[fact.kind, default: 0] <= limitPerKind
        }
    }

    private func attempt(_ subject: String, _ measure: () async throws -> [Measurement]) async -> [Measurement] {
        do { return try await measure() } catch AdminFailure.unavailable(let reason) {
            return [Measurement(kind: .failure, subject: subject, detail: reason)]
        } catch { return [Measurement(kind: .failure, subject: subject, detail: StorageFailure.message(error))] }
    }

    // MARK: The node

    private func condition() async -> [Measurement] {
        var health: NodeHealth = services.condition.current
        health[.time] = nil  // reported as clock skew
        var reasons: [String] = health.isHealthy ? [] : [health.description]
        if await !services.clientListener.isOpen, metadata.member(NodeID(services.local.hostID))?.state == .normal {
            reasons.append("accepts no clients (nodetool enablebinary)")
        }
        var found: [Measurement] =
            reasons.isEmpty ? [] : [Measurement(kind: .impairment, detail: reasons.joined(separator: "; "))]
        for exposure in UnprotectedPorts.PortExposure.allCases {
            guard let reason = services.unprotectedPorts.reasons[exposure] else { continue }
            found.append(
                Measurement(
                    kind: .exposure, subject: exposure == .nodes ? "the internode port" : "the CQL port", detail: reason
                ))
        }
        for peer in services.coordination.services.clock.data.skew.skewedPeers {
            guard let member = metadata.member(peer.node) else { continue }
            found.append(
                Measurement(
                    kind: .clockOffset, subject: metadata.address(of: member), value: Int(peer.aheadMicroseconds)))
        }
        return found
    }

    private var settings: [Measurement] {
        let shown: [String: String] = configuration.shown
        return Settings.all.filter(Self.isClusterWide).map {
            Measurement(kind: .setting, subject: $0.name, detail: shown[$0.name] ?? $0.defaultValue)
        } + [Measurement(kind: .setting, subject: "settraceprobability", detail: "\(services.group.traceProbability)")]
    }

    private static func isClusterWide(_ setting: Setting) -> Bool {
        let words: [Substring] = setting.name.split { $0 == "_" || $0 == "." }
        guard localWords.isDisjoint(with: words), words.last != "file", words.last != "key" else { return false }
        return switch setting.kind {
        case .size, .integer: setting.defaultValue != "auto"  // otherwise derived from the machine
        default: true
        }
    }

    private func space(_ tables: [UUID: TableDefinition]) async throws -> [Measurement] {
        let shards: [[(name: String, statistics: TableStatistics)]] = try await services.engine.fromEachShard(
            "measure shards"
        ) { shard in
            tables.compactMap { id, table in
                shard.table(id).map { (table.dottedName, $0.statistics(withPartitions: false)) }
            }
        }
        var found: [Measurement] = shards.enumerated().map { index, parts in
            var size: Measurement = Measurement(kind: .shardSize, subject: "\(index)")
            for (_, table) in parts {
                // Overlapping SSTables may hold the same rows, and shards may share an SSTable.
                size.value += max(
                    min(table.largestFileByteCount, table.diskByteCount), table.diskByteCount / max(1, table.readDepth))
                size.reference += table.diskByteCount + table.memtableByteCount
            }
            size.detail =
                parts.max { ($0.statistics.diskByteCount, $0.name) < ($1.statistics.diskByteCount, $1.name) }?.name
                ?? ""
            return size
        }
        let used: Int = shards.joined().reduce(0) { $0 + $1.statistics.diskByteCount }
        let (data, log): (String, String) = (configuration.dataDirectory, configuration.commitLogDirectory)
        let free: Int = try await services.host.disk.freeByteCount(data)
        found.append(Measurement(kind: .freeSpace, subject: data, value: free, reference: used))
        if !log.hasPrefix(data + "/") {
            found.append(
                Measurement(kind: .freeSpace, subject: log, value: try await services.host.disk.freeByteCount(log)))
        }
        return found + MetricHistory.tiers.compactMap { trend(in: $0, freeByteCount: free) }
    }

    /// Takes the rate of the slower half of the period, so that one import or compaction is no trend.
    private func trend(in tier: MetricHistory.Tier, freeByteCount: Int) -> Measurement? {
        let since: UInt64 = UInt64(clamping: services.host.time.wallSeconds - Int64(tier.spanSeconds))
        let points: [(seconds: UInt64, free: Int)] = history.samples(stepSeconds: tier.stepSeconds, since: since)
            .compactMap { sample in
                sample[.freeDisk].map { (sample.seconds, Int(clamping: $0)) }
            }
        guard let first = points.first, let last = points.last,
            last.seconds >= first.seconds + Self.shortestTrendSeconds
        else { return nil }
        let middle: Int = points[points.count / 2].free
        return Measurement(
            kind: .spaceTrend, subject: configuration.dataDirectory, value: freeByteCount,
            reference: 2 * max(0, min(first.free - middle, middle - freeByteCount)),
            seconds: Int(last.seconds - first.seconds))
    }

    // MARK: Tables

    private func measurement(
        _ kind: Measurement.Kind, _ table: TableDefinition, _ label: PartitionLabel?, _ value: Int, of reference: Int
    ) -> Measurement {
        Measurement(
            kind: kind, subject: table.dottedName, value: value, reference: reference,
            key: label.map { PartitionKeyText.logText(of: $0, table) },
            token: label.map { Int($0.token.value) })
    }

    private func largePartitions(_ tables: [UUID: TableDefinition]) async throws -> [Measurement] {
        let guardrails: GuardrailSettings = services.group.guardrails.settings
        let limit: Int =
            guardrails.isSet(.partitionSize)
            ? guardrails.largestAllowed(.partitionSize) : GuardrailSettings.advisedPartitionByteCount
        let largest: [UUID: [LargePartition]] = try await services.engine.largestPartitions()
        let unnamed: [[Measurement]] = try await services.engine.fromEachShard("measure partitions") { shard in
            tables.compactMap { id, table in
                // An extract inherits its source's size, even if it lacks that partition.
                let size: Int? = shard.table(id)?.liveSSTables.lazy.map(\.statistics)
                    .filter { $0.largestPartitions.isEmpty && $0.extractedBlockCount == nil }.map(
                        \.largestPartitionByteCount
                    ).max()
                guard let size, size >= LargePartition.minimumByteCount else { return nil }
                return measurement(.partitionSize, table, nil, size, of: limit)
            }
        }
        let named: [Measurement] = tables.flatMap { id, table in
            largest[id, default: []].map { measurement(.partitionSize, table, $0.label, $0.byteCount, of: limit) }
        }
        return named + unnamed.joined()
    }

    private func busyPartitions(_ tables: [UUID: TableDefinition]) async throws -> [Measurement] {
        try await services.engine.fromEachShard("list busy partitions") { $0.busyPartitions }.joined().compactMap {
            busy in
            guard let table = tables[busy.name.table] else { return nil }
            var fact: Measurement = measurement(
                .partitionRequests, table, busy.name.label, busy.requestCount, of: busy.shardRequestCount)
            fact.seconds = busy.seconds
            return fact
        }
    }

    /// Any active partition dominates an idle shard, so a hot one must also have three times the requests of the node's fifth.
    static func outstanding(_ busy: [Measurement]) -> [Measurement] {
        func rate(_ fact: Measurement) -> Int { fact.value / max(1, fact.seconds) }
        // The rate of a few samples means little.
        let steady: [Measurement] = busy.filter { $0.value >= 1_000 }
        guard steady.count >= 5 else { return steady }
        let fifth: (count: Int, rate: Int) = (steady.map(\.value).sorted(by: >)[4], steady.map(rate).sorted(by: >)[4])
        return steady.filter { $0.value > 3 * fifth.count || rate($0) > 3 * fifth.rate }
    }

    private func costlyReads(_ tables: [UUID: TableDefinition]) -> [Measurement] {
        services.group.executors[0].node.costlyReads.recent.compactMap { read in
            guard let table = tables[read.table] else { return nil }
            let key: [UInt8] = read.partitionKey
            let label: PartitionLabel? =
                key.isEmpty ? nil : PartitionLabel(token: Token(ofKey: key.span.bytes), key: key)
            let kind: Measurement.Kind =
                read.cause == .filtering ? .filteringRead : read.isFailure ? .failedTombstoneRead : .tombstoneRead
            var fact: Measurement = measurement(kind, table, label, read.wastedCount, of: read.rowCount)
            fact.detail = read.client.map { "a read from client \($0)" } ?? "a read"
            if read.cause == .filtering {
                fact.detail += " with ALLOW FILTERING on \(DoctorRules.list(read.filteredColumns))"
            }
            return fact
        }
    }

    // MARK: Background work

    private func compaction(_ tables: [UUID: TableDefinition]) async throws -> [Measurement] {
        let enabled: Set<UUID> = Set(try await services.engine.tablesWithAutoCompaction(Array(tables.keys)))
        let shards: [[Measurement]] = try await services.engine.fromEachShard("measure compaction") { shard in
            tables.compactMap { id, table in
                // Time windows overlap by design, so depth alone is no problem.
                guard let statistics = shard.table(id)?.statistics(withPartitions: false),
                    statistics.waitingFileCount > 0
                else { return nil }
                let failure: String = statistics.compactionFailure.map { StorageFailure.message($0) } ?? ""
                return Measurement(
                    kind: .readDepth, subject: table.dottedName,
                    value: min(statistics.readDepth, statistics.waitingFileCount),
                    detail: enabled.contains(id) ? failure : "automatic compaction is disabled")
            }
        }
        return Dictionary(grouping: shards.joined(), by: \.subject).values.compactMap { Self.worst(of: $0).first }
    }

    private func repair() async throws(AdminFailure) -> [Measurement] {
        guard let continuous = services.repair.current?.continuous else { throw .unavailable("The node is starting.") }
        let pause: String = metadata.repairPolicy.isPaused ? "; repair is paused, see nodetool resumerepair" : ""
        return Dictionary(grouping: await continuous.summaries(), by: \.table.keyspace).map { keyspace, tables in
            let overdue: [RepairSummary] = tables.filter { $0.overdueCount > 0 }
            let names: String = DoctorRules.list(overdue.map { "\(keyspace).\($0.table.name)" }.sorted())
            return Measurement(
                kind: .overdueRanges, subject: keyspace, value: overdue.reduce(0) { $0 + $1.overdueCount },
                reference: tables.reduce(0) { $0 + $1.rangeCount }, seconds: Int(continuous.windowSeconds),
                detail: names + (continuous.isEnabled ? pause : "; continuous_repair is off"))
        }
    }

    private func backups() throws -> [Measurement] {
        let now: Int64 = services.host.time.wallMicroseconds
        let schedules: [BackupSchedule] = try services.backups.schedules()
        if schedules.isEmpty, let last = try services.backups.totals().lastSuccessMicroseconds {
            return [Measurement(kind: .backupAge, subject: "the cluster", value: Int(now - last) / 1_000_000)]
        }
        return schedules.flatMap { schedule -> [Measurement] in
            func age(_ kind: Measurement.Kind, since: Int64, period: Int64) -> Measurement {
                Measurement(
                    kind: kind, subject: "schedule \(schedule.name)", value: Int(max(0, now - since)) / 1_000_000,
                    reference: max(1, Int(period) / 1_000_000), detail: schedule.lastFailure ?? "")
            }
            return [
                age(
                    .backupAge, since: schedule.lastSuccessMicroseconds ?? schedule.createdMicroseconds,
                    period: schedule.intervalMicroseconds),
                age(
                    .restorableAge, since: services.backups.restorable.newest(of: schedule),
                    period: schedule.isContinuous ? schedule.archiveIntervalMicroseconds : schedule.intervalMicroseconds
                ),
            ]
        }
    }

    private func views() async -> [Measurement] {
        await services.views.statuses().map {
            Measurement(
                kind: .viewLag, subject: $0.view.dottedName, value: Int($0.lagNanoseconds / 1_000_000_000),
                detail: $0.failure ?? "")
        }
    }

    private func consumers() async throws(AdminFailure) -> [Measurement] {
        guard let all = await ConsumerStatus.all(in: services.group) else {
            throw .unavailable("No replica of system_distributed.change_consumers responded in time.")
        }
        return all.map { consumer in
            let isLost: Bool = consumer.state == .expired || consumer.state == .invalid
            return Measurement(
                kind: .consumerLag,
                subject: "consumer \(consumer.name.prefix(256)) of \(consumer.keyspace).\(consumer.table)",
                value: isLost ? .max : (consumer.lagMilliseconds ?? 0) / 1_000,
                reference: Int(
                    metadata.schema.table(consumer.keyspace, consumer.table)?.options.changes.retentionSeconds ?? .max),
                detail: isLost ? consumer.state.rawValue : "")
        }
    }
}

extension TableDefinition {
    var dottedName: String { "\(keyspace).\(name)" }
}

extension ClusterMetadata {
    /// A member's address, with the port if another member shares the host.
    func address(of member: Member) -> String {
        let isShared: Bool = members.contains {
            $0.id != member.id && $0.state != .left && $0.internode.host == member.internode.host
        }
        return isShared ? "\(member.internode)" : member.internode.hostText
    }
}
