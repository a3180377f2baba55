import Archiving
import Cluster
import Environment
import Logging

/// Replaces runs of a node's small segments with one object each. Confined to loop 0; `Sendable` is unchecked for that reason.
final class SegmentMerger: @unchecked Sendable {
    private let context: BackupContext
    /// Consecutive segments of one log.
    private var run: (keys: ArchiveKeys?, segments: [StoredObject]) = (nil, [])
    let tasks: TaskSet

    /// Five minutes at the default interval.
    private static let countLimit: Int = 60
    private static let byteLimit: Int = 4 << 20
    /// Fewer segments are not worth the traffic.
    private static let leastCount: Int = 8

    init(_ context: BackupContext) { (self.context, self.tasks) = (context, TaskSet(context.host)) }

    /// Called once the log has committed a segment.
    func add(_ segment: StoredObject, of keys: ArchiveKeys, in repository: BackupRepository) {
        guard let formats = context.metadata.current?.formats, formats >= .disasterRecovery else { return }
        defer { run = (keys, run.segments + [segment]) }
        guard
            run.keys != keys || run.segments.count >= SegmentMerger.countLimit
                || run.segments.reduce(segment.byteCount, { $0 + $1.byteCount }) > SegmentMerger.byteLimit
        else { return }
        let segments: [StoredObject] = exchange(&run.segments, with: [])
        guard let former = run.keys, segments.count >= SegmentMerger.leastCount, tasks.count == 0 else { return }
        tasks.start("merge archive segments") { [self] in
            do { try await SegmentMerger.merge(segments, of: former, in: repository) } catch {
                context.log.debug(
                    "Cannot merge archive segments; they stay as they are", metadata: ["reason": "\(error)"])
            }
        }
    }

    private static func merge(_ segments: [StoredObject], of keys: ArchiveKeys, in repository: BackupRepository)
        async throws
    {
        let spans: [Range<Int64>] = segments.compactMap { ArchiveKeys.span(ofSegment: $0.key) }
        guard let first = spans.first, let last = spans.last,
            zip(spans, spans.dropFirst()).allSatisfy({ $0.upperBound == $1.lowerBound })
        else { return }
        var blocks: [[UInt8]] = try await repository.host.map(segments, width: 4) {
            try await ArchivePlan.segment($0.key, byteCount: $0.byteCount, in: repository).blocks
        }
        let key: String = keys.segment(after: first.lowerBound - 1, through: last.upperBound - 1)
        let merged: BackupObject = try await repository.put(key, await ArchiveSegment.encode(&blocks, key: key))
        _ = try await repository.read(merged)
        _ = try await repository.host.map(segments, width: 4) { try await repository.delete($0.key) }
    }
}
