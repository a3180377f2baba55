import Cluster
import DataModel
import Environment
import Primitives
import Storage

extension ArchivePlan {
    /// Which mutations of a table are replayed from one node's segments.
    private struct Filter {
        let tokens: TokenRanges
        let incarnation: UInt64
        var cutoffs: [ArchivedTruncation.Cutoff] = []
    }

    private typealias Loss = (hole: ArchiveCoverage.Hole, problem: String)

    /// Passes the archived mutations of some tables and token ranges to `apply`, with their original table IDs. Each
    /// mutation is passed once per replica that applied it.
    ///
    /// - Returns: a warning for each missing or corrupt segment.
    /// - Throws: if the other replicas do not cover those segments.
    @discardableResult
    func replay(
        _ repository: BackupRepository, tables wanted: [UUID: TokenRanges], _ apply: ([[UInt8]]) async throws -> Void
    ) async throws -> [String] {
        var filters: [UUID: Filter] = [:]
        for table in catalog.tables {
            filters[table.id] = wanted[table.id].map { Filter(tokens: $0, incarnation: table.incarnation) }
        }
        var losses: [Loss] = []
        for source in sources where source.segmentsEnd > source.keys.start {
            for table in tables { filters[table.id]?.cutoffs = table.cutoffs.filter { $0.node == source.keys.node } }
            losses += try await replay(source, filters, repository, apply)
        }
        try await requireCoverage(despite: losses, repository)
        return losses.map(\.problem)
    }

    private func replay(
        _ source: Source, _ filters: [UUID: Filter], _ repository: BackupRepository,
        _ apply: ([[UInt8]]) async throws -> Void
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
                segment = try await ArchiveSegment.read(object, in: repository)
            } catch {
                guard BackupError(error).kind == .corrupt else { throw error }
                losses.append((ArchiveCoverage.Hole(node: source.keys.node, span: span), "\(error)"))
                continue
            }
            while true {
                let mutations: [[UInt8]]
                do {
                    guard let records = try segment.nextBlock() else { break }
                    mutations = try records.filter { try isReplayed($0, filters) }.map(\.mutation)
                } catch { throw repository.corrupt(object.key, "is malformed (\(error))") }
                if !mutations.isEmpty { try await apply(mutations) }
                try Task.checkCancellation()
                await Task.yield()
            }
        }
        skip(to: needed.upperBound)
        return losses
    }

    private func isReplayed(_ record: ArchiveSegment.Record, _ filters: [UUID: Filter]) throws(DecodingError) -> Bool {
        let mutation: [UInt8] = record.mutation
        let head: MutationReader = try MutationReader(mutation.span.bytes)
        let token: Token = head.token
        guard times.contains(record.microseconds), let filter = filters[head.table] else { return false }
        return filter.incarnation == record.incarnation && filter.tokens.contains(token)
            && !filter.cutoffs.contains { record.microseconds < $0.microseconds && $0.tokens.contains(token) }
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
