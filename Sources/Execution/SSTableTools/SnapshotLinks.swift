package import DataModel
package import Environment
package import Primitives
import Query

/// Hard-links snapshots into Cassandra's directory layout, where backup tools such as Medusa look for them.
///
///     snapshots/TAG/KEYSPACE.TABLE-ID/          the snapshot
///     KEYSPACE/TABLE-ID/snapshots/TAG/          its links (`LinkedSnapshot`); this ID has no dashes
///     .snapshot-links/TAG/KEYSPACE.TABLE-ID/    an empty directory that records them
///
/// Only recorded links are ever removed, so files of Cassandra and restored files are safe. Calls must not overlap.
package struct SnapshotLinks: Sendable {
    private let dataDirectory: String
    private let disk: any Disk

    /// Appended to a keyspace's name if that name is in use. Keyspace names cannot contain a dash.
    static let suffix: String = "-keyspace"
    /// Names that the node may create in the data directory. Also, an import treats `manifest` as a shard's manifest,
    /// and Medusa restores `dse` outside the data directory.
    private static let reservedNames: Set<String> = [
        "audit", "backups", "commitlog", "dse", "hints", "import", "layout", "manifest", "metadata", "origin",
        "reserve",
        "snapshots",
    ]

    private var records: String { dataDirectory + "/.snapshot-links" }

    package init(in dataDirectory: String, on disk: any Disk) {
        self.dataDirectory = dataDirectory
        self.disk = disk
    }

    /// Links the tables of a snapshot, except system tables, which cannot be imported.
    ///
    /// - Parameters:
    ///   - incomplete: the tables that had corrupt or missing SSTables.
    ///   - configuredPaths: other paths that the node uses. They may be in the data directory, and need not exist yet.
    ///   - pause: called before each link.
    package func add(
        _ tables: [TableDefinition], ofSnapshot tag: String, incomplete: Set<UUID>, configuredPaths: [String],
        pause: () async throws -> Void
    ) async throws {
        let root: [Substring] = dataDirectory.split(separator: "/")
        var reserved: Set<String> = SnapshotLinks.reservedNames
        for parts in configuredPaths.map({ $0.split(separator: "/") }) where parts.starts(with: root) {
            if let name = parts.dropFirst(root.count).first { reserved.insert(String(name)) }
        }
        var keyspaceFolders: [String: String] = [:]
        var started: [(directory: String, contents: LinkedSnapshot)] = []
        // Directories shorten long table names, so they are found by ID.
        var stored: [UUID: Record] = [:]
        for name in try await disk.entries(of: "\(dataDirectory)/snapshots/\(tag)") {
            if let record = Record(tag: tag, name: name) { stored[record.id] = record }
        }
        // Manifests come first: Medusa uploads what it finds even if nodetool fails, and an import must notice the gaps.
        for table in tables where !SystemKeyspaceNames.isSystem(table.keyspace) {
            let keyspace: String = table.keyspace
            if keyspaceFolders[keyspace] == nil {
                let isFree: Bool = reserved.contains(keyspace) ? false : try await isAvailable(keyspace)
                keyspaceFolders[keyspace] = isFree ? keyspace : keyspace + SnapshotLinks.suffix
            }
            // A table that was dropped meanwhile is not in the snapshot.
            guard var record = stored[table.id] else { continue }
            record.folder = keyspaceFolders[keyspace] ?? keyspace
            let source: String = "\(dataDirectory)/\(record.snapshotPath)"
            let contents = try await LinkedSnapshot(
                of: source, isIncomplete: incomplete.contains(table.id), on: disk)
            started.append((try await begin(record, contents), contents))
        }
        for (directory, contents) in started {
            for file in contents.files {
                try await pause()
                try await disk.link(file.path, to: "\(directory)/\(file.name)")
            }
            for path in ancestry(of: directory) + [dataDirectory] { try await disk.syncDirectory(path) }
        }
    }

    /// Removes the links of all snapshots that no longer exist, however they were removed.
    package func prune() async throws {
        for tag in try await disk.entries(of: records) {
            for name in try await disk.entries(of: "\(records)/\(tag)") {
                guard let record = Record(tag: tag, name: name),
                    try await disk.kind(of: "\(dataDirectory)/\(record.snapshotPath)") == nil
                else { continue }
                let directory: String = "\(dataDirectory)/\(record.linksPath)"
                // Remove the manifest last, so that the files left by a crash do not look complete.
                let files: [String] = try await disk.entries(of: directory)
                for file in files.filter({ !LinkedSnapshot.isManifest($0) }) + files.filter(LinkedSnapshot.isManifest) {
                    try await disk.remove("\(directory)/\(file)")
                }
                try await removeEmptyDirectories(from: directory)
                try await removeEmptyDirectories(from: "\(records)/\(tag)/\(name)")
            }
        }
    }

    /// Whether an entry of the data directory is absent, or was created for the links of another snapshot.
    private func isAvailable(_ folder: String) async throws -> Bool {
        let path: String = "\(dataDirectory)/\(folder)"
        if try await disk.kind(of: path) == nil { return true }
        for tag in try await disk.entries(of: records) {
            if try await disk.entries(of: "\(records)/\(tag)").contains(where: { $0.hasPrefix(folder + ".") }) {
                return true
            }
        }
        return false
    }

    /// Records the links durably and writes their manifest.
    ///
    /// - Returns: their directory.
    private func begin(_ record: Record, _ contents: LinkedSnapshot) async throws -> String {
        let directory: String = "\(dataDirectory)/\(record.linksPath)"
        guard try await disk.kind(of: directory) == nil else {
            throw SSTableToolError("\(directory) already exists. Move it away, or use another snapshot name.")
        }
        try await disk.createDirectory("\(records)/\(record.tag)/\(record.name)")
        for path in ["\(records)/\(record.tag)", records, dataDirectory] { try await disk.syncDirectory(path) }
        try await disk.createDirectory(directory)
        let (name, bytes): (String, [UInt8]) = contents.manifest
        let file: any DiskFile = try await disk.open("\(directory)/\(name)", .create)
        try await file.closing {
            try await file.write(bytes, at: 0)
            try await file.sync()
        }
        return directory
    }

    /// Durably removes a directory and its parents, as long as they are empty.
    private func removeEmptyDirectories(from directory: String) async throws {
        for path in ancestry(of: directory) {
            guard try await disk.kind(of: path) != nil else { continue }
            guard try await disk.list(path).isEmpty else { return try await disk.syncDirectory(path) }
            try await disk.remove(path)
        }
        try await disk.syncDirectory(dataDirectory)
    }

    /// A directory and its parents below the data directory, innermost first.
    private func ancestry(of directory: String) -> [String] {
        let parts: [Substring] = directory.dropFirst(dataDirectory.count).split(separator: "/")
        return parts.indices.reversed().map { "\(dataDirectory)/\(parts[...$0].joined(separator: "/"))" }
    }
}

/// The links of one table in one snapshot. Paths are relative to the data directory.
private struct Record {
    let tag: String
    /// The keyspace, with `SnapshotLinks.suffix` if its name was taken.
    var folder: String
    private let table: String
    let id: UUID

    init?(tag: String, name: String) {
        let parts: [Substring] = name.dropLast(37).split(separator: ".")
        guard parts.count == 2, let id = UUID(text: String(name.suffix(36))) else { return nil }
        (self.tag, self.folder, self.table, self.id) = (tag, String(parts[0]), String(parts[1]), id)
    }

    var name: String { "\(folder).\(table)-\(id)" }
    var snapshotPath: String { "snapshots/\(tag)/\(folder.prefix { $0 != "-" }).\(table)-\(id)" }
    var linksPath: String { "\(folder)/\(table)-\(id.description.filter { $0 != "-" })/snapshots/\(tag)" }
}

extension Disk {
    /// The names in a directory; none if the path is missing or a file.
    func entries(of path: String) async throws(DiskError) -> [String] {
        try await kind(of: path) == .directory ? try await list(path) : []
    }
}
