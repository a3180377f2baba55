import AdminProtocol
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives

/// One attempt at a restore.
///
///     check for conflicts ─▶ stage ─▶ every live replica loads its tokens ─▶ publish, in one metadata change
///                                      ▲──────── the placement has changed ──┘
struct RestoreDriver {
    private struct PlacementChanged: Error {}

    /// What the replicas have reported.
    private struct LoadResults {
        var shares: [NodeID: RestorePlacement.Share] = [:]
        var byteCounts: [NodeID: Int] = [:]
        var warnings: Set<String> = []
        /// What a salvage could not read, by table name.
        var lost: [String: TokenRanges] = [:]
        /// How often each node went down during its task.
        var outageCounts: [NodeID: Int] = [:]
    }

    /// A node that keeps going down is left to self-healing.
    private static let maximumOutageCount: Int = 2
    /// Plans stay in the metadata with their jobs.
    private static let stepsPerSubject: Int = 200

    private let run: JobRun
    private let source: RestoreSource
    private let repository: BackupRepository
    private let merge: RestoreMerge
    /// What else the destination has.
    private var sourceWarnings: [String] = []
    private var context: BackupContext { run.context }

    init(run: JobRun, repository: BackupRepository) async throws {
        run.note("reading the backup")
        let request: BackupRequest = run.request
        let (job, metadata): (BackupJob, ClusterMetadata) = try await run.change()
        let backup: UUID? = UUID(text: job.checkpoint.plainText) ?? request.backup
        let backups: [BackupManifest] = try await repository.listing().backups
        var repository: BackupRepository = repository
        repository.skipsOwnBackups = request.isForLostCluster(among: backups, metadata)
        // Late uploads can change a plan, and the staging tables keep what earlier attempts have loaded.
        var archive: ArchivePlan? = try metadata.archivePlan(of: run.id)
        if archive == nil, job.checkpoint == .null || !request.isLatest,
            let time = request.isLatest
                ? try await ArchivePlan.latestTime(for: request, in: repository) : request.asOfMicroseconds
        {
            archive = try await ArchivePlan.make(
                repository, scope: request.scope, asOfMicroseconds: time, backup: backup, salvages: request.salvages)
        }
        var source: RestoreSource = try await RestoreSource(request, backup: backup, archive: archive, in: repository)
        sourceWarnings = try await source.reviewLaterWrites(among: backups, isLatest: request.isLatest, repository)
        let base: BackupManifest = source.contents.manifest
        if request.isLatest, backup == nil, archive == nil, !repository.skipsOwnBackups,
            base.clusterID != metadata.clusterID,
            backups.contains(where: {
                $0.clusterID == metadata.clusterID && $0.scope.contains(request.scope)
                    && $0.contents.contains { $0.names.count == 2 }
            })
        {
            throw BackupError.invalid(
                "No backup of this cluster has the \(request.scope). For the latest state in the cluster \(base.clusterID), "
                    + "add backup = '\(base.id)'.")
        }
        let newest: BackupManifest =
            backups.filter { $0.clusterID == base.clusterID && $0.scope.contains(request.scope) }.max(
                by: BackupManifest.precedes) ?? base
        (self.run, self.source, self.repository) = (run, source, repository)
        merge = RestoreMerge(
            request: request, source: source, succession: Succession(newest: newest, request: request),
            context: run.context)
        let line: [UUID] = newest.predecessors + [base.clusterID]
        if request.backup == nil,
            let other = backups.last(where: {
                $0.holds(request.scope) && !line.contains($0.clusterID) && !$0.predecessors.contains(base.clusterID)
            })
        {
            sourceWarnings.append(
                "The destination also has backups of another cluster, such as \(other.id). The option backup chooses one."
            )
        }
    }

    func drive() async throws {
        if try !context.current().isStaged(run.id), try context.current().formats >= .disasterRecovery {
            try await plan()
            if run.request.isDryRun { return }
        }
        let staged: RestoredSchema = try await stage()
        var loads: LoadResults = LoadResults()
        while true {
            guard let placement = try RestorePlacement(staged, in: try await run.change().metadata) else {
                run.note("waiting for a ring change to end; see nodetool ringchanges")
                try await context.host.time.sleep(for: .seconds(1))
                continue
            }
            let unloaded: [NodeID] = placement.unloaded(after: loads.shares)
            let due: [NodeID] = unloaded.filter {
                context.liveness.isAlive($0) && loads.outageCounts[$0, default: 0] < RestoreDriver.maximumOutageCount
            }
            try placement.requireReplicas(without: unloaded.filter { !due.contains($0) }, name: context.name)
            guard due.isEmpty else {
                try await load(on: due, placement, into: &loads)
                continue
            }
            do { return try await publish(staged, loads, placement) } catch is PlacementChanged { continue }
        }
    }

    /// Refuses a restore that conflicts or cannot fit, and ends a dry run.
    private func plan() async throws {
        run.note("planning")
        let live: ClusterMetadata = try context.current()
        let staged: RestoredSchema = try RestoredSchema(
            source.catalog, for: run.request, in: live, makeID: context.newID)
        var trial: ClusterMetadata = live
        let (changes, warnings): ([RestoreStep], [String]) = try merge.apply(staged, to: &trial)
        try await merge.succession.requireLoss(repository, context)
        let estimates: [(name: String, space: SpaceEstimate)]? = try await estimate(staged, live)
        let refusal: String? = estimates?.first { !$0.space.fits }.map {
            "The restore does not fit. Node \($0.name) \($0.space.text) Free disk space, or add nodes."
        }
        guard run.request.isDryRun else {
            if let refusal { throw BackupError.invalid(refusal) }
            for (name, space) in estimates ?? [] where space.mayNotFit { run.warn("Node \(name) \(space.text)") }
            return
        }
        let manifest: BackupManifest = source.contents.manifest
        var steps: [RestoreStep] =
            (estimates?.map { RestoreStep("space", "Node \($0.name) \($0.space.text)") } ?? [
                RestoreStep("space", "Unknown until the ring change has ended.")
            ]) + changes
        steps += (source.losses + sourceWarnings + warnings + source.contents.problems).map {
            RestoreStep("warning", $0)
        }
        var plan: [RestoreStep] = [
            RestoreStep(
                "time",
                "\(ArchiveLog.text(source.microseconds)), from backup \(manifest.id) of the cluster \(manifest.clusterName)."
            )
        ]
        var counts: [String: Int] = [:]
        for step in steps {
            counts[step.subject, default: 0] += 1
            if counts[step.subject] == RestoreDriver.stepsPerSubject {
                plan.append(RestoreStep(step.subject, "Further ones are not listed."))
            }
            if counts[step.subject, default: 0] < RestoreDriver.stepsPerSubject { plan.append(step) }
        }
        let verdict: String =
            refusal
            ?? (estimates?.contains(where: \.space.mayNotFit) == true
                ? "The restore may run out of disk space." : "The restore can start.")
        try await run.succeed(
            BackupJob.Outcome(
                message: "\(verdict) This dry run has changed nothing.", backup: manifest.id,
                warnings: refusal.map { [$0] } ?? [], plan: plan))
    }

    /// Asks the live replicas; nil during a ring change.
    private func estimate(_ staged: RestoredSchema, _ live: ClusterMetadata) async throws -> [(
        name: String, space: SpaceEstimate
    )]? {
        guard let placement = try RestorePlacement(staged, in: live) else { return nil }
        let nodes: [NodeID] = placement.shares.keys.filter(context.liveness.isAlive).sorted()
        try placement.requireReplicas(without: placement.shares.keys.filter { !nodes.contains($0) }, name: context.name)
        let division: DownloadDivision = try placement.division(among: Set(nodes), finished: [])
        var archived: Int = 0
        for log in source.archive?.sources ?? [] {
            archived &+=
                try await source.archive?.segments(of: log, in: repository).reduce(0) { $0 &+ $1.object.byteCount } ?? 0
        }
        var loads: LoadResults = LoadResults()
        let records: [NodeID: JSONValue] = try await results(of: nodes, &loads) { node in
            let share: RestorePlacement.Share = placement.shares[node] ?? [:]
            return NodeRestore.input(
                source, share, division.limited(to: share), ready: nil, estimate: min(archived, 1 << 42))
        }
        return try records.sorted { $0.key < $1.key }.map {
            (context.name(of: $0.key), try SpaceEstimate(json: $0.value))
        }
    }

    /// Records the backup, the archive plan and the staging tables, unless an earlier attempt has.
    private func stage() async throws -> RestoredSchema {
        let committed: ClusterMetadata = try await run.change { job, metadata in
            let staged: RestoredSchema =
                try metadata.staged(run.id)
                ?? RestoredSchema(source.catalog, for: run.request, in: metadata, makeID: context.newID)
            let backup: JSONValue = .id(source.contents.manifest.id)
            let plan: ArchivePlan? = try metadata.archivePlan(of: run.id)
            guard job.checkpoint == .null || job.checkpoint == backup, plan == nil || plan == source.archive else {
                throw BackupError.unavailable("An earlier attempt has chosen another backup or archive plan.")
            }
            var trial: ClusterMetadata = metadata
            try merge.apply(staged, to: &trial)
            job.checkpoint = backup
            try metadata.stage(staged, plan: source.archive, for: run.id)
        }.metadata
        guard let staged = try committed.staged(run.id) else { throw CancellationError() }
        return staged
    }

    private func load(on nodes: [NodeID], _ placement: RestorePlacement, into loads: inout LoadResults) async throws {
        run.note("downloading")
        let merges: Bool = try context.current().formats >= .rangeStates
        let finished: Set<NodeID> = Set(placement.shares.keys.filter { merges && context.liveness.isAlive($0) })
            .subtracting(placement.unloaded(after: loads.shares))
        var (nodes, ready): ([NodeID], [NodeID]) = (nodes, finished.sorted())
        let division: DownloadDivision = try placement.division(among: Set(nodes), finished: finished)
        func input(_ node: NodeID, ready: [NodeID]?) -> JSONValue {
            let share: RestorePlacement.Share = placement.shares[node] ?? [:]
            return NodeRestore.input(source, share, division.limited(to: share), ready: ready)
        }
        if merges, division.groups.contains(where: { $0.nodes.count > 1 }) {
            let records: [NodeID: JSONRecord] = try await perform(on: nodes, &loads) { input($0, ready: nil) }
            nodes = records.keys.sorted()
            ready += nodes.filter { records[$0]?["is_intact"]?.isTrue == true }
            run.note("merging the replicas")
        }
        for node in try await perform(on: nodes, &loads, { input($0, ready: ready) }).keys {
            loads.shares[node] = placement.shares[node]
        }
    }

    private func perform(on nodes: [NodeID], _ loads: inout LoadResults, _ input: (NodeID) -> JSONValue) async throws
        -> [NodeID: JSONRecord]
    {
        let records: [NodeID: JSONRecord] = try await results(of: nodes, &loads, input).mapValues { try JSONRecord($0) }
        for (node, record) in records {
            loads.byteCounts[node] = try record.integer("byte_count")
            loads.warnings.formUnion(try record.texts("warnings"))
            guard let lost = record["lost"] else { continue }
            for name in lost.members.map(\.name) {
                loads.lost[name] = try JSONRecord(lost).tokens(name).union(loads.lost[name] ?? .none)
            }
        }
        return records
    }

    /// Returns the results of the nodes that stayed up.
    private func results(of nodes: [NodeID], _ loads: inout LoadResults, _ input: (NodeID) -> JSONValue) async throws
        -> [NodeID: JSONValue]
    {
        var records: [NodeID: JSONValue] = [:]
        for (node, result) in zip(nodes, try await run.perform(on: nodes, input)) {
            switch result {
            case .success(let json): records[node] = json
            case .failure(let failure):
                guard failure.kind == .unavailable, !context.liveness.isAlive(node) else { throw failure }
                loads.outageCounts[node, default: 0] += 1
            }
        }
        return records
    }

    private func publish(_ staged: RestoredSchema, _ loads: LoadResults, _ placement: RestorePlacement) async throws {
        let absent: [NodeID] = placement.unloaded(after: loads.shares)
        let live: Schema = try context.current().schema
        let lease: IntentBarrier.Lease? = await context.consensus.intents.raise(
            on: staged.tables.compactMap { live.table($0.keyspace, $0.name)?.id }, timeout: .seconds(2))
        defer { context.consensus.intents.lift(lease) }
        let losses: [String] = losses(loads)
        var trial: ClusterMetadata = try context.current()
        var warnings: [String] = losses + sourceWarnings
        warnings += [
            source.partialWarning(beside: try context.current()), source.archive?.interruptionWarning,
        ].compactMap {
            $0
        }
        warnings += lease?.warnings ?? []
        warnings += try merge.apply(staged, to: &trial).warnings
        warnings += staged.viewWarnings(in: live)
        warnings += staged.feedWarnings(in: try context.current())
        warnings += absent.map {
            "Node \(context.name(of: $0)) was down. It fetches the restored rows from the other replicas when it returns."
        }
        warnings += source.contents.manifest.lastingWarnings + loads.warnings.subtracting(losses).sorted()
        let files: [BackupPart.File] = staged.sources.values.flatMap(source.replicas).flatMap(\.copy.files)
        let name: String = run.request.target.map { " as \($0.names.joined(separator: "."))" } ?? ""
        let outcome: BackupJob.Outcome = BackupJob.Outcome(
            message:
                "Restored \(losses.isEmpty ? "" : "part of ")the \(run.request.scope)\(name). "
                + "Its data is as of \(ArchiveLog.text(source.microseconds)).",
            backup: source.contents.manifest.id,
            byteCount: files.reduce(0) { $0 &+ $1.object.byteCount },
            transferredByteCount: loads.byteCounts.values.reduce(0, &+), warnings: warnings)
        try await run.succeed(outcome) { metadata in
            guard try RestorePlacement(staged, in: metadata)?.shares == placement.shares else {
                throw PlacementChanged()
            }
            try merge.apply(staged, to: &metadata)
            for node in absent { metadata.setUnloadedTables(staged.tables.map(\.id), of: node, job: run.id) }
            for node in metadata.members.filter({ $0.state == .left }).map(\.id) {
                for job in metadata.missedRestores(of: node) { metadata.setUnloadedTables([], of: node, job: job) }
            }
            // A lagging replica would serve reads from its partly loaded staging table.
            if !absent.isEmpty { metadata.fenceReplicas() }
        }
    }

    /// What a salvage lacks. The log gets all token ranges.
    private func losses(_ loads: LoadResults) -> [String] {
        var losses: [String] = source.losses + loads.warnings.filter { $0.hasPrefix(RestoreSource.lossPrefix) }.sorted()
        for (table, tokens) in loads.lost.sorted(by: { $0.key < $1.key }) where !tokens.isEmpty {
            let ranges: [String] = tokens.runs.map { "[\($0.lowerBound), \($0.upperBound)]" }
            let subject: String =
                "\(RestoreSource.lossPrefix) rows of \(table), or have outdated or deleted ones, in the token ranges "
            if ranges.count > 16 { run.warn(subject + ranges.joined(separator: ", ")) }
            losses.append(
                subject + ranges.prefix(16).joined(separator: ", ")
                    + (ranges.count > 16 ? ", and more that the log names." : "."))
        }
        return losses
    }
}
