import AdminProtocol
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage

/// The routes that flush, compact, verify and rewrite SSTables.
struct SSTableRoutes: Sendable {
    let source: ServiceSource<any SSTableRouteServices>
    let time: any TimeSource
    let operations: Operations

    init(_ lifecycle: NodeLifecycle, time: any TimeSource, operations: Operations) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.operations = operations
    }

    var routes: [AdminRoute] {
        [
            .work("/flush") { (request) throws(AdminFailure) in try self.flush(request) },
            .work("/compact") { (request) throws(AdminFailure) in try self.compact(request) },
            .work("/garbagecollect") { (request) throws(AdminFailure) in
                try self.eachTable("garbagecollect", request, .merge) { engine, table in
                    try await engine.collectGarbage(table: table.id)
                }
            },
            .work("/rebuild_index") { (request) throws(AdminFailure) in try self.rebuildIndexes(request) },
            .work("/verify") { (request) throws(AdminFailure) in try self.verify(request) },
            .work("/scrub") { (request) throws(AdminFailure) in try self.scrub(request) },
            .get("/verify/status") { (_) throws(AdminFailure) in try await self.corruptionStatus() },
            .work("/upgradesstables") { (request) throws(AdminFailure) in
                let all: Bool = request.flag("all")
                return try self.eachTable("upgradesstables", request, all ? .all : .olderFormats) { engine, table in
                    _ = try await engine.rewrite(table: table.id, onlyOlderFormats: !all, as: .upgrade)
                }
            },
            .get("/sstables") { (request) throws(AdminFailure) in try await self.files(request) },
            .post("/stop") { (request) throws(AdminFailure) in try await self.stopCompactions(request) },
        ]
    }

    /// Starts an operation that processes the chosen tables one at a time.
    private enum Rewrite { case merge, all, olderFormats }

    /// - Parameter rewrite: what the command does to whole tables, so that it does not stop halfway for lack of space.
    private func eachTable(
        _ name: String, _ request: HTTPRequest, _ rewrite: Rewrite?,
        _ body: @escaping @Sendable (StorageEngine, TableDefinition) async throws -> Void
    ) throws(AdminFailure) -> Job {
        let engine: StorageEngine = try source.current().services.engine
        let tables: [TableDefinition] = try source.chosenTables(request)
        return operations.begin(name) { operation in
            if let rewrite, tables.count > 1 {
                try await engine.checkRewriteFits(
                    tables: tables.map(\.id), merges: rewrite == .merge, onlyOlderFormats: rewrite == .olderFormats)
            }
            SSTableRoutes.follow(tables, of: engine, operation)
            for table in tables {
                try operation.checkCancellation()
                operation.note("\(table.keyspace).\(table.name)")
                try await body(engine, table)
            }
            return .record(["tables": .integer(tables.count)])
        }
    }

    private func rebuildIndexes(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        let engine: StorageEngine = try source.current().services.engine
        let names: [String] = request.parameters("index")
        let tables: [TableDefinition] = try source.chosenTables(request).filter { !$0.indexes.isEmpty }
        for name in names where !tables.contains(where: { $0.index(named: name) != nil }) {
            throw .invalid("The table has no index '\(name)'.")
        }
        return operations.begin("rebuild_index") { operation in
            for table in tables {
                try operation.checkCancellation()
                operation.note("\(table.keyspace).\(table.name)")
                try await engine.rebuildIndexes(table: table.id, names: names)
            }
            return .record(["tables": .integer(tables.count)])
        }
    }

    /// Makes an operation report the progress of its tables' compactions, and stop them when it is stopped.
    static func follow(_ tables: [TableDefinition], of engine: StorageEngine, _ operation: Job) {
        let names: Set<String> = Set(tables.map { "\($0.keyspace).\($0.name)" })
        @Sendable func running() async -> [CompactionProgress] {
            ((try? await engine.compactions()) ?? []).filter { names.contains("\($0.keyspace).\($0.table)") }
        }
        operation.measure {
            let all: [CompactionProgress] = await running()
            if all.isEmpty { return nil }
            return (all.reduce(0) { $0 + $1.doneByteCount }, all.reduce(0) { $0 + $1.totalByteCount })
        }
        operation.whenStopped {
            for compaction in await running() { _ = try? await engine.stopCompactions(kind: nil, id: compaction.id) }
        }
    }

    private func flush(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        let engine: StorageEngine = try source.current().services.engine
        let tables: [TableDefinition] = try source.chosenTablesWithLogs(request)
        return operations.begin("flush") { operation in
            // Tables that are flushed together share the edits of each shard's manifest.
            for index in stride(from: 0, to: tables.count, by: 256) {
                try operation.checkCancellation()
                operation.note(done: index, of: tables.count, unit: "tables")
                operation.note("\(tables[index].keyspace).\(tables[index].name)")
                try await engine.flush(tables: tables[index...].prefix(256).map(\.id))
            }
            return .record(["tables": .integer(tables.count)])
        }
    }

    private func compact(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        if request.flag("split") {
            throw .invalid("Split output is not supported: each shard compacts a table into one SSTable.")
        }
        let files: [String] = request.parameters("file")
        if !files.isEmpty {
            let engine: StorageEngine = try source.current().services.engine
            return operations.begin("compact") { _ in
                let missing: [String] = try await engine.compact(files: files)
                guard missing.isEmpty else {
                    throw AdminFailure.invalid("No table has the SSTable \(missing.joined(separator: ", ")).")
                }
                return .record(["files": .integer(files.count)])
            }
        }
        if let range = try tokens(request) {
            return try eachTable("compact", request, nil) { engine, table in
                try await engine.compact(table: table.id, tokens: range)
            }
        }
        return try eachTable("compact", request, .merge) { engine, table in try await engine.compact(table: table.id) }
    }

    /// Returns the token range that a request specifies, or nil for all tokens.
    private func tokens(_ request: HTTPRequest) throws(AdminFailure) -> ClosedRange<Token>? {
        if let key = request.parameter("key") {
            let token: Token = try PartitionKeyText.token(of: key, try source.chosenTable(request).partitionKey)
            return token...token
        }
        let texts: [String?] = [request.parameter("start_token"), request.parameter("end_token")]
        if texts.allSatisfy({ $0 == nil }) { return nil }
        var bounds: [Int64] = [Token.minimum.value, Token.maximum.value]
        for (index, text) in texts.enumerated() {
            guard let text else { continue }
            guard let value = Int64(text) else { throw .invalid("\(text) is not a token.") }
            bounds[index] = value
        }
        guard bounds[0] <= bounds[1] else { throw .invalid("The token range ends before it starts.") }
        return Token(bounds[0])...Token(bounds[1])
    }

    private func verify(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        let engine: StorageEngine = try source.current().services.engine
        let tables: [TableDefinition] = try source.chosenTablesWithLogs(request)
        return operations.begin("verify") { operation in
            try await .record(["files": .integer(SSTableRoutes.check(tables, engine, operation))])
        }
    }

    /// Verifies all SSTables of the tables.
    ///
    /// - Returns: the number of SSTables.
    /// - Throws: an error that lists the corrupt ones.
    private static func check(
        _ tables: [TableDefinition], _ engine: StorageEngine, _ operation: Job
    ) async throws -> Int {
        var fileCount = 0
        var corruptions: [String] = []
        for (index, table) in tables.enumerated() {
            try operation.checkCancellation()
            operation.note(done: index, of: tables.count, unit: "tables")
            operation.note("\(table.keyspace).\(table.name)")
            let found = try await engine.verify(table: table.id)
            fileCount += found.fileCount
            corruptions += found.corruptions.map { StorageFailure.message($0) }
        }
        guard corruptions.isEmpty else {
            throw AdminFailure.unavailable(
                "\(corruptions.count) of \(fileCount) SSTables are corrupt: \(corruptions.joined(separator: "; ")). If "
                    + "there are other replicas, the node restores the lost data automatically: see nodetool verify "
                    + "--status. Otherwise nodetool scrub keeps the readable data, and a snapshot may have the rest.")
        }
        return fileCount
    }

    /// Lists the SSTables on this node that may contain a partition.
    private func files(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let engine: StorageEngine = try source.current().services.engine
        let table: TableDefinition = try source.chosenTable(request)
        guard let key = request.parameter("key") else { throw .invalid("The parameter key is required.") }
        let token: Token
        if request.flag("hex") {
            guard let bytes = SSTableRoutes.bytes(ofHex: key) else {
                throw .invalid("\(key) is not hexadecimal.")
            }
            token = Token(ofKey: bytes.span.bytes)
        } else {
            token = try PartitionKeyText.token(of: key, table.partitionKey)
        }
        let paths: [String] = try await withAdminFailure { try await engine.files(of: table.id, holding: token) }
        return .record(["token": .string(String(token.value)), "files": .texts(paths)])
    }

    static func bytes(ofHex text: String) -> [UInt8]? {
        let digits: [UInt8] = Array(text.hasPrefix("0x") ? text.dropFirst(2).utf8 : text[...].utf8)
        guard digits.count % 2 == 0 else { return nil }
        var bytes: [UInt8] = []
        for index in stride(from: 0, to: digits.count, by: 2) {
            let pair = String(decoding: digits[index..<(index + 2)], as: UTF8.self)
            guard pair.utf8.allSatisfy({ $0 != 0x2B && $0 != 0x2D }), let byte = UInt8(pair, radix: 16) else {
                return nil
            }
            bytes.append(byte)
        }
        return bytes
    }

    private func stopCompactions(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let engine: StorageEngine = try source.current().services.engine
        var kind: CompactionKind?
        if let kindName = request.parameter("kind")?.lowercased() {
            let kindsByName: [String: CompactionKind] = [
                "compaction": .compaction, "scrub": .scrub, "upgrade_sstables": .upgrade,
                "garbage_collect": .garbageCollection, "cleanup": .cleanup,
            ]
            guard let found = kindsByName[kindName] else {
                throw .invalid(
                    "Cannot stop \(kindName): the operation types are \(kindsByName.keys.sorted().joined(separator: ", "))."
                )
            }
            kind = found
        }
        var id: UUID?
        if let text = request.parameter("id") {
            guard let parsed = UUID(text: text) else { throw .invalid("\(text) is not a compaction ID.") }
            id = parsed
        }
        let count: Int = try await withAdminFailure { try await engine.stopCompactions(kind: kind, id: id) }
        return .record(["stopped": .integer(count)])
    }
}

/// The node services that `SSTableRoutes` uses.
protocol SSTableRouteServices: Sendable {
    var engine: StorageEngine { get }
    var healer: RangeHealer { get }
}

extension Node.Services: SSTableRouteServices {}
