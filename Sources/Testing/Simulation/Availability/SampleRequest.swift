import CQL
import DataModel
import Driver

/// One request of each kind that coordinators handle differently, for measuring latency and cost.
package enum SampleRequest: String, Sendable, CaseIterable {
    case write
    case read
    case readAtOne = "read at ONE"
    case slice
    case readWithIN = "read with IN"
    case scan
    case indexQuery = "index query"
    case textSearch = "BM25 search"
    case counter = "counter update"
    case viewWrite = "write with a view"
    /// It moves the view's row to another partition.
    case viewUpdate = "update with a view"
    case feedWrite = "write with a feed"
    case loggedBatch = "logged batch"
    case conditionalWrite = "conditional write"
    case failedCondition = "failed condition"
    case serialRead = "serial read"
    case transaction

    static let schema: [String] = [
        "CREATE TABLE sim.rows (k int, c int, v text, PRIMARY KEY (k, c))",
        "CREATE TABLE sim.indexed (k int PRIMARY KEY, v int, t text)",
        "CREATE INDEX ON sim.indexed (v) USING 'sai'",
        "CREATE INDEX ON sim.indexed (t) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}",
        "CREATE TABLE sim.counts (k int PRIMARY KEY, v counter)",
        "CREATE TABLE sim.base (k int PRIMARY KEY, v int)",
        "CREATE MATERIALIZED VIEW sim.byv AS SELECT k, v FROM sim.base WHERE k IS NOT NULL AND v IS NOT NULL "
            + "PRIMARY KEY (v, k)",
        "CREATE TABLE sim.fed (k int PRIMARY KEY, v int) WITH cdc = true",
        "CREATE TABLE sim.serial (k int PRIMARY KEY, v int)",
    ]

    /// The rows that searches, updates and failed conditions find.
    static let contents: [String] = (0..<constantRowCount).flatMap { key in
        [
            "INSERT INTO sim.indexed (k, v, t) VALUES (\(key), \(key), 'word\(key) text')",
            "INSERT INTO sim.serial (k, v) VALUES (\(-1 - key), 0)",
            "INSERT INTO sim.base (k, v) VALUES (\(-1 - key), \(key))",
        ]
    }
    private static let constantRowCount: Int32 = 40

    var text: String {
        switch self {
        case .write: "INSERT INTO sim.rows (k, c, v) VALUES (?, 0, '\(String(repeating: "x", count: 100))')"
        case .read, .readAtOne: "SELECT v FROM sim.rows WHERE k = ? AND c = 0"
        case .slice: "SELECT c, v FROM sim.rows WHERE k = ?"
        case .readWithIN: "SELECT v FROM sim.rows WHERE k IN (?, ?, ?) AND c = 0"
        case .scan: "SELECT k FROM sim.indexed WHERE token(k) >= token(?) LIMIT 3"
        case .indexQuery: "SELECT k FROM sim.indexed WHERE v = ?"
        case .textSearch: "SELECT k FROM sim.indexed ORDER BY t BM25 OF ? LIMIT 1"
        case .counter: "UPDATE sim.counts SET v = v + 1 WHERE k = ?"
        case .viewWrite, .viewUpdate: "INSERT INTO sim.base (k, v) VALUES (?, ?)"
        case .feedWrite: "INSERT INTO sim.fed (k, v) VALUES (?, ?)"
        case .loggedBatch:
            "BEGIN BATCH INSERT INTO sim.rows (k, c) VALUES (?, 1); INSERT INTO sim.rows (k, c) VALUES (?, 1); APPLY BATCH"
        case .conditionalWrite, .failedCondition: "INSERT INTO sim.serial (k, v) VALUES (?, 1) IF NOT EXISTS"
        case .serialRead: "SELECT v FROM sim.serial WHERE k = ?"
        case .transaction:
            "BEGIN TRANSACTION LET found = (SELECT v FROM sim.serial WHERE k = ?); IF found IS NULL THEN "
                + "INSERT INTO sim.serial (k, v) VALUES (?, 1); INSERT INTO sim.serial (k, v) VALUES (?, 1); END IF "
                + "COMMIT TRANSACTION"
        }
    }

    /// Returns the values of the request with a number. No two requests contend, and a read finds a row that was written
    /// a few requests earlier, which a replica with a slow disk has not yet made durable.
    func values(_ number: Int32) -> [(any CQLEncodable)?] {
        let (earlier, constant): (Int32, Int32) = (number - 4, number % SampleRequest.constantRowCount)
        let million: Int32 = 1_000_000
        switch self {
        case .write, .counter, .conditionalWrite: return [number]
        case .read, .readAtOne, .slice, .serialRead: return [earlier]
        case .readWithIN: return [earlier, earlier - 1, earlier - 2]
        case .scan, .indexQuery: return [constant]
        case .textSearch: return ["word\(constant)"]
        // With equal keys, the view's row would have the replicas of its base row.
        case .viewWrite, .feedWrite: return [number, million + number]
        case .viewUpdate: return [-1 - constant, 2 * million + number]
        case .loggedBatch: return [million + number, 2 * million + number]
        case .failedCondition: return [-1 - constant]
        case .transaction: return [million + number, million + number, 2 * million + number]
        }
    }

    /// - Parameter isLocal: whether to use the levels that stay in the coordinator's datacenter.
    func options(isLocal: Bool) -> QueryOptions {
        let serial: Consistency = isLocal ? .localSerial : .serial
        var options = QueryOptions(consistency: isLocal ? .localQuorum : .quorum)
        if self == .readAtOne || self == .textSearch { options.consistency = isLocal ? .localOne : .one }
        if self == .serialRead { options.consistency = serial }
        options.serialConsistency = serial
        return options
    }
}
