import AdminProtocol
import Cluster
import Primitives

/// The object keys of one node's archive log and its data (docs/formats/archive.md).
struct ArchiveKeys: Hashable, Sendable {
    let cluster: UUID
    let archive: UUID
    let node: NodeID
    /// The log covers times after this one.
    let start: Int64
    let unique: UUID

    static let logs: String = "archive/logs/"
    static let data: String = "archive/data/"

    private var path: String { "\(cluster)/\(archive)/\(node)/\(start)_\(unique)" }
    var log: String { "\(ArchiveKeys.logs)\(path).json" }
    var folder: String { "\(ArchiveKeys.data)\(path)/" }

    func segment(after: Int64, through: Int64) -> String { "\(folder)\(after)_\(through).segment" }

    func definition(_ digest: UUID) -> String { "\(folder)\(digest).definition" }

    static func digest(_ bytes: [UInt8]) -> UUID { .named(digest: MD5.digest(bytes)) }

    /// Returns the times that a segment covers; nil if the key is not a segment's.
    static func span(ofSegment key: String) -> Range<Int64>? {
        guard key.hasSuffix(".segment"), let name = key.dropLast(".segment".count).split(separator: "/").last else {
            return nil
        }
        let ends: [Int64] = name.split(separator: "_").compactMap(time)
        return ends.count == 2 && ends[0] < ends[1] ? (ends[0] + 1)..<(ends[1] + 1) : nil
    }

    private static func time(_ text: Substring) -> Int64? { Int64(text).flatMap { $0.magnitude < 1 << 60 ? $0 : nil } }
}

extension ArchiveKeys {
    /// Identifies the log that an object belongs to; nil for a foreign object.
    init?(_ key: String) {
        let parts: [Substring] = key.split { "/_.".contains($0) }
        guard parts.count >= 8, let start = ArchiveKeys.time(parts[5]) else { return nil }
        let ids: [UUID] = [2, 3, 4, 6].compactMap { UUID(text: String(parts[$0])) }
        guard ids.count == 4 else { return nil }
        self.init(cluster: ids[0], archive: ids[1], node: NodeID(ids[2]), start: start, unique: ids[3])
        guard key == log || key.hasPrefix(folder) && [".segment", ".definition"].contains(where: key.hasSuffix) else {
            return nil
        }
    }
}

extension BackupSchedule {
    /// Differs from the ID of every earlier schedule with the same name.
    var archiveID: UUID { BackupSchedule.archiveID(name, created: createdMicroseconds, scope, destination) }

    static func archiveID(_ name: String, created: Int64, _ scope: BackupScope, _ destination: BackupURL) -> UUID {
        ArchiveKeys.digest(Array("\(name) \(created) \(scope) \(destination)".utf8))
    }
}

extension JSONRecord {
    func archiveKeys(_ name: String) throws(MalformedReport) -> ArchiveKeys {
        guard let keys = ArchiveKeys(try text(name)) else {
            throw MalformedReport("The field \"\(name)\" is not a key.")
        }
        return keys
    }
}
