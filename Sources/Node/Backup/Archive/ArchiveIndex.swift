import Environment
import Primitives

/// The archive logs of a destination. Reading them takes one request per node and day, however many segments exist.
struct ArchiveIndex {
    private(set) var histories: [ArchiveHistory] = []
    /// Why the logs of other clusters cannot be decrypted.
    private(set) var locked: [UUID: String] = [:]
    /// The corrupt logs, which count as gaps.
    private(set) var unreadable: [(key: String, reason: String)] = []

    /// - Parameters:
    ///   - path: empty, a cluster ID, or a cluster ID and an archive ID.
    ///   - since: omits the logs whose successor started before this time.
    init(_ repository: BackupRepository, below path: [UUID] = [], since: Int64 = .min) async throws {
        let folder: String = ArchiveKeys.logs + path.map { "\($0)/" }.joined()
        let listed: [(keys: ArchiveKeys, object: StoredObject)] = try await repository.list(folder).compactMap {
            object in
            ArchiveKeys(object.key).map { ($0, object) }
        }
        var logs: [String: [ArchiveLog]] = [:]
        for (index, (keys, object)) in listed.enumerated() {
            if let next = listed.dropFirst(index + 1).first?.keys, next.archive == keys.archive, next.node == keys.node,
                keys.start < next.start, next.start < since
            {
                continue
            }
            do {
                let log: ArchiveLog? = try await repository.unlessRemoved(object.key) {
                    try await repository.document(at: object.key)
                }
                guard let log else { continue }
                guard log.keys == keys else { throw repository.corrupt(object.key, "belongs under another key") }
                logs["\(keys.cluster)/\(keys.archive)", default: []].append(log)
            } catch let error as BackupError where error.kind == .corrupt {
                unreadable.append((object.key, error.description))
            } catch let error as LockedObject where path.isEmpty && keys.cluster != repository.clusterID {
                locked[keys.cluster] = error.description
            }
        }
        for (_, archiveLogs) in logs.sorted(by: { $0.key < $1.key }) {
            var history: ArchiveHistory = ArchiveHistory(archiveLogs)
            var seen: Set<UUID> = []
            for digest in history.versions.map(\.placement) where seen.insert(digest).inserted {
                guard let bytes = try await ArchiveIndex.definition(digest, of: archiveLogs, in: repository) else {
                    continue
                }
                // If the placement cannot be decoded, its times are reported as a gap with that cause.
                history.placements[digest] = try? ArchivePlacement(bytes: bytes)
            }
            histories.append(history)
        }
    }

    /// Reads a catalog or placement from the first log that has an intact copy; nil if none has.
    static func definition(_ digest: UUID, of logs: [ArchiveLog], in repository: BackupRepository) async throws
        -> [UInt8]?
    {
        for log in logs where log.versions.contains(where: { $0.catalog == digest || $0.placement == digest }) {
            do {
                return try await repository.read(log.keys.definition(digest)) { bytes in
                    guard ArchiveKeys.digest(bytes) == digest else { throw BackupError.corrupt("A digest is wrong.") }
                    return bytes
                }
            } catch {
                guard BackupError(error).kind == .corrupt else { throw error }
            }
        }
        return nil
    }
}
