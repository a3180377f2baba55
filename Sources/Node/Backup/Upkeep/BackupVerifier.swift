import AdminProtocol
import Cluster
import DataModel
import Environment

/// Reads a backup back, dividing the work among the live nodes, and decides whether it can be restored.
struct BackupVerifier {
    let run: JobRun
    let repository: BackupRepository

    func drive() async throws {
        let manifest: BackupManifest = try await repository.manifest(run.request.backup)
        do { try await verify(manifest) } catch  where BackupError(error).kind == .corrupt {
            let retry: Int64 = run.context.now + BackupSchedule.retryMicroseconds
            try await run.change { _, metadata in
                for var schedule in try metadata.schedules()
                where schedule.owns(manifest) && manifest.endedMicroseconds >= schedule.lastSuccessMicroseconds ?? 0 {
                    (schedule.corruptBackup, schedule.nextMicroseconds) = (
                        manifest.id, min(schedule.nextMicroseconds, retry)
                    )
                    metadata.store(schedule)
                }
            }
            throw error
        }
    }

    private func verify(_ manifest: BackupManifest) async throws {
        let contents: BackupContents = try await BackupContents(of: manifest, in: repository)
        let nodes: [NodeID] = run.context.liveMembers(in: try run.context.current())
        guard !nodes.isEmpty else { throw BackupError.unavailable("No node is up.") }
        let (findings, byteCount): ([JSONValue.Member], Int) = try await read(contents, on: nodes)
        let corrupt: Set<String> = Set(findings.map(\.name))
        var problems: [String] = contents.problems + findings.map(\.value.plainText)
        // Nodes of release 1.10 do not mark corrupt objects themselves.
        var notes: [String] = await repository.markCorrupt(corrupt.sorted()).map { [$0] } ?? []
        var warnings: [String] { manifest.lastingWarnings + notes + problems }
        for table in contents.catalog.tables {
            let uncovered: TokenRanges = try contents.uncovered(table, without: corrupt)
            if uncovered.isEmpty { continue }
            for warning in warnings { run.warn(warning) }
            throw BackupError.corrupt(
                "Backup \(manifest.id) has too few intact copies of \(table.keyspace).\(table.name) for "
                    + "\(uncovered.summary). Take a new backup. Missing or corrupt objects: \(problems.count). "
                    + warnings.prefix(10).joined(separator: " "))
        }
        do {
            problems += try await ArchiveVerifier(run: run, repository: repository, base: contents).problems()
        } catch let error as BackupError where error.kind == .corrupt {
            for warning in warnings { run.warn(warning) }
            throw BackupError.corrupt("Backup \(manifest.id) can be restored, but not every time after it. \(error)")
        }
        if contents.parts.flatMap(\.tail).contains(where: { corrupt.contains($0.key) }) {
            notes.append("\(BackupTail.warningPrefix), unless other replicas have recorded them.")
        }
        let message: String =
            problems.isEmpty
            ? "The backup is intact."
            : "Missing or corrupt objects: \(problems.count). The backup can still be restored from other copies."
        try await run.succeed(
            BackupJob.Outcome(
                message: message, backup: manifest.id, byteCount: manifest.byteCount,
                transferredByteCount: byteCount, warnings: warnings))
    }

    /// Has the nodes read all objects, in tasks of a limited size.
    private func read(_ contents: BackupContents, on nodes: [NodeID]) async throws -> ([JSONValue.Member], Int) {
        run.note("verifying")
        let (objects, step): ([BackupObject], Int) = (
            contents.parts.flatMap(\.objects), nodes.count * 5 * BackupRepository.filesPerList
        )
        var (findings, byteCount): ([JSONValue.Member], Int) = ([], 0)
        for start in stride(from: 0, to: objects.count, by: step) {
            var shares: [NodeID: [BackupObject]] = [:]
            for (index, object) in objects[start...].prefix(step).enumerated() {
                shares[nodes[index % nodes.count], default: []].append(object)
            }
            findings += try await run.perform(on: shares.keys.sorted()) {
                .record(["manifest": .string(contents.manifest.key), "objects": .reports(shares[$0] ?? [])])
            }.flatMap { try $0.get().members }
            byteCount += run.doneByteCount
        }
        return (findings, byteCount)
    }

    /// Returns what is wrong with each missing or corrupt object, by its key.
    static func perform(_ task: NodeTask) async throws -> JSONValue {
        do {
            _ = try await task.repository.get(task.input["manifest"].plainText, 1)
        } catch ObjectStoreError.notFound { throw task.unsharedDestination }
        let objects: [BackupObject] = try task.input["objects"].elements.map { try BackupObject(json: $0) }
        for object in objects { task.progress.expect(object.byteCount) }
        let findings: [[JSONValue.Member]] = try await task.context.host.map(objects, width: 2) { object in
            do {
                try await task.repository.download(object, throttle: task.throttle) { _, _ in }
                return []
            } catch {
                guard BackupError(error).kind == .corrupt else { throw error }
                return [JSONValue.Member(name: object.key, value: .string("\(error)"))]
            }
        }
        return .object(findings.flatMap(\.self))
    }
}
