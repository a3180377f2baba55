import Archiving
import DataModel
import Environment
import Primitives

extension ArchivePlan {
    typealias Loss = (hole: ArchiveCoverage.Hole, problem: String)
    typealias Segment = (span: Range<Int64>, object: StoredObject)

    /// How far a replay has come, so that another attempt continues it.
    final class Progress {
        /// The first time of each log that is not replayed.
        fileprivate(set) var next: [ArchiveKeys: Int64] = [:]
        fileprivate var losses: [Loss] = []
    }

    /// The limits on the segments that are fetched at once.
    private static let fetchCount: Int = 32
    private static let fetchByteCount: Int = 16 << 20

    /// Passes the archived mutations of some tables and token ranges to `apply`, with their original table IDs. Each
    /// mutation is passed once per replica that applied it.
    ///
    /// - Returns: a warning for each missing or corrupt segment.
    /// - Throws: if the other replicas do not cover those segments.
    @discardableResult
    func replay(
        _ repository: BackupRepository, tables neededTokens: [UUID: TokenRanges], progress: Progress = Progress(),
        salvages: Bool = false,
        _ apply: (ReplayBatch) async throws -> Void
    ) async throws -> [String] {
        var filter: ReplayFilter = ReplayFilter(catalog.tables, tokens: neededTokens, times: times)
        for source in sources where source.segmentsEnd > source.keys.start {
            for table in tables {
                let nodeCutoffs: [ArchivedTruncation.Cutoff] = table.cutoffs.filter { $0.node == source.keys.node }
                filter.setCutoffs(nodeCutoffs.map { ($0.tokens, $0.microseconds) }, of: table.id)
            }
            try await replay(source, filter, progress, repository, apply)
        }
        var warnings: [String] = progress.losses.map(\.problem)
        if try await !isCovered(despite: progress.losses, repository) {
            let spans: [Range<Int64>] = progress.losses.map(\.hole.span)
            let (first, last): (String, String) = (
                ArchiveLog.text(spans.map(\.lowerBound).min() ?? 0), ArchiveLog.text(spans.map(\.upperBound).max() ?? 0)
            )
            guard salvages else {
                throw BackupError.corrupt(
                    "Too few replicas have intact archive segments. Choose a time before \(first), or after a "
                        + "later backup. \(RestoreSource.salvageAdvice) " + warnings.prefix(5).joined(separator: " "))
            }
            warnings.insert(
                "\(RestoreSource.lossPrefix) writes to any table and token between \(first) and \(last).", at: 0)
        }
        return warnings
    }

    /// The segments of a log that the plan needs, by their start. A merged segment precedes those that it replaces.
    func segments(of source: Source, in repository: BackupRepository) async throws -> [Segment] {
        let all: [Segment] = try await repository.list(source.keys.folder).compactMap { object in
            ArchiveKeys.span(ofSegment: object.key).map { ($0, object) }
        }
        return all.filter { $0.span.overlaps(neededTimes(of: source)) }.sorted {
            ($0.span.lowerBound, $1.span.upperBound) < ($1.span.lowerBound, $0.span.upperBound)
        }
    }

    private func neededTimes(of source: Source) -> Range<Int64> {
        ((source.keys.start + 1)..<(max(source.keys.start, source.segmentsEnd) + 1)).clamped(to: times)
    }

    private func replay(
        _ source: Source, _ filter: ReplayFilter, _ progress: Progress, _ repository: BackupRepository,
        _ apply: (ReplayBatch) async throws -> Void
    ) async throws {
        let needed: Range<Int64> = neededTimes(of: source)
        var next: Int64 {
            get { progress.next[source.keys] ?? needed.lowerBound }
            set { progress.next[source.keys] = newValue }
        }
        if next >= needed.upperBound { return }
        var (listed, relistedAt): (ArraySlice<Segment>, Int64?) = (
            try await segments(of: source, in: repository)[...], nil
        )
        var corrupt: [String: String] = [:]
        while next < needed.upperBound {
            listed = listed.drop { $0.span.upperBound <= next }
            let group: [Segment] = ArchivePlan.group(of: listed, from: next, without: corrupt)
            let fetched: [Result<ArchiveSegment, BackupError>] = try await repository.host.map(
                group, width: group.count
            ) { _, object in
                do {
                    return .success(
                        try await ArchivePlan.segment(object.key, byteCount: object.byteCount, in: repository))
                } catch  where BackupError(error).kind == .corrupt { return .failure(BackupError(error)) }
            }
            for ((span, object), result) in zip(group, fetched) {
                if case .failure(let failure) = result { corrupt[object.key] = failure.description }
                guard case .success(var segment) = result, span.lowerBound <= next else { continue }
                try await filter.replay(&segment, key: object.key, of: repository, apply)
                next = span.upperBound
            }
            guard group.isEmpty else { continue }
            // The node may have merged the segments since the listing.
            guard exchange(&relistedAt, with: next) == next else {
                listed = try await segments(of: source, in: repository)[...]
                continue
            }
            let end: Int64 = listed.first { $0.span.lowerBound > next }?.span.lowerBound ?? needed.upperBound
            let problem: String? = listed.first.flatMap { $0.span.lowerBound <= next ? corrupt[$0.object.key] : nil }
            progress.losses.append(
                (
                    ArchiveCoverage.Hole(node: source.keys.node, span: next..<end),
                    problem ?? "The segment for \(ArchiveLog.text(next)) is missing from \(source.keys.folder)."
                ))
            next = end
        }
    }

    /// The next segments that follow one another without a hole.
    private static func group(of listed: ArraySlice<Segment>, from start: Int64, without corrupt: [String: String])
        -> [Segment]
    {
        var (group, end, byteCount): ([Segment], Int64, Int) = ([], start, 0)
        for segment in listed where segment.span.upperBound > end && corrupt[segment.object.key] == nil {
            guard segment.span.lowerBound <= end, group.count < fetchCount, byteCount < fetchByteCount else { break }
            group.append(segment)
            (end, byteCount) = (segment.span.upperBound, byteCount + segment.object.byteCount)
        }
        return group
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

    private func isCovered(despite losses: [Loss], _ repository: BackupRepository) async throws -> Bool {
        guard !losses.isEmpty, let keys = sources.first?.keys else { return true }
        let manifest: BackupManifest = try await repository.manifest(base)
        if let history = try await ArchiveIndex(repository, below: [keys.cluster, keys.archive]).histories.first {
            // Anything uploaded since the plan was made has not been replayed.
            let unread: [ArchiveCoverage.Hole] = history.logs.compactMap { log in
                let end: Int64 = sources.first { $0.keys == log.keys }?.end ?? log.keys.start
                guard end < log.end, log.end >= times.lowerBound else { return nil }
                return ArchiveCoverage.Hole(node: log.keys.node, span: (end + 1)..<(log.end + 1))
            }
            let holes: [ArchiveCoverage.Hole] = losses.map(\.hole) + unread
            return history.firstGap(after: manifest, in: scope, holes: holes).from >= times.upperBound
        }
        return false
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
