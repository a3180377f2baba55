import AdminProtocol
import Cluster
import Coordination
import DataModel

/// One attempt at a backup: has every live replica upload its SSTables, checks the coverage, and writes the manifest.
struct BackupDriver {
    let run: JobRun
    let repository: BackupRepository

    /// Up to this attempt, a backup is retried if a live node failed, even if the other replicas would suffice.
    private static let strictAttemptCount: Int = 2
    /// Up to this attempt, a capture that may have parts of transactions is repeated. After that, the backup warns.
    private static let recaptureAttemptCount: Int = 5

    func drive() async throws {
        let startedMicroseconds: Int64 = run.context.now
        let (job, metadata): (BackupJob, ClusterMetadata) = try await run.change()
        let manifest: BackupManifest
        if job.isCommitting {
            manifest = try BackupManifest(json: job.checkpoint)
        } else {
            manifest = try await collect(
                try BackupPlan(run.request.scope, in: metadata, startedMicroseconds: startedMicroseconds))
            // Commit the manifest first, so that a former driver that resumes can only write the same one.
            try await run.change { job, _ in (job.checkpoint, job.isCommitting) = (manifest.json, true) }
        }
        try await repository.put(manifest.key, document: manifest)
        let archived: [BackupSchedule] = try metadata.schedules().filter {
            $0.isContinuous && $0.destination == repository.url && $0.destination.bucket == nil
        }
        if !archived.isEmpty { try await repository.put(BackupLayout(cluster: metadata.clusterID).marker, [0x0A]) }
        try await run.succeed(
            BackupJob.Outcome(
                message: "Backed up the \(manifest.scope).", backup: manifest.id, byteCount: manifest.byteCount,
                transferredByteCount: manifest.sentByteCount, warnings: manifest.warnings)
        ) { metadata in
            for var schedule in try metadata.schedules()
            where archived.contains(where: { $0.archiveID == schedule.archiveID }) {
                schedule.hasMarker = true
                metadata.store(schedule)
            }
        }
    }

    private func collect(_ plan: BackupPlan) async throws -> BackupManifest {
        let (context, metadata): (BackupContext, ClusterMetadata) = (run.context, plan.metadata)
        try plan.requireStreamedRanges(name: context.name)
        let live: [NodeID] = plan.replicas.filter(context.liveness.isAlive)
        var failures: [BackupError] = plan.replicas.filter { !live.contains($0) }.map {
            .unavailable("Node \(context.name(of: $0)) is down.")
        }
        try plan.requireCoverage(despite: failures) { table in live.map { plan.tokens(of: $0, in: table.keyspace) } }
        run.note("uploading")
        let earlier: [BackupManifest] = try await repository.listing(of: metadata.clusterID).backups
        try await repository.wrapKeys(of: metadata.predecessors + [metadata.clusterID])
        let catalogs: [BackupObject] = [try await putCatalog(of: plan), try await putCatalog(of: plan)]
        let results: [(NodeID, Result<JSONValue, BackupError>)] = try await runStages(
            on: live + recorders(besides: live, metadata), plan
        ) {
            plan.order(for: $0, catalog: catalogs[0], earlier: earlier).json
        }
        var parts: [BackupPart] = []
        var entries: [BackupManifest.Part] = []
        for (node, result) in results {
            switch result {
            case .success(let json):
                let object: BackupObject = try BackupObject(json: json)
                parts.append(try await readBack(object))
                entries.append(BackupManifest.Part(node: node, object: object))
            case .failure(let failure) where !live.contains(node):
                if context.liveness.isAlive(node) {
                    if failure.kind == .unavailable, run.attempt <= BackupDriver.recaptureAttemptCount { throw failure }
                    failures.append(.unavailable("\(BackupTail.warningPrefix). \(failure)"))
                }
            case .failure(let failure):
                // A misconfigured node would otherwise be left out of every backup.
                if failure.kind == .invalid { throw failure }
                if context.liveness.isAlive(node), run.attempt <= BackupDriver.strictAttemptCount {
                    throw BackupError.unavailable(failure.description)
                }
                failures.append(failure)
            }
        }
        failures += parts.flatMap(\.warnings).map(BackupError.unavailable)
        if !live.isEmpty, let warning = tailWarning(present: entries.map(\.node), metadata) {
            failures.append(.unavailable(warning))
        }
        try plan.requireCoverage(despite: failures) { table in parts.compactMap { $0.table(table.id)?.complete } }
        try plan.requireNoTruncation(between: parts)
        return BackupManifest(
            id: run.id, clusterID: metadata.clusterID, clusterName: metadata.clusterName, scope: run.request.scope,
            schedule: run.request.schedule, scheduleCreatedMicroseconds: run.request.scheduleCreatedMicroseconds,
            epoch: metadata.epoch,
            startedMicroseconds: parts.map(\.startedMicroseconds).reduce(plan.startedMicroseconds, min),
            capturedMicroseconds: parts.map(\.capturedMicroseconds).reduce(plan.startedMicroseconds, max),
            endedMicroseconds: context.now, byteCount: parts.flatMap(\.files).reduce(0) { $0 + $1.object.byteCount },
            sentByteCount: parts.reduce(0) { $0 + $1.sentByteCount }, warnings: plan.warnings(after: failures),
            contents: plan.catalog.contents, catalogs: catalogs, coverage: plan.coverage, parts: entries,
            predecessors: metadata.predecessors,
            schedules: try metadata.schedules().filter { run.request.scope.contains($0.scope) })
    }

    /// Two nodes record each group, so one tail may be missing. But in a datacenter of one node, a batch has only one batchlog
    /// entry. And a node that has returned meanwhile knows of no backup, and can be the only one in its datacenter to handle a group.
    private func tailWarning(present: [NodeID], _ metadata: ClusterMetadata) -> String? {
        let members: [Member] = metadata.members.filter { $0.state != .left }
        let missing: [Member] = members.filter { !present.contains($0.id) }
        guard metadata.formats >= .wholeTransactions, let first = missing.first else { return nil }
        let near: [Member] = members.filter { $0.datacenter == first.datacenter }
        guard
            missing.count > 1 || near.count(where: \.state.isStaying) <= 1
                || near.count < members.count && run.context.liveness.isAlive(first.id)
        else { return nil }
        let names: String = missing.map { run.context.name(of: $0.id) }.joined(separator: ", ")
        return "\(BackupTail.warningPrefix): it lacks the records of \(names)."
    }

    /// The nodes that are no replicas, but may be the only ones to record a transaction or logged batch.
    private func recorders(besides replicas: [NodeID], _ metadata: ClusterMetadata) -> [NodeID] {
        guard metadata.formats >= .wholeTransactions, !replicas.isEmpty else { return [] }
        return run.context.liveMembers(in: metadata).filter { !replicas.contains($0) }
    }

    /// Returns each node's part, or its first failure.
    private func runStages(on nodes: [NodeID], _ plan: BackupPlan, _ order: (NodeID) -> JSONValue) async throws
        -> [(NodeID, Result<JSONValue, BackupError>)]
    {
        guard plan.metadata.formats >= .wholeTransactions else { return try await holdAndUpload(on: nodes, order) }
        let truncations: [Int64] = truncationStamps(plan)
        var results: [(NodeID, Result<JSONValue, BackupError>)] = nodes.map { ($0, .success(.null)) }
        for stage in NodeBackup.Stage.allCases {
            if stage == .upload, !nodes.isEmpty, run.attempt <= BackupDriver.recaptureAttemptCount {
                try await requireUndisturbedCapture(plan, on: nodes, truncations)
            }
            let remaining: [Int] = results.indices.filter { (try? results[$0].1.get()) != nil }
            let outcomes: [Result<JSONValue, BackupError>] = try await run.perform(on: remaining.map { nodes[$0] }) {
                .object(
                    [JSONValue.Member(name: "stage", value: .string(stage.rawValue))]
                        + (stage == .record ? [] : order($0).members))
            }
            for (index, outcome) in zip(remaining, outcomes) { results[index].1 = outcome }
        }
        return results
    }

    private func truncationStamps(_ plan: BackupPlan) -> [Int64] {
        plan.catalog.tables.map { run.context.coordination.services.truncations.started($0.id) }
    }

    /// Throws after an event that the tails cannot record. No SSTable has been uploaded yet, so another attempt is cheap.
    /// The tails must have stopped, or such an event could follow this check.
    private func requireUndisturbedCapture(_ plan: BackupPlan, on nodes: [NodeID], _ truncations: [Int64]) async throws
    {
        let current: ClusterMetadata = try await run.change().metadata
        for table in BackupCatalog(of: current, scope: run.request.scope).tables
        where plan.catalog.schema.table(table.keyspace, table.name) == nil {
            throw BackupError.unavailable("The table \(table.keyspace).\(table.name) was created during the capture.")
        }
        for node in run.context.liveMembers(in: current) where !nodes.contains(node) {
            throw BackupError.unavailable("Node \(run.context.name(of: node)) came up during the capture.")
        }
        guard truncations == truncationStamps(plan) else {
            throw BackupError.unavailable("A table was truncated during the capture.")
        }
    }

    /// Sends the upload orders once every node has acquired its `BackupHold` or has been excluded.
    private func holdAndUpload(
        on nodes: [NodeID], _ order: (NodeID) -> JSONValue
    ) async throws -> [(NodeID, Result<JSONValue, BackupError>)] {
        var holding: [NodeID] = []
        var failed: [(NodeID, Result<JSONValue, BackupError>)] = []
        for (node, result) in zip(nodes, try await run.perform(on: nodes) { _ in BackupHold.input }) {
            // Peers up to release 1.11 reject the input as malformed, and acquire their hold with the order.
            if case .failure(let failure) = result, failure.kind != .corrupt {
                failed.append((node, result))
            } else {
                holding.append(node)
            }
        }
        return failed + Array(zip(holding, try await run.perform(on: holding, order)))
    }

    private func putCatalog(of plan: BackupPlan) async throws -> BackupObject {
        let key: String = BackupLayout(cluster: plan.metadata.clusterID).catalog(
            of: run.id, unique: run.context.newID())
        return try await repository.put(key, plan.catalog.encoded())
    }

    /// Any problem with a part is retryable, because the next attempt writes a new one.
    private func readBack(_ object: BackupObject) async throws -> BackupPart {
        do { return try await repository.part(object) } catch  where !(error is LockedObject) {
            throw BackupError.unavailable("\(error)")
        }
    }
}
