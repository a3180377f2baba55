import Archiving
import DataModel
import Environment
import Primitives

extension ArchivePlan {
    private typealias Loss = (hole: ArchiveCoverage.Hole, problem: String)

    /// Passes the archived mutations of some tables and token ranges to `apply`, with their original table IDs. Each
    /// mutation is passed once per replica that applied it.
    ///
    /// - Returns: a warning for each missing or corrupt segment.
    /// - Throws: if the other replicas do not cover those segments.
    @discardableResult
    func replay(
        _ repository: BackupRepository, tables neededTokens: [UUID: TokenRanges],
        _ apply: (ReplayBatch) async throws -> Void
    ) async throws -> [String] {
        var filter: ReplayFilter = ReplayFilter(catalog.tables, tokens: neededTokens, times: times)
        var losses: [Loss] = []
        for source in sources where source.segmentsEnd > source.keys.start {
            for table in tables {
                let nodeCutoffs: [ArchivedTruncation.Cutoff] = table.cutoffs.filter { $0.node == source.keys.node }
                filter.setCutoffs(nodeCutoffs.map { ($0.tokens, $0.microseconds) }, of: table.id)
            }
            losses += try await replay(source, filter, repository, apply)
        }
        try await requireCoverage(despite: losses, repository)
        return losses.map(\.problem)
    }

    private func replay(
        _ source: Source, _ filter: ReplayFilter, _ repository: BackupRepository,
        _ apply: (ReplayBatch) async throws -> Void
    ) async throws -> [Loss] {
        let needed: Range<Int64> = ((source.keys.start + 1)..<(source.segmentsEnd + 1)).clamped(to: times)
        let segments: [(span: Range<Int64>, object: StoredObject)] = try await repository.list(source.keys.folder)
            .compactMap { object in ArchiveKeys.span(ofSegment: object.key).map { ($0, object) } }
        var losses: [Loss] = []
        var next: Int64 = needed.lowerBound
        func skip(to time: Int64) {
            guard next < time else { return }
            let problem: String = "The segment for \(ArchiveLog.text(next)) is missing from \(source.keys.folder)."
            losses.append((ArchiveCoverage.Hole(node: source.keys.node, span: next..<time), problem))
        }
        for (span, object) in segments.sorted(by: { $0.span.lowerBound < $1.span.lowerBound })
        where span.overlaps(needed) {
            skip(to: span.lowerBound)
            next = span.upperBound
            var segment: ArchiveSegment
            do {
                segment = try await ArchivePlan.segment(object.key, byteCount: object.byteCount, in: repository)
            } catch {
                guard BackupError(error).kind == .corrupt else { throw error }
                losses.append((ArchiveCoverage.Hole(node: source.keys.node, span: span), "\(error)"))
                continue
            }
            try await filter.replay(&segment, key: object.key, of: repository, apply)
        }
        skip(to: needed.upperBound)
        return losses
    }

    static func segment(_ key: String, byteCount: Int, in repository: BackupRepository) async throws -> ArchiveSegment {
        try await repository.retrying {
            do {
                return try await ArchiveSegment(try await repository.get(key, byteCount), key: key)
            } catch ArchiveSegment.Defect.wrongChecksum {
                throw repository.corrupt(key, "has a wrong checksum")
            } catch ArchiveSegment.Defect.unknownFormat {
                throw repository.corrupt(key, "has an unknown format")
            }
        }
    }

    private func requireCoverage(despite losses: [Loss], _ repository: BackupRepository) async throws {
        guard !losses.isEmpty, let keys = sources.first?.keys else { return }
        let manifest: BackupManifest = try await repository.manifest(base)
        if let history = try await ArchiveIndex(repository, below: [keys.cluster, keys.archive]).histories.first {
            // Anything uploaded since the plan was made has not been replayed.
            let unread: [ArchiveCoverage.Hole] = history.logs.compactMap { log in
                let end: Int64 = sources.first { $0.keys == log.keys }?.end ?? log.keys.start
                guard end < log.end, log.end >= times.lowerBound else { return nil }
                return ArchiveCoverage.Hole(node: log.keys.node, span: (end + 1)..<(log.end + 1))
            }
            let holes: [ArchiveCoverage.Hole] = losses.map(\.hole) + unread
            if history.firstGap(after: manifest, in: scope, holes: holes).from >= times.upperBound { return }
        }
        let first: Int64 = losses.map(\.hole.span.lowerBound).min() ?? times.lowerBound
        throw BackupError.corrupt(
            "Too few replicas have intact archive segments. Choose a time before \(ArchiveLog.text(first)), or after a "
                + "later backup. " + losses.prefix(5).map(\.problem).joined(separator: " "))
    }
}

extension ReplayFilter {
    func replay(
        _ segment: inout ArchiveSegment, key: String, of repository: BackupRepository,
        _ apply: (ReplayBatch) async throws -> Void
    ) async throws {
        while true {
            let batch: ReplayBatch
            do {
                guard let selected = try nextBatch(of: &segment) else { return }
                batch = selected
            } catch { throw repository.corrupt(key, "is malformed (\(error))") }
            if !batch.isEmpty { try await apply(batch) }
            try Task.checkCancellation()
            await Task.yield()
        }
    }
}
