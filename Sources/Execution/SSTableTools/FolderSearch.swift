import CassandraFiles
package import DataModel
package import Environment
import Storage

/// The SSTables in one directory: those of one Cassandra table, or of any number of Martlet tables.
package struct SSTableFolder: Sendable {
    /// A Martlet SSTable.
    package struct MartletFile: Sendable {
        package let path: String
        /// The visible tokens. Data outside them may have been compacted and deleted since.
        package let tokens: ClosedRange<Token>
        /// The tokens whose rows are from an earlier ownership, and are skipped.
        package var stale: TokenRanges = .none
        /// The visible stripe of a file that interleaved shards share.
        package var stripe: TokenStripe = .all
    }

    package let path: String
    /// The paths of Cassandra data files.
    package var cassandra: [String] = []
    package var martlet: [MartletFile] = []
    /// The CQL file that defines the tables, in this directory or its nearest searched ancestor.
    package var schemaPath: String?
    /// What the search has left out, although it may hold rows or tombstones.
    package var warnings: [String] = []

    var isEmpty: Bool { cassandra.isEmpty && martlet.isEmpty }

    /// Adds the SSTables among the directory's entries, and returns the other entries.
    fileprivate mutating func addSSTables(among names: [String], except leftovers: Set<String>) -> [String] {
        var others: [String] = []
        for name in names where !name.hasPrefix(".") {
            let file = CassandraFileName(name)
            // A legacy SSTable is rejected later. Skipping it would import only part of the table.
            if file?.isData ?? CassandraFileName.isLegacyData(name) {
                let prefix = String(name.dropLast(CassandraFileName.data.count))
                if !leftovers.contains(prefix) { cassandra.append("\(path)/\(name)") }
            } else if name.hasSuffix(".sst") {
                martlet.append(
                    MartletFile(
                        path: "\(path)/\(name)", tokens: SnapshotFileName.tokens(of: name),
                        stripe: SnapshotFileName.stripe(of: name)))
            } else if file == nil {
                others.append(name)
            }
        }
        return others
    }

    fileprivate mutating func readStaleTokens(on disk: any Disk) async throws(SSTableToolError) {
        for index in martlet.indices {
            let path: String = martlet[index].path + StaleTokensFile.suffix
            guard try await onDisk({ () throws(DiskError) in try await disk.kind(of: path) }) != nil else { continue }
            guard let tokens = StaleTokensFile.tokens(in: try await disk.text(of: path)) else {
                throw SSTableToolError(
                    "\(path) must have two tokens on each line, and 'end' on the last. Copy it again.")
            }
            martlet[index].stale = tokens
        }
    }
}

/// Finds the SSTables under a user-supplied path: a file, a snapshot, or the directory of a table, keyspace or node.
package struct FolderSearch {
    package static let schemaName = "schema.cql"
    private static let folderLimit = 100_000
    private static let depthLimit = 16
    /// The names of directories that hold older data than the live SSTables next to them. They are searched only if the
    /// user names them. Keyspaces may also have these names.
    private static let archiveNames: Set<String> = ["snapshots", "backups"]
    private static let packedSuffixes: [String] = [".tar", ".tgz", ".zip", ".7z", ".gz", ".bz2", ".xz", ".zst", ".lz4"]
    /// The automatic snapshots of Cassandra and ScyllaDB.
    private static let deletedPrefixes: [String] = ["truncated-", "dropped-", "pre-drop-"]
    private static let systemNames: Set<String> = [
        "system", "system_auth", "system_cluster_metadata", "system_distributed", "system_schema", "system_traces",
    ]

    /// Whether the keyspace is one of Cassandra's system keyspaces.
    static func isSystem(_ keyspace: String) -> Bool { systemNames.contains(keyspace) }

    private let disk: any Disk
    private var folders: [SSTableFolder] = []
    /// Snapshots of tables that had no rows.
    private var emptyTables: [SSTableFolder] = []
    private let withEmptyTables: Bool
    private var folderCount = 0
    private var snapshots: [String] = []
    /// Snapshot or backup directories that were not searched, although there are no live SSTables next to them.
    private var skipped: [String] = []
    /// Like `skipped`, but in a table's directory, where they may also be left from a TRUNCATE or DROP.
    private var omitted: [String] = []
    /// The snapshots that were taken for want of live SSTables, without being named.
    private var assumed: [String] = []
    /// Packed files, and snapshot directories without contents.
    private var unread: [(path: String, reason: String)] = []
    /// Whether a data directory or a restored table was found. Snapshot links there only repeat the node's snapshots.
    private var ignoresLinks: Bool = false

    private init(_ disk: any Disk, withEmptyTables: Bool) {
        self.withEmptyTables = withEmptyTables
        self.disk = disk
    }

    /// - Parameter withEmptyTables: whether to return the snapshot of an empty table, as a directory without SSTables.
    ///   Snapshots are then checked against their manifests, and their stale rows are skipped.
    /// - Throws: if a path contains no SSTables. The error describes what it contains instead.
    package static func folders(_ paths: [String], on disk: any Disk, withEmptyTables: Bool = false)
        async throws(SSTableToolError) -> [SSTableFolder]
    {
        var all: [SSTableFolder] = []
        var unread: [(path: String, reason: String)] = []
        var assumed: [String] = []
        for path in paths {
            var search = FolderSearch(disk, withEmptyTables: withEmptyTables)
            var path: Substring = path.replacing("/./", with: "/")[...]
            if path.hasSuffix("/.") { path = path.dropLast() }
            while path.count > 1, path.hasSuffix("/") { path = path.dropLast() }
            try await search.start(String(path))
            all += search.folders + search.emptyTables
            unread += search.unread
            assumed += search.assumed
        }
        if withEmptyTables { try reject(assumed, besideLiveTablesIn: all) }
        for (path, reason) in unread where !all.contains(where: { "\($0.path)/".hasPrefix(path + "/") }) {
            all[0].warnings.append("\(path) was skipped. \(reason)")
        }
        for index in all.indices where withEmptyTables { try await all[index].readStaleTokens(on: disk) }
        return all
    }

    /// In a live data directory, a table that has only a snapshot was truncated or dropped.
    private static func reject(_ snapshots: [String], besideLiveTablesIn folders: [SSTableFolder])
        throws(SSTableToolError)
    {
        let tables: [[Substring]] = folders.filter { !$0.cassandra.isEmpty }.map { $0.path.split(separator: "/") }
        let roots: Set<[Substring]> = Set(
            tables.filter { CassandraFolderName(String($0.last ?? "")) != nil }.map { Array($0.dropLast(2)) })
        if let snapshot = snapshots.first(where: { roots.contains(Array($0.split(separator: "/").dropLast(4))) }) {
            throw SSTableToolError(
                "\(snapshot) may hold rows from before a TRUNCATE or DROP. Name it to import them, or leave it out.")
        }
    }

    private mutating func start(_ path: String) async throws(SSTableToolError) {
        let disk: any Disk = disk
        switch try await onDisk({ () throws(DiskError) in try await disk.kind(of: path) }) {
        case nil: throw SSTableToolError("\(path) does not exist.")
        case .file: try await addFile(file: path)
        case .directory:
            try await visit(path, schemaPath: nil, depth: 0)
            if ignoresLinks, folders.isEmpty { try await dropLinkedSnapshots() }
            // A copied snapshot may still be nested in its original directories.
            let isOneSnapshot: Bool = Set(snapshots.map { $0.split(separator: "/").last }).count == 1
            if folders.isEmpty, isOneSnapshot {
                (skipped, omitted, assumed) = ([], [], snapshots)
                for snapshot in snapshots {
                    if CassandraFolderName(snapshot) != nil,
                        Self.deletedPrefixes.contains(where: { snapshot.contains("/snapshots/\($0)") })
                    {
                        throw SSTableToolError(
                            "\(snapshot) holds rows from before a TRUNCATE or DROP. Name it to import them, or leave it out."
                        )
                    }
                    try await visit(snapshot, schemaPath: nil, depth: 1)
                }
            }
            guard folders.isEmpty else {
                if withEmptyTables, let first = skipped.first {
                    throw SSTableToolError(
                        "\(first) would be skipped. Name each directory to import, or move that one away.")
                }
                for path in omitted where !ignoresLinks {
                    unread.append(
                        (
                            path,
                            "Its table has no live SSTables there. Name it too, unless it predates a TRUNCATE or DROP."
                        ))
                }
                return
            }
            if let backups = omitted.first(where: { $0.hasSuffix("/backups") }) {
                throw SSTableToolError(
                    "There are no live SSTables in \(path). Name one snapshot of each table together with its incremental "
                        + "backups, such as \(backups).")
            }
            guard snapshots.isEmpty || isOneSnapshot && !emptyTables.isEmpty else {
                throw SSTableToolError(
                    "There are no SSTables in \(path), but it contains several snapshots: name one of them, such as "
                        + "\(snapshots[0]).")
            }
            guard emptyTables.isEmpty else { return }
            throw SSTableToolError(
                "There are no SSTables in \(path): neither Cassandra's, such as nb-1-big-Data.db, nor Martlet's, such "
                    + "as 1.sst."
            )
        }
    }

    private mutating func dropLinkedSnapshots() async throws(SSTableToolError) {
        let disk: any Disk = disk
        var kept: [String] = []
        for path in snapshots {
            let names: [String] = try await onDisk { () throws(DiskError) in try await disk.entries(of: path) }
            if !names.contains(where: LinkedSnapshot.isManifest) { kept.append(path) }
        }
        snapshots = kept
    }

    private mutating func addFile(file path: String) async throws(SSTableToolError) {
        let slash: String.Index = path.lastIndex(of: "/").map { path.index(after: $0) } ?? path.startIndex
        let (folder, name) = (String(path[..<slash]), String(path[slash...]))
        var found = SSTableFolder(path: folder.isEmpty ? "." : folder.count > 1 ? String(folder.dropLast()) : folder)
        if let file = CassandraFileName(name) {
            found.cassandra = [folder + file.sibling(CassandraFileName.data)]
        } else if CassandraFileName.isLegacyData(name) {
            found.cassandra = [path]
        } else if name.hasSuffix(".sst") {
            found.martlet = [
                SSTableFolder.MartletFile(
                    path: path, tokens: SnapshotFileName.tokens(of: path), stripe: SnapshotFileName.stripe(of: path))
            ]
        } else {
            throw SSTableToolError("\(path) is not an SSTable.")
        }
        let (disk, schemaPath) = (disk, folder + FolderSearch.schemaName)
        if try await onDisk({ () throws(DiskError) in try await disk.kind(of: schemaPath) }) != nil {
            found.schemaPath = schemaPath
        }
        folders.append(found)
    }

    private mutating func visit(_ path: String, schemaPath: String?, depth: Int) async throws(SSTableToolError) {
        folderCount += 1
        guard folderCount <= FolderSearch.folderLimit, depth <= FolderSearch.depthLimit else {
            throw SSTableToolError("There are too many directories in \(path) to search: name the table directories.")
        }
        let disk: any Disk = disk
        let names: [String] = try await onDisk { () throws(DiskError) in try await disk.list(path) }
        var folder = SSTableFolder(path: path, schemaPath: schemaPath)
        let schema: String? =
            names.contains(FolderSearch.schemaName)
            ? FolderSearch.schemaName : names.first(where: LinkedSnapshot.isSchema)
        if let schema { folder.schemaPath = "\(path)/\(schema)" }
        if names.contains("layout") || names.contains(where: LinkedSnapshot.isManifest) { ignoresLinks = true }
        let leftovers: Set<String> = try await CassandraTransactionLogs.leftovers(names, in: path, on: disk)
        let others: [String] = folder.addSSTables(among: names, except: leftovers)
        if others.contains("manifest") { folder.martlet = try await liveSSTables(in: path) }
        let manifest: String? = withEmptyTables ? try manifestName(among: names, in: path) : nil
        if let manifest { try await requireListedFiles(of: manifest, in: path, names) }
        if withEmptyTables { try requireDataFiles(among: names, in: path, except: leftovers) }
        if !folder.isEmpty {
            folders.append(folder)
        } else if manifest != nil, schema != nil {
            emptyTables.append(folder)
        }
        noteUnread(others, in: path, hasContents: !folder.isEmpty || manifest != nil)
        if depth == 1, names.isEmpty, !ignoresLinks, CassandraFolderName(path) == nil, !path.hasSuffix("/lost+found") {
            unread.append((path, "It is empty, so the copy may be incomplete."))
        }
        try await descend(into: others, of: folder, manifest: manifest, depth: depth)
    }

    private mutating func descend(into names: [String], of folder: SSTableFolder, manifest: String?, depth: Int)
        async throws(SSTableToolError)
    {
        let (disk, path): (any Disk, String) = (disk, folder.path)
        var holdsSnapshots: Bool = depth == 0 && (path.hasSuffix("/snapshots") || path == "snapshots")
        if holdsSnapshots, try await isKeyspace(path) { holdsSnapshots = false }
        for name in names {
            let childPath = "\(path)/\(name)"
            let kind: DiskEntryKind? = try await onDisk { () throws(DiskError) in try await disk.kind(of: childPath) }
            if kind == nil, withEmptyTables {
                throw SSTableToolError(
                    "\(childPath) is a broken link, or was just removed. Repair it, or move it away.")
            }
            guard kind == .directory else { continue }
            var isArchive: Bool = FolderSearch.archiveNames.contains(name)
            if isArchive, folder.isEmpty, try await isKeyspace(childPath) { isArchive = false }
            // Incremental backups that were copied next to a snapshot belong to it.
            if name == "backups", folder.isEmpty, CassandraFolderName(path) == nil,
                !names.contains("layout"), !names.contains("snapshots")
            {
                isArchive = false
            }
            if holdsSnapshots {
                snapshots.append(childPath)
            } else if isArchive {
                let kept: [String] = try await onDisk { () throws(DiskError) in try await disk.list(childPath) }
                snapshots += kept.map { "\(childPath)/\($0)" }
                let isBesideLive: Bool =
                    names.contains("layout") || !folder.cassandra.isEmpty || CassandraFolderName(path) != nil
                if kept.isEmpty { continue }
                if !isBesideLive || name == "backups" && manifest == "manifest.json" { skipped.append(childPath) }
                if folder.isEmpty, !names.contains("layout") { omitted.append(childPath) }
            } else if !Self.isSystem(name),
                Snapshot.parts(of: name)?.keyspace != "system"
            {
                try await visit(childPath, schemaPath: folder.schemaPath, depth: depth + 1)
            }
        }
    }

    private mutating func noteUnread(_ names: [String], in path: String, hasContents: Bool) {
        for name in names where Self.packedSuffixes.contains(where: name.hasSuffix) {
            unread.append(("\(path)/\(name)", "If it holds further SSTables, unpack it and import again."))
        }
        let parts: [Substring] = path.split(separator: "/")
        let isSnapshot: Bool =
            parts.dropLast().last == "snapshots" || Snapshot.parts(of: String(parts.last ?? "")) != nil
        if isSnapshot, !hasContents, names.allSatisfy({ $0 == Self.schemaName }) {
            unread.append((path, "It has neither SSTables nor a manifest, so the copy may be incomplete."))
        }
    }

    /// Whether a directory contains Cassandra table directories (`TABLE-ID`) and is not itself inside one.
    private func isKeyspace(_ path: String) async throws(SSTableToolError) -> Bool {
        let parent: Substring = path.split(separator: "/").dropLast().last ?? ""
        guard CassandraFolderName(String(parent)) == nil else { return false }
        let disk: any Disk = disk
        let names: [String] = try await onDisk { () throws(DiskError) in try await disk.list(path) }
        for name in names where CassandraFolderName(name) != nil {
            let table: String = "\(path)/\(name)"
            guard try await onDisk({ () throws(DiskError) in try await disk.kind(of: table) }) == .directory else {
                continue
            }
            // The name alone is not enough, because a Martlet snapshot may have a name of that pattern.
            let contents: [String] = try await onDisk { () throws(DiskError) in try await disk.list(table) }
            if contents.contains(where: { CassandraFileName($0) != nil || FolderSearch.archiveNames.contains($0) }) {
                return true
            }
        }
        return false
    }

    /// Returns the manifest name if the directory is a table's snapshot, or nil.
    private func manifestName(among names: [String], in path: String) throws(SSTableToolError) -> String? {
        let linked: [String] = names.filter(LinkedSnapshot.isManifest)
        guard linked.count <= 1 else {
            throw SSTableToolError(
                "\(path) has the files of several backups, which together can bring deleted rows back. Fetch one backup "
                    + "into an empty directory with medusa download, and import that.")
        }
        // Next to a token map, manifest.json is Medusa's own and describes an entire node.
        return linked.first ?? (names.contains("tokenmap.json") ? nil : names.first { $0 == "manifest.json" })
    }

    /// Rejects components without their data file, which may have held tombstones for rows in the others.
    private func requireDataFiles(among names: [String], in path: String, except leftovers: Set<String>)
        throws(SSTableToolError)
    {
        let present: Set<String> = Set(names)
        for file in names.compactMap(CassandraFileName.init) where !leftovers.contains(file.sibling("")) {
            // Cassandra writes these later, so they can outlive a compacted SSTable.
            if ["Summary", "SAI", "SI_"].contains(where: file.component.hasPrefix) { continue }
            let data: String = file.sibling(CassandraFileName.data)
            if present.contains(data) { continue }
            throw SSTableToolError(
                "\(path)/\(data) is missing. Copy or unpack it, or remove that SSTable's other files; deleted rows may come back then."
            )
        }
    }

    /// Rejects a partial copy of a snapshot, because a missing SSTable may have held tombstones for rows in the others.
    private func requireListedFiles(of name: String, in path: String, _ names: [String]) async throws(SSTableToolError)
    {
        let manifest: String = try await disk.text(of: "\(path)/\(name)")
        if manifest.contains(LinkedSnapshot.incompleteMark) {
            throw SSTableToolError(
                "The snapshot in \(path) is incomplete: the table had corrupt or missing SSTables. Use another replica's, "
                    + "or remove \(name) to import what is there; deleted rows may come back then.")
        }
        guard let last = manifest.last(where: { !$0.isWhitespace }), "]}".contains(last) else {
            throw SSTableToolError("\(path)/\(name) is truncated. Copy the snapshot again.")
        }
        let present: Set<String> = Set(names)
        for text in manifest.split(separator: "\"")
        where [".sst", "-Data.db", ".cql", StaleTokensFile.suffix].contains(where: text.hasSuffix) {
            // Cassandra also lists index SSTables, which are in subdirectories and are not needed.
            if text.contains("/") || present.contains(String(text)) { continue }
            throw SSTableToolError(
                "The snapshot in \(path) is incomplete: its \(name) lists \(text), which is missing. Copy it again, "
                    + "or remove \(name) to import what is there; deleted rows may come back then.")
        }
    }

    /// Returns a shard's live SSTables according to its manifest.
    private func liveSSTables(in path: String) async throws(SSTableToolError) -> [SSTableFolder.MartletFile] {
        let file = ManifestFile(path: "\(path)/manifest", magic: ShardManifest.magic, disk: disk)
        do {
            guard let bytes = try await file.read() else { return [] }
            return try ShardManifest(decoding: bytes).tables.filter { !$0.isDropped }.flatMap { table in
                // As in a snapshot, these ranges have missed later deletions.
                let unneeded: TokenRanges = table.states.tokens { !$0.isNeeded }
                return table.files.map { file in
                    SSTableFolder.MartletFile(
                        path: "\(path)/\(SSTableName.file(file.generation))", tokens: file.tokens,
                        stale: file.discarded.union(unneeded), stripe: file.stripe)
                }
            }
        } catch {
            throw SSTableToolError("The manifest in \(path) cannot be read: \(error).")
        }
    }
}

/// Reads Cassandra's transaction logs, such as `nb_txn_compaction_ID.log`, which list the SSTables that a compaction
/// adds and removes. Both sets may exist if Cassandra was stopped, or the directory was copied, during the compaction.
///
///     ADD:[PATH/nb-5-big-,0,8][checksum]      REMOVE:[…][…]      COMMIT:[,0,0][…]
private enum CassandraTransactionLogs {
    /// Returns the name prefixes of the SSTables to ignore.
    static func leftovers(
        _ names: [String], in path: String, on disk: any Disk
    ) async throws(SSTableToolError) -> Set<String> {
        var leftovers: Set<String> = []
        for name in names where name.hasSuffix(".log") && name.contains("_txn_") {
            let lines: [Substring] = try await disk.text(of: "\(path)/\(name)").split(whereSeparator: \.isNewline)
            let isCommitted: Bool = lines.contains { $0.hasPrefix("COMMIT:") }
            for line in lines where line.hasPrefix(isCommitted ? "REMOVE:[" : "ADD:[") {
                let file: Substring = line.drop { $0 != "[" }.dropFirst().prefix { $0 != "," }
                let prefix = String(file.split(separator: "/").last ?? "")
                // Early releases of Cassandra 3 omit the last dash (CASSANDRA-13294).
                leftovers.insert(prefix.hasSuffix("-") ? prefix : prefix + "-")
            }
        }
        return leftovers
    }
}
