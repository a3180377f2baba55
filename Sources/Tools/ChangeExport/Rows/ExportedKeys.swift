import CQL
import DataModel
import Driver

/// The keys that may be live in a consumer's topic. They tell which rows a deletion of a range, partition or table has removed.
///
/// A key is stored before its row is sent, and removed after its tombstone. An excess key only costs another tombstone, so
/// the grace period only has to let hints arrive. Its partitions have the tokens of the exported table.
struct ExportedKeys: Sendable {
    enum Scope {
        case partition([UInt8], (start: [UInt8], end: [UInt8]))
        case tokens(ClosedRange<Int64>)
    }

    let session: ExportSession

    static let pageSize: Int = 256
    private static let row: String = "WHERE partition = ? AND consumer = ? AND clustering = ?"

    private var name: String { session.name(.keys) }

    func contains(_ key: ExportKey) async throws -> Bool {
        !Array(try await session.send("SELECT consumer FROM \(name) \(ExportedKeys.row)", values(key)).rows).isEmpty
    }

    func insert(_ key: ExportKey, at timestamp: Int64) async throws {
        let text: String = JSONValue.array(key.json).compactText
        try await session.send("UPDATE \(name) SET key = ? \(ExportedKeys.row)", [text] + values(key)) {
            $0.timestamp = timestamp
        }
    }

    func remove(_ key: ExportKey, at timestamp: Int64) async throws {
        try await session.send("DELETE FROM \(name) \(ExportedKeys.row)", values(key)) { $0.timestamp = timestamp }
    }

    /// A key can be passed more than once.
    func forEach(in scope: Scope, _ body: ([JSONValue]) async throws -> Void) async throws {
        guard case .tokens(let tokens) = scope, tokens.lowerBound < tokens.upperBound else {
            return try await scan(scope, canNarrow: false, body)
        }
        do { try await scan(scope, canNarrow: true, body) } catch is TooManyTombstones {
            let middle: Int64 = max(tokens.lowerBound, tokens.lowerBound >> 1 + tokens.upperBound >> 1)
            try await forEach(in: .tokens(tokens.lowerBound...middle), body)
            try await forEach(in: .tokens((middle + 1)...tokens.upperBound), body)
        }
    }

    private func scan(_ scope: Scope, canNarrow: Bool, _ body: ([JSONValue]) async throws -> Void) async throws {
        let (condition, bound): (String, ExportSession.Values) =
            switch scope {
            case .partition(let key, let bounds):
                ("partition = ? AND clustering >= ? AND clustering < ?", [key, bounds.start, bounds.end])
            case .tokens(let tokens):
                (
                    "token(partition) >= ? AND token(partition) <= ? ALLOW FILTERING",
                    [tokens.lowerBound, tokens.upperBound]
                )
            }
        var state: [UInt8]?
        repeat {
            let page: QueryResult = try await session.send(
                "SELECT key FROM \(name) WHERE consumer = ? AND \(condition)", [session.options.consumer] + bound,
                canNarrow: canNarrow
            ) {
                ($0.pageSize, $0.pagingState) = (Int32(ExportedKeys.pageSize), state)
            }
            for row in page.rows { try await body(JSONValue(parsing: row[0, as: String.self] ?? "").parts) }
            state = page.pagingState
        } while state != nil
    }

    private func values(_ key: ExportKey) -> ExportSession.Values {
        [key.partition, session.options.consumer, key.clustering]
    }
}
