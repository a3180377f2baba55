import CassandraFiles
import DataModel
package import Environment
import Storage

/// The offline `martlet sstable` commands, which dump SSTables, verify them or print their statistics.
package struct SSTableTool: Sendable {
    package enum Action: String, Sendable, CaseIterable {
        case dump, verify, stats
    }

    private let disk: any Disk
    private let nowSeconds: Int64
    private let write: @Sendable (String) -> Void
    private let writeError: @Sendable (String) -> Void

    package init(
        disk: any Disk, nowSeconds: Int64, write: @escaping @Sendable (String) -> Void,
        writeError: @escaping @Sendable (String) -> Void
    ) {
        self.disk = disk
        self.nowSeconds = nowSeconds
        self.write = write
        self.writeError = writeError
    }

    /// Runs an action on each SSTable under `paths`.
    ///
    /// - Parameter schemaPath: a CQL file that defines the tables, used instead of the schema next to the SSTables.
    /// - Returns: the exit status: 0 on success, 1 if an SSTable has a problem, 2 if there are no SSTables.
    package func run(_ action: Action, _ paths: [String], schemaPath: String? = nil) async -> Int32 {
        var status: Int32 = 0
        do {
            var schema: SchemaText?
            if let schemaPath {
                schema = try SchemaText(try await disk.text(of: schemaPath), path: schemaPath)
            }
            let folders: [SSTableFolder] = try await FolderSearch.folders(paths, on: disk)
            let types: [String: [CQLType]] = schema == nil ? await columnTypes(in: folders) : [:]
            for file in folders.flatMap(\.splitByFile) {
                do {
                    let folderTypes: [CQLType] = types[file.path] ?? []
                    for table in try await FolderTable.tables(in: file, schema: schema, types: folderTypes, on: disk) {
                        for file in table.files {
                            do { try await run(action, file, of: table) } catch {
                                await file.close()
                                throw error
                            }
                            await file.close()
                        }
                    }
                } catch {
                    writeError("martlet sstable: \(SSTableTool.sentence(error))\n")
                    status = 1
                }
            }
        } catch {
            writeError("martlet sstable: \(SSTableTool.sentence(error))\n")
            return 2
        }
        return status
    }

    /// Returns the column types by directory. A Cassandra 3 `schema.cql` may need a type that only some SSTables
    /// describe.
    private func columnTypes(in folders: [SSTableFolder]) async -> [String: [CQLType]] {
        var types: [String: [CQLType]] = [:]
        for folder in folders where folder.schemaPath != nil {
            for path in folder.cassandra {
                // An unreadable SSTable is reported when it is processed.
                guard let file = try? await CassandraSSTable(path, disk: disk) else { continue }
                for type in file.header.types where !types[folder.path, default: []].contains(type) {
                    types[folder.path, default: []].append(type)
                }
            }
        }
        return types
    }

    private static func sentence(_ error: any Error) -> String {
        let text = "\(error)"
        return text.hasSuffix(".") ? text : text + "."
    }

    private func run(_ action: Action, _ file: TableFile, of table: FolderTable) async throws {
        switch action {
        case .dump: try await dump(file, table)
        case .verify: write("\(file.path): \(try await verify(file, table))\n")
        case .stats: write(SSTableTool.statistics(of: file, table.definition))
        }
    }

    private func dump(_ file: TableFile, _ table: FolderTable) async throws {
        let formatter = PartitionDumpFormatter(table.definition, nowSeconds: nowSeconds)
        try await read(file, table) { write(try formatter.line($0.bytes) + "\n") }
    }

    private func verify(_ file: TableFile, _ table: FolderTable) async throws -> String {
        switch file {
        case .martlet(let sstable):
            if let corruption = sstable.toleratedCorruption { throw corruption }
            try await sstable.verify()
            return "good, \(sstable.statistics.partitionCount) partitions, \(sstable.statistics.rowCount) rows"
        case .cassandra(let cassandra):
            try await cassandra.checkDigest()
            var counts = PieceCounts()
            try await read(file, table) { counts.add($0.counts) }
            return "good, \(counts.partitions) partitions, \(counts.rows) rows"
        }
    }

    private func read(
        _ file: TableFile, _ table: FolderTable, _ receive: (PartitionPiece) throws -> Void
    ) async throws {
        let source: any PieceSource = try await file.source(table.definition, droppedAt: table.droppedAt)
        do { while let piece = try await source.next() { try receive(piece) } } catch {
            await source.close()
            throw error
        }
        await source.close()
    }

    /// Formats the statistics with the labels of Cassandra's `sstablemetadata`.
    private static func statistics(of file: TableFile, _ table: TableDefinition) -> String {
        var lines: [(String, String)] = [("SSTable", file.path), ("Table", "\(table.keyspace).\(table.name)")]
        func seconds(_ value: Int64) -> String { value == .max || value == .min ? "never" : String(value) }
        switch file {
        case .martlet(let sstable):
            let metadata: SSTableStatistics = sstable.statistics
            lines += [
                ("Format", "martlet"), ("Bytes", "\(sstable.byteCount)"),
                ("Minimum timestamp", "\(metadata.minTimestamp)"), ("Maximum timestamp", "\(metadata.maxTimestamp)"),
                ("SSTable min local deletion time", seconds(metadata.minLocalDeletionSeconds)),
                ("SSTable max local deletion time", seconds(metadata.maxLocalDeletionSeconds)),
                ("SSTable Level", "\(metadata.level)"), ("Repaired at", "\(metadata.repairedAtSeconds)"),
                ("Partitions", "\(metadata.partitionCount)"), ("Rows", "\(metadata.rowCount)"),
                ("Cells", "\(metadata.cellCount)"), ("Tombstones", "\(metadata.tombstoneCount)"),
            ]
        case .cassandra(let cassandra):
            let metadata: CassandraStatistics = cassandra.statistics
            lines += [
                ("Format", "\(cassandra.name.version)-\(cassandra.name.format)"),
                ("Minimum timestamp", "\(metadata.minimumTimestamp)"),
                ("Maximum timestamp", "\(metadata.maximumTimestamp)"),
                ("SSTable min local deletion time", seconds(metadata.minimumDeletionSeconds)),
                ("SSTable max local deletion time", seconds(metadata.maximumDeletionSeconds)),
                ("Compression ratio", "\(metadata.compressionRatio)"), ("TTL min", "\(metadata.minimumTTL)"),
                ("TTL max", "\(metadata.maximumTTL)"), ("SSTable Level", "\(metadata.level)"),
                ("Repaired at", "\(metadata.repairedAt)"), ("Partitions", "\(metadata.partitionCount)"),
                ("Columns", (cassandra.header.statics + cassandra.header.regulars).map(\.name).joined(separator: ", ")),
            ]
        }
        return lines.map { "\($0): \($1)\n" }.joined() + "\n"
    }
}

extension SSTableFolder {
    /// One `SSTableFolder` per SSTable.
    fileprivate var splitByFile: [SSTableFolder] {
        cassandra.map { SSTableFolder(path: path, cassandra: [$0], schemaPath: schemaPath) }
            + martlet.map { SSTableFolder(path: path, martlet: [$0], schemaPath: schemaPath) }
    }
}
