import DataModel
import SSTableTools
import Testing

@testable import CassandraFilesTests

/// The formats `ma` to `me` and `na`, and what only clusters of that age have in their files.
@Suite struct OldFormatTests {
    private typealias File = Cassandra3File

    private let cluster: MemoryCluster = MemoryCluster()
    /// The type `u (a int)`, and its value `{a: 7}`.
    private let userType: String = "UserType(moved,75,61:Int32Type)"
    private let userValue: [UInt8] = [0, 0, 0, 4, 0, 0, 0, 7]
    private let compact: String = "CREATE TABLE t (k int PRIMARY KEY, v text) WITH COMPACT STORAGE;"
    private let staticRow: [UInt8] = File.row(File.cell([65]), front: [0xA0, 1])

    /// Imports the files and returns the column `v` of each row.
    private func values(_ files: [String: [UInt8]]) async throws -> [[UInt8]?] {
        #expect(try await cluster.failures(importing: files) == "")
        return try #require(cluster.contents(of: "moved.t")).rows(now: SampleTests.now).map { $0.values["v"] }
    }

    private func expectRefusal(_ files: [String: [UInt8]], _ words: String) async throws {
        let failure: String = try await cluster.failures(importing: files)
        #expect(failure.contains(words))
        #expect(cluster.writeCount == 0)
    }

    @Test(arguments: ["ma", "mb", "mc", "md", "me", "na"])
    func samplesKeepTheirValuesAndTimes(version: String) async throws {
        // Cassandra 3 has no min_compress_ratio.
        let names: [String] = version == "me" ? Samples.tables.filter { !$0.hasSuffix("ratio") } : ["overlap"]
        var files: [String: [UInt8]] = ["/in/schema.cql": Array(Samples.text("nb/schema.cql").utf8)]
        for folder in names.map({ Samples.folder("nb", $0) }) {
            files.merge(try File.downgraded(Samples.files(of: folder, in: "/in/" + folder), to: version)) { $1 }
        }
        #expect(try await cluster.failures(importing: files) == "")
        for name in names {
            let table: MergedTable = try #require(cluster.contents(of: "moved." + name))
            let rows: [MergedTable.Row] = try table.rows(now: SampleTests.now)
            let expected = try Samples.lines("nb/expected/\(name).jsonl")
            #expect(rows.count == expected.count)
            for (row, line) in zip(rows, expected) { SampleTests.compare(row, line, table.table) }
        }
    }

    @Test(arguments: ["moved.base", "other.t"])
    func aSchemaAboveTheDirectoryDoesNotSendRowsToAnotherTable(name: String) async throws {
        let file = File(regulars: ["v": "UTF8Type"], rows: File.row(File.cell([65])))
        let schema: String = "CREATE TABLE \(name) (k int PRIMARY KEY, v text);"
        var files: [String: [UInt8]] = file.files().merging(["/in/schema.cql": Array(schema.utf8)]) { $1 }
        let renamed = MemoryCluster(keyspaces: ["moved", "other"])
        #expect(try await renamed.failures(importing: files) == "")
        #expect(renamed.tableNames == [name])
        let folder: String = "/in/\(name.replacing(".", with: "/"))-\(String(repeating: "a", count: 32))"
        for (path, bytes) in file.files() { files[path.replacing(File.folder, with: folder)] = bytes }
        #expect(try await renamed.failures(importing: files).contains("does not create the table moved.t"))
    }

    @Test func theDirectoryOfAViewIsNotTakenForARenamedTable() async throws {
        var files = File(isDeleted: true).files()
        files["/in/schema.cql"] = [
            "CREATE TABLE base (k int PRIMARY KEY);",
            "CREATE MATERIALIZED VIEW t AS SELECT * FROM base WHERE k IS NOT NULL PRIMARY KEY (k);",
        ].flatMap(\.utf8)
        try await expectRefusal(files, "does not create the table moved.t")
    }

    @Test func rowsGoToTheirOwnKeyspaceIfAnotherHasATableOfTheSameName() async throws {
        var files = File(regulars: ["v": "UTF8Type"], rows: File.row(File.cell([65]))).files()
        files["/in/schema.cql"] = ["first", "moved", "system_auth"].flatMap {
            "CREATE TABLE \($0).t (k int PRIMARY KEY, v text);".utf8
        }
        #expect(try await values(files) == [[65]])
    }

    @Test(arguments: ["w text", "v int", "v text"])
    func anExistingTableMustHaveAColumnThatWasDroppedAndAddedAgain(column: String) async throws {
        let files = File(regulars: ["v": "UTF8Type"], rows: File.row(File.cell([65]))).files(
            schema:
                "CREATE TABLE t (k int PRIMARY KEY, v text); ALTER TABLE t DROP v USING TIMESTAMP 5; ALTER TABLE t ADD v text;"
        )
        try await (cluster as any ImportTarget).createTable(
            SchemaText("CREATE TABLE moved.t (k int PRIMARY KEY, \(column))", path: "").tables[0])
        guard column == "v text" else { return try await expectRefusal(files, "has a column v text") }
        #expect(try await values(files) == [[65]])
    }

    @Test func aConcurrentlyCreatedTableMustHaveAReaddedColumn() async throws {
        let dropped = "CREATE TABLE moved.t (k int PRIMARY KEY, v text); ALTER TABLE moved.t DROP v USING TIMESTAMP 5;"
        let files = File(regulars: ["v": "UTF8Type"], rows: File.row(File.cell([65]))).files(
            schema: dropped + "ALTER TABLE moved.t ADD v text;")
        let cluster = MemoryCluster(rival: try SchemaText(dropped, path: "").tables[0])
        #expect(try await cluster.failures(importing: files).contains("has a column v text"))
        #expect(cluster.writeCount == 0)
    }

    // MARK: User-defined types

    @Test func fieldsMustHaveTheOrderOfTheSchemaOrElseOfTheFile() async throws {
        let file = File(
            regulars: ["v": "UserType(moved,75,61:Int32Type,62:Int32Type)"], rows: File.row(File.cell(userValue)))
        let table: String = "CREATE TABLE moved.t (k int PRIMARY KEY, v frozen<u>);"
        let swapped: String = "CREATE TYPE moved.u (b int, a int);" + table
        try await (cluster as any ImportTarget).createTable(SchemaText(swapped, path: "").tables[0])
        for schema: String? in [nil, table, "CREATE TYPE u (a int, b int);" + table] {
            try await expectRefusal(file.files(schema: schema), "other fields")
        }
        #expect(try await cluster.failures(importing: file.files(schema: swapped)) == "")
    }

    @Test(arguments: [true, false])
    func theRowsShowWhetherAnUnmarkedTypeIsFrozen(isFrozen: Bool) async throws {
        let cells: [UInt8] = isFrozen ? File.cell(userValue) : [1, 0, 0, 2, 0, 0, 4, 0, 0, 0, 7]
        #expect(try await values(File(regulars: ["v": userType], rows: File.row(cells)).files()) == [userValue])
        #expect(cluster.contents(of: "moved.t")?.table.regulars.first?.type.isMultiCell == !isFrozen)
    }

    @Test(arguments: [0, 5] as [UInt8])
    func aDeletedUnfrozenValueIsNotTakenForAFrozenOne(timestamp: UInt8) async throws {
        let file = File(regulars: ["v": userType], rows: File.row([timestamp, 0, 0], front: [0x60]))
        #expect(try await values(file.files()) == [])
    }

    @Test func rowsNumberSingleCellColumnsFirstWhateverTheHeaderLists() async throws {
        let cells: [UInt8] = File.cell(userValue) + File.cell([65]) + [0]
        let file = File(regulars: ["a": "SetType(Int32Type)", "v": userType, "w": "UTF8Type"], rows: File.row(cells))
        #expect(try await values(file.files()) == [userValue])
    }

    @Test(arguments: [true, false])
    func aColumnWithANonASCIINameKeepsItsPosition(isFirst: Bool) async throws {
        let file = File(
            regulars: isFirst ? ["é": "UTF8Type", "v": "UTF8Type"] : ["v": "UTF8Type", "é": "UTF8Type"],
            rows: File.row(File.cell([65]) + File.cell([66])))
        #expect(try await values(file.files()) == [[isFirst ? 66 : 65]])
    }

    @Test func aFrozenTypeMayDeclareAnUnfrozenCollection() async throws {
        let null: [UInt8] = [0xFF, 0xFF, 0xFF, 0xFF]
        let file = File(regulars: ["v": "UserType(moved,75,61:ListType(Int32Type))"], rows: File.row(File.cell(null)))
        let schema = "CREATE TYPE u (a list<int>); CREATE TABLE t (k int PRIMARY KEY, v frozen<u>);"
        #expect(try await values(file.files(schema: schema)) == [null])
    }

    @Test func rowsThatFitBothEncodingsAreRefused() async throws {
        let file = File(
            regulars: ["v": userType, "w": "SetType(Int32Type)"], rows: File.row([5, 0, 0, 0, 0, 0], front: [0x60]))
        try await expectRefusal(file.files(), "whether its user-defined types are frozen")
    }

    @Test(arguments: ["u", "frozen<u>"])
    func unmarkedTypesInKeysOrWithoutCellsFitTheTable(type: String) async throws {
        let file = File(
            clustering: [userType], regulars: ["v": userType], rows: File.row([0, 1], front: [4, 0, 8] + userValue))
        let schema = "CREATE TYPE u (a int); CREATE TABLE t (k int, c frozen<u>, v \(type), PRIMARY KEY (k, c));"
        #expect(try await values(file.files(schema: schema)) == [nil])
    }

    @Test func aColumnMayHaveBeenAlteredToACompatibleType() async throws {
        let file = File(regulars: ["v": "Int32Type"], rows: File.row([0, 0, 1, 2, 3, 4]))
        try await expectRefusal(file.files(schema: "CREATE TABLE t (k int PRIMARY KEY, v bigint);"), "column v is int")
        #expect(
            try await values(file.files(schema: "CREATE TABLE t (k int PRIMARY KEY, v varint);")) == [[1, 2, 3, 4]])
    }

    // MARK: Compact tables

    @Test func aCompactTableMayListItsHiddenColumnOrNoColumns() async throws {
        let file = File(
            clustering: ["UTF8Type"], statics: ["v": "UTF8Type"], regulars: ["value": "BytesType"], rows: staticRow)
        #expect(try await values(file.files(schema: compact)) == [[65]])
        #expect(try await values(File(clustering: ["UTF8Type"], isDeleted: true).files(schema: compact)) == [])
    }

    @Test func thriftDataThatTheTableCannotHoldIsRefused() async throws {
        let rows: [UInt8] = staticRow + File.row(File.cell([1]), front: [0x20, 0, 1, 66])
        let file = File(
            clustering: ["UTF8Type"], statics: ["v": "UTF8Type"], regulars: ["value": "BytesType"], rows: rows)
        try await expectRefusal(file.files(schema: compact), "dynamic columns")
        try await expectRefusal(File(regulars: ["": "MapType(UTF8Type,BytesType)"]).files(), "super columns")
        #expect(try await values(file.files()) == [[65]])
    }

    @Test func dateTypeKeysAreRefusedOnlyBefore1970() async throws {
        func files(_ byte: UInt8) -> [String: [UInt8]] {
            let row: [UInt8] = File.row([0], front: [0x24, 0] + [UInt8](repeating: byte, count: 8))
            return File(clustering: [MarshalClassName.package + "DateType"], rows: row).files()
        }
        try await expectRefusal(files(0xFF), "before 1970")
        #expect(try await values(files(0)) == [nil])
    }

    // MARK: Counters

    /// Each node has counted 3.
    private func counter(_ header: [UInt8], nodes: [UInt8], clock: UInt8 = 1) -> [String: [UInt8]] {
        var value: [UInt8] = header
        for node in nodes {
            value += [UInt8](repeating: node, count: 16) + [UInt8](repeating: clock, count: 8)
            value += [0, 0, 0, 0, 0, 0, 0, 3]
        }
        return File(regulars: ["v": "CounterColumnType"], rows: File.row(File.cell(value))).files()
    }

    @Test(arguments: [[0, 0], [0, 1, 0x80, 0], [0xFF, 0xFF, 0, 0]] as [[UInt8]])
    func globalAndRemoteShardsCountOnceInAnyOrder(header: [UInt8]) async throws {
        _ = try await values(counter(header, nodes: [0x90, 1]))
        #expect(try await values(counter(header, nodes: [1])) == [[0, 0, 0, 0, 0, 0, 0, 6]])
    }

    @Test func shardsThatMergeByOtherRulesAreRefused() async throws {
        try await expectRefusal(
            counter([0, 1, 0, 0], nodes: [1]), "cannot be read: it has a legacy counter shard")
        try await expectRefusal(counter([0, 0], nodes: [1], clock: 0xFF), "legacy counter shard")
        try await expectRefusal(counter([0, 0], nodes: [1, 1]), "two shards of one node")
    }

    // MARK: Folders and corruption

    @Test func aFileOfCassandra2KeepsItsTableOutUnlessItIsObsolete() async throws {
        var files: [String: [UInt8]] = File(isDeleted: true).files()
        for name in ["moved-t-ka-7", "moved-t-tmp-ka-8", "moved-t.by_v-ka-1"] {
            files["\(File.folder)/\(name)-Data.db"] = []
        }
        try await expectRefusal(files, "Cassandra 2.1")
        files[File.folder + "/ma_txn_compaction_1.log"] = Array("REMOVE:[moved-t-ka-7,1,8][1]\nCOMMIT:[,0,0][2]".utf8)
        #expect(try await values(files) == [])
    }

    @Test func statisticsMayListTheirComponentsInAnyOrder() async throws {
        var files: [String: [UInt8]] = File(isDeleted: true).files()
        for index in 4..<12 { files[File.folder + "/mc-1-big-Statistics.db"]?.swapAt(index, index + 8) }
        #expect(try await values(files) == [])
    }

    @Test func aRangeTombstoneMustEndWithTheTimestampOfItsStart() async throws {
        let bounds: [UInt8] = File.row([0, 0], front: [2, 1, 0, 0]) + File.row([1, 0], front: [2, 6, 0, 0])
        try await expectRefusal(File(clustering: ["Int32Type"], rows: bounds).files(), "does not match the previous")
    }

    @Test func aCorruptBaseTimestampIsDetected() async throws {
        let file = File(regulars: ["v": "UTF8Type"], rows: File.row(File.cell([65])), baseShift: 1)
        try await expectRefusal(file.files(), "timestamp outside the range")
    }

    @Test func everyTruncationIsRefusedAndNoChangedByteTraps() async throws {
        let files: [String: [UInt8]] = File(regulars: ["v": userType], rows: File.row(File.cell(userValue))).files()
        for (path, bytes) in files {
            for offset in bytes.indices {
                try await expectRefusal(files.merging([path: Array(bytes[..<offset])]) { $1 }, "\(path) is corrupt")
                for mask: UInt8 in [1, 0x80, 0xFF] {
                    var changed: [String: [UInt8]] = files
                    changed[path]?[offset] ^= mask
                    let other = MemoryCluster()
                    #expect(try await other.failures(importing: changed) == "" || other.writeCount == 0)
                }
            }
        }
    }
}
