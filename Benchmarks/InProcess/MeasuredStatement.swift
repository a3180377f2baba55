import CQL
import DataModel
import Primitives

/// A statement of an ordinary application. Every marker is an int, and each partition of `bench.app` has 20 rows.
struct MeasuredStatement: Sendable {
    enum Form: Sendable {
        case plain, named, oldProtocol, secondPage
        /// The marker is a list with one int.
        case keyList
        /// Each statement has another partition.
        case batch(BatchType, count: Int)
    }

    let text: String
    let form: Form

    static let partitionCount: Int = 1_024

    static let schema: [String] = [
        "CREATE TABLE bench.app (k int, c int, v text, at timeuuid, tags set<int>, m map<int, int>, s int STATIC, PRIMARY KEY (k, c))",
        "CREATE TABLE bench.one (k int PRIMARY KEY, v text)", "CREATE TABLE bench.hits (k int PRIMARY KEY, n counter)",
        "CREATE TABLE bench.base (k int PRIMARY KEY, g int)", "CREATE TABLE bench.found (k int PRIMARY KEY, g int)",
        "CREATE MATERIALIZED VIEW bench.by_g AS SELECT * FROM bench.base WHERE g IS NOT NULL AND k IS NOT NULL PRIMARY KEY (g, k)",
        "CREATE INDEX ON bench.found (g) USING 'sai'",
    ]

    static let fills: [MeasuredStatement] = [
        Self(
            "UPDATE bench.app SET v = 'value' WHERE k = ? AND c IN (\((0..<20).map(String.init).joined(separator: ", ")))"
        ),
        Self(insert), Self("INSERT INTO bench.found (k, g) VALUES (?, ?)"),
    ]

    /// Two partitions of 20 rows. In one of them, 30,720 range tombstones follow the rows.
    static let threadsSchema: String =
        "CREATE TABLE bench.threads (k int, a int, b int, c int, v text, PRIMARY KEY (k, a, b, c))"
    static let threadsRows: String =
        "UPDATE bench.threads SET v = 'value' WHERE k IN (0, 1) AND a = 0 AND b = 0 AND c IN "
        + "(\((0..<20).map(String.init).joined(separator: ", ")))"
    static let threadsDeletions: [MeasuredStatement] = (1...30).map {
        Self("DELETE FROM bench.threads WHERE k = 1 AND a = \($0) AND b = ?")
    }

    /// Ten partitions for each value of the index.
    static let matchesSchema: [String] = [
        "CREATE TABLE bench.tens (k int PRIMARY KEY, g int)", "CREATE INDEX ON bench.tens (g) USING 'sai'",
    ]
    static let matchesFills: [MeasuredStatement] = (0..<10).map {
        Self("INSERT INTO bench.tens (k, g) VALUES ((int) ? + \($0 * partitionCount), ?)")
    }

    /// The same rows with and without indexes. Column `every4` has four values, and so on.
    /// Speculative retries would add a third replica's work to some requests, whatever their plan.
    static let sharesSchema: [String] =
        ["plain", "listed"].map {
            "CREATE TABLE bench.\($0) (k int PRIMARY KEY, every4 int, every25 int) "
                + "WITH speculative_retry = 'NONE'"
        }
        + ["every4", "every25"].map { "CREATE INDEX ON bench.listed (\($0)) USING 'sai'" }
    static let sharesFills: [MeasuredStatement] = ["plain", "listed"].flatMap { table in
        (0..<10).map {
            Self(
                "INSERT INTO bench.\(table) (k, every4, every25) "
                    + "VALUES ((int) ? + \($0 * partitionCount), (int) ? % 4, (int) ? % 25)")
        }
    }

    private static func count(_ column: String, in table: String) -> MeasuredStatement {
        Self("SELECT count(*) FROM bench.\(table) WHERE \(column) = 1 ALLOW FILTERING")
    }

    private static let select: String = "SELECT v FROM bench.one WHERE k = ?"
    private static let insert: String = "INSERT INTO bench.one (k, v) VALUES (?, 'value')"
    private static let slice: String = "SELECT c, v FROM bench.app WHERE k = ?"

    static let byName: [String: MeasuredStatement] = [
        "select": Self(select), "select-named": Self(select, .named), "select-v3": Self(select, .oldProtocol),
        "select-writetime": Self("SELECT v, writetime(v), ttl(v) FROM bench.one WHERE k = ?"),
        "select-json": Self("SELECT JSON v FROM bench.one WHERE k = ?"),
        "select-timeout": Self(select + " USING TIMEOUT 5s"), "insert-timeout": Self(insert + " USING TIMEOUT 5s"),
        "select-in-1": Self("SELECT v FROM bench.one WHERE k IN ?", .keyList),
        "select-in-10": Self("SELECT v FROM bench.one WHERE k IN (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"),
        "select-index": Self("SELECT k FROM bench.found WHERE g = ?"),
        "matches-10": Self("SELECT k FROM bench.tens WHERE g = ?"),
        "share-25": count("every4", in: "plain"), "share-25-index": count("every4", in: "listed"),
        "share-4": count("every25", in: "plain"), "share-4-index": count("every25", in: "listed"),
        "slice": Self(slice), "slice-in-5": Self(slice + " AND c IN (1, 4, 8, 9, 15)"),
        "slice-second-page": Self(slice, .secondPage), "slice-filter": Self(slice + " AND v > 'h' ALLOW FILTERING"),
        "slice-count": Self("SELECT count(*) FROM bench.app WHERE k = ?"),
        "threads": Self("SELECT v FROM bench.threads WHERE k = 0 LIMIT 20"),
        "threads-before-ranges": Self("SELECT v FROM bench.threads WHERE k = 1 LIMIT 20"),
        "insert": Self(insert), "insert-v3": Self(insert, .oldProtocol),
        "insert-now": Self("INSERT INTO bench.app (k, c, at) VALUES (?, 1, now())"),
        "insert-json": Self("INSERT INTO bench.one JSON '{\"k\": 1, \"v\": \"value\"}'"),
        "insert-static": Self("INSERT INTO bench.app (k, c, v, s) VALUES (?, 2, 'value', ?)"),
        "insert-view": Self("INSERT INTO bench.base (k, g) VALUES (?, ?)"),
        "update-map": Self("UPDATE bench.app SET m[1] = ? WHERE k = ? AND c = 3"),
        "update-set": Self("UPDATE bench.app SET tags = tags - {1} WHERE k = ? AND c = 4"),
        "update-counter": Self("UPDATE bench.hits SET n = n + 1 WHERE k = ?"),
        "update-if": Self("UPDATE bench.one SET v = 'other' WHERE k = ? IF EXISTS"),
        "delete-range": Self("DELETE FROM bench.app WHERE k = ? AND c > 30"),
        "unlogged-1": Self(insert, .batch(.unlogged, count: 1)),
        "unlogged-10": Self(insert, .batch(.unlogged, count: 10)),
        "logged-2": Self(insert, .batch(.logged, count: 2)),
        // The partitions of a burst's transactions are all different, so none waits for another.
        "transaction": Self(
            "BEGIN TRANSACTION LET source = (SELECT v FROM bench.one WHERE k = ?); "
                + "IF source IS NOT NULL THEN UPDATE bench.one SET v = source.v WHERE k = ?; "
                + "UPDATE bench.one SET v = 'other' WHERE k = ?; END IF COMMIT TRANSACTION"),
    ]

    private init(_ text: String, _ form: Form = .plain) {
        (self.text, self.form) = (text, form)
    }

    var opcode: Opcode { if case .batch = form { .batch } else { .execute } }

    /// Appends the body of a request.
    func write(
        _ number: Int, _ prepared: PreparedResult, pagingState: [UInt8]?, _ version: ProtocolVersion,
        at consistency: Consistency, to output: inout ByteWriter
    ) {
        func value(_ index: Int) -> BoundValue {
            let bytes: [UInt8] = withUnsafeBytes(of: Int32((number + 37 * index) % Self.partitionCount).bigEndian) {
                [UInt8]($0)
            }
            if case .keyList = form { return .bytes([0, 0, 0, 1, 0, 0, 0, 4] + bytes) }
            return .bytes(bytes)
        }
        var options: QueryOptions = QueryOptions(consistency: consistency)
        if case .batch(let type, let count) = form {
            let rows: [BatchedStatement] = (0..<count).map {
                BatchedStatement(.prepared(prepared.statementID), values: [value($0)])
            }
            return output.writeBatch(type, statements: rows, options: options, version: version)
        }
        if case .named = form {
            output.writeExecuteStart(
                statementID: prepared.statementID, resultMetadataID: prepared.resultMetadataID, version: version)
            // LOCAL_ONE; the flags for values, their names and no metadata; one value with the name k.
            output.write([0, 10, 0, 0, 0, 0x43, 0, 1, 0, 1, UInt8(ascii: "k"), 0, 0, 0, 4])
            return output.write(Int32(number))
        }
        options.skipsMetadata = true
        if case .secondPage = form {
            (options.pageSize, options.pagingState) = (pagingState == nil ? 1 : 100, pagingState)
        }
        output.writeExecute(
            statementID: prepared.statementID, resultMetadataID: prepared.resultMetadataID, options: options,
            values: (0..<text.count { $0 == "?" }).map(value), version: version)
    }
}
