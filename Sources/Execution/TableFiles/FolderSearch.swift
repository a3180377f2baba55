import CassandraFiles
package import DataModel
package import Environment
import Primitives
import Storage

/// Files of tables that lie in one folder: of one table of Cassandra, or of any number of ours.
package struct FileFolder: Sendable {
    /// One SSTable of ours.
    package struct OwnFile: Sendable {
        package let path: String
        /// Those that count of it: more may have been merged, and deleted since.
        package let tokens: ClosedRange<Token>
    }

    package let path: String
    /// Data files of Cassandra.
    package var cassandra: [String] = []
    package var own: [OwnFile] = []
    /// Statements that make the tables: in the folder, or in the nearest one above it that was searched.
    package var schemaPath: String?

    var isEmpty: Bool { cassandra.isEmpty && own.isEmpty }

    /// Adds the SSTables among the folder's entries, and returns the other entries.
    fileprivate mutating func addSSTables(among names: [String], except leftovers: Set<String>) -> [String] {
        var others: [String] = []
        for name in names where !name.hasPrefix(".") {
            let file = CassandraFileName(name)
            // A legacy file is refused later. Skipping it would import a part of the table.
            if file?.isData ?? CassandraFileName.isLegacyData(name) {
                let prefix = String(name.dropLast(CassandraFileName.data.count))
                if !leftovers.contains(prefix) { cassandra.append("\(path)/\(name)") }
            } else if name.hasSuffix(".sst") {
                own.append(OwnFile(path: "\(path)/\(name)", tokens: CopyName.tokens(of: name)))
            } else if file == nil {
                others.append(name)
            }
        }
        return others
    }
}

/// Finds files of tables below what somebody names: a file, a snapshot, the folder of a table, a keyspace or a node.
package struct FolderSearch {
    package static let schemaName = "schema.cql"
    private static let folderLimit = 100_000
    private static let depthLimit = 16
    /// What is older than the live files beside it. It is searched when it is named. Keyspaces may have these names too.
    private static let asideNames: Set<String> = ["snapshots", "backups"]
    private static let systemNames: Set<String> = [
        "system", "system_auth", "system_cluster_metadata", "system_distributed", "system_schema", "system_traces",
    ]

    /// Whether Cassandra has made the keyspace by itself.
    static func isSystem(_ keyspace: String) -> Bool { systemNames.contains(keyspace) }

    private let disk: any Disk
    private var folders: [FileFolder] = []
    /// Snapshots of tables that had no rows.
    private var emptyTables: [FileFolder] = []
    private let withEmptyTables: Bool
    private var folderCount = 0
    private var snapshots: [String] = []
    /// Folders of snapshots or backups that were not searched, although no live files lie beside them.
    private var skipped: [String] = []
    /// Whether a data directory or a restored table was found. Snapshot links there only repeat the node's snapshots.
    private var ignoresLinks: Bool = false

    private init(_ disk: any Disk, withEmptyTables: Bool) {
        self.withEmptyTables = withEmptyTables
        self.disk = disk
    }

    /// - Parameter withEmptyTables: whether the snapshot of a table without rows counts, as a folder without files.
    ///   Snapshots are then checked against their manifests.
    /// - Throws: when there are none below one of the paths, with what is there instead.
    package static func folders(_ paths: [String], on disk: any Disk, withEmptyTables: Bool = false)
        async throws(FileProblem) -> [FileFolder]
    {
        var all: [FileFolder] = []
        for path in paths {
            var search = FolderSearch(disk, withEmptyTables: withEmptyTables)
            var path: Substring = path[...]
            while path.count > 1, path.hasSuffix("/") { path = path.dropLast() }
            try await search.start(String(path))
            all += search.folders + search.emptyTables
        }
        return all
    }

    private mutating func start(_ path: String) async throws(FileProblem) {
        let disk: any Disk = disk
        switch try await onDisk({ () throws(DiskError) in try await disk.kind(of: path) }) {
        case nil: throw FileProblem("\(path) does not exist.")
        case .file: try await take(file: path)
        case .directory:
            try await visit(path, schemaPath: nil, depth: 0)
            if withEmptyTables, !folders.isEmpty, let first = skipped.first {
                throw FileProblem(
                    "\(first) would be skipped. Name each directory to import, or move that one away.")
            }
            if ignoresLinks, folders.isEmpty { try await forgetLinkedSnapshots() }
            // Copies of a snapshot may have its folders around them.
            let isOneSnapshot: Bool = Set(snapshots.map { $0.split(separator: "/").last }).count == 1
            if folders.isEmpty, isOneSnapshot {
                for snapshot in snapshots { try await visit(snapshot, schemaPath: nil, depth: 1) }
            }
            guard folders.isEmpty else { return }
            guard snapshots.isEmpty || isOneSnapshot && !emptyTables.isEmpty else {
                throw FileProblem(
                    "There are no SSTables in \(path), but it contains several snapshots: name one of them, such as "
                        + "\(snapshots[0]).")
            }
            guard emptyTables.isEmpty else { return }
            throw FileProblem(
                "There are no SSTables in \(path): neither Cassandra's, such as nb-1-big-Data.db, nor Martlet's, such "
                    + "as 1.sst."
            )
        }
    }

    private mutating func forgetLinkedSnapshots() async throws(FileProblem) {
        let disk: any Disk = disk
        var kept: [String] = []
        for path in snapshots {
            let names: [String] = try await onDisk { () throws(DiskError) in try await disk.entries(of: path) }
            if !names.contains(where: LinkedSnapshot.isManifest) { kept.append(path) }
        }
        snapshots = kept
    }

    private mutating func take(file path: String) async throws(FileProblem) {
        let slash: String.Index = path.lastIndex(of: "/").map { path.index(after: $0) } ?? path.startIndex
        let (folder, name) = (String(path[..<slash]), String(path[slash...]))
        var found = FileFolder(path: folder.isEmpty ? "." : folder.count > 1 ? String(folder.dropLast()) : folder)
        if let file = CassandraFileName(name) {
            found.cassandra = [folder + file.other(CassandraFileName.data)]
        } else if CassandraFileName.isLegacyData(name) {
            found.cassandra = [path]
        } else if name.hasSuffix(".sst") {
            found.own = [FileFolder.OwnFile(path: path, tokens: CopyName.tokens(of: path))]
        } else {
            throw FileProblem("\(path) is not an SSTable.")
        }
        let (disk, schemaPath) = (disk, folder + FolderSearch.schemaName)
        if try await onDisk({ () throws(DiskError) in try await disk.kind(of: schemaPath) }) != nil {
            found.schemaPath = schemaPath
        }
        folders.append(found)
    }

    private mutating func visit(_ path: String, schemaPath: String?, depth: Int) async throws(FileProblem) {
        folderCount += 1
        guard folderCount <= FolderSearch.folderLimit, depth <= FolderSearch.depthLimit else {
            throw FileProblem("There are too many directories in \(path) to search: name the table directories.")
        }
        let disk: any Disk = disk
        let names: [String] = try await onDisk { () throws(DiskError) in try await disk.list(path) }
        var folder = FileFolder(path: path, schemaPath: schemaPath)
        let schema: String? =
            names.contains(FolderSearch.schemaName)
            ? FolderSearch.schemaName : names.first(where: LinkedSnapshot.isSchema)
        if let schema { folder.schemaPath = "\(path)/\(schema)" }
        if names.contains("layout") || names.contains(where: LinkedSnapshot.isManifest) { ignoresLinks = true }
        let leftovers: Set<String> = try await Transactions.leftovers(names, in: path, on: disk)
        let others: [String] = folder.addSSTables(among: names, except: leftovers)
        if others.contains("manifest") { folder.own = try await live(in: path) }
        let manifest: String? = withEmptyTables ? try manifestName(among: names, in: path) : nil
        if let manifest { try await requireListedFiles(of: manifest, in: path, names) }
        if !folder.isEmpty {
            folders.append(folder)
        } else if manifest != nil, schema != nil {
            emptyTables.append(folder)
        }
        var holdsSnapshots: Bool = depth == 0 && (path.hasSuffix("/snapshots") || path == "snapshots")
        if holdsSnapshots, try await isKeyspace(path) { holdsSnapshots = false }
        for name in others {
            let inner = "\(path)/\(name)"
            guard try await onDisk({ () throws(DiskError) in try await disk.kind(of: inner) }) == .directory else {
                continue
            }
            var isAside: Bool = FolderSearch.asideNames.contains(name)
            if isAside, folder.isEmpty, try await isKeyspace(inner) { isAside = false }
            // Incremental backups that were copied to lie beside a snapshot belong to it.
            if name == "backups", folder.isEmpty, CassandraFolderName(path) == nil,
                !names.contains("layout"), !names.contains("snapshots")
            {
                isAside = false
            }
            if holdsSnapshots {
                snapshots.append(inner)
            } else if isAside {
                let kept: [String] = try await onDisk { () throws(DiskError) in try await disk.list(inner) }
                snapshots += kept.map { "\(inner)/\($0)" }
                let isBesideLive: Bool =
                    names.contains("layout") || !folder.cassandra.isEmpty || CassandraFolderName(path) != nil
                if !kept.isEmpty, !isBesideLive { skipped.append(inner) }
            } else if !FolderSearch.systemNames.contains(name) {
                try await visit(inner, schemaPath: folder.schemaPath, depth: depth + 1)
            }
        }
    }

    /// Whether a folder holds table folders of Cassandra, `TABLE-ID`, and does not lie in one.
    private func isKeyspace(_ path: String) async throws(FileProblem) -> Bool {
        let parent: Substring = path.split(separator: "/").dropLast().last ?? ""
        guard CassandraFolderName(String(parent)) == nil else { return false }
        let disk: any Disk = disk
        let names: [String] = try await onDisk { () throws(DiskError) in try await disk.list(path) }
        for name in names where CassandraFolderName(name) != nil {
            let table: String = "\(path)/\(name)"
            guard try await onDisk({ () throws(DiskError) in try await disk.kind(of: table) }) == .directory else {
                continue
            }
            // The name alone does not tell: a snapshot of ours may have one of that form.
            let contents: [String] = try await onDisk { () throws(DiskError) in try await disk.list(table) }
            if contents.contains(where: { CassandraFileName($0) != nil || FolderSearch.asideNames.contains($0) }) {
                return true
            }
        }
        return false
    }

    /// The manifest of a table's snapshot; nil for any other folder.
    private func manifestName(among names: [String], in path: String) throws(FileProblem) -> String? {
        let linked: [String] = names.filter(LinkedSnapshot.isManifest)
        guard linked.count <= 1 else {
            throw FileProblem(
                "\(path) has the files of several backups, which together can bring deleted rows back. Fetch one backup "
                    + "into an empty directory with medusa download, and import that.")
        }
        // Beside a token map, manifest.json is Medusa's own and describes a whole node.
        return linked.first ?? (names.contains("tokenmap.json") ? nil : names.first { $0 == "manifest.json" })
    }

    /// Refuses a partial copy of a snapshot: a missing SSTable may have held the tombstones of rows in the others.
    private func requireListedFiles(of name: String, in path: String, _ names: [String]) async throws(FileProblem) {
        let manifest: String = try await disk.text(of: "\(path)/\(name)")
        if manifest.contains(LinkedSnapshot.incompleteMark) {
            throw FileProblem(
                "The snapshot in \(path) is incomplete: the table had corrupt or missing SSTables. Use another replica's, "
                    + "or remove \(name) to import what is there; deleted rows may come back then.")
        }
        let present: Set<String> = Set(names)
        for text in manifest.split(separator: "\"") where [".sst", "-Data.db", ".cql"].contains(where: text.hasSuffix) {
            // Cassandra also lists the files of indexes, which are in folders of their own and are not needed.
            if text.contains("/") || present.contains(String(text)) { continue }
            throw FileProblem(
                "The snapshot in \(path) is incomplete: its \(name) lists \(text), which is missing. Copy it again, "
                    + "or remove \(name) to import what is there; deleted rows may come back then.")
        }
    }

    /// The files of a shard that are live, by its manifest.
    private func live(in path: String) async throws(FileProblem) -> [FileFolder.OwnFile] {
        let file = ManifestFile(path: "\(path)/manifest", magic: ShardManifest.magic, disk: disk)
        do {
            guard let bytes = try await file.read() else { return [] }
            return try ShardManifest(decoding: bytes).tables.filter { !$0.isDropped }.flatMap(\.files).map { file in
                FileFolder.OwnFile(path: "\(path)/\(SSTableName.file(file.generation))", tokens: file.tokens)
            }
        } catch {
            throw FileProblem("The manifest in \(path) cannot be read: \(error).")
        }
    }
}

/// What Cassandra notes while it merges, in files such as `nb_txn_compaction_ID.log`: which files it makes and which it
/// then removes. Where it was stopped in between, or the folder was copied then, both may be there.
///
///     ADD:[PATH/nb-5-big-,0,8][checksum]      REMOVE:[…][…]      COMMIT:[,0,0][…]
private enum Transactions {
    /// The beginnings of names of files that do not count.
    static func leftovers(
        _ names: [String], in path: String, on disk: any Disk
    ) async throws(FileProblem) -> Set<String> {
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
