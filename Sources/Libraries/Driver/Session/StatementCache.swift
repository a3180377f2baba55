import Synchronization

/// An LRU cache of prepared statements, keyed by text and keyspace.
final class StatementCache: Sendable {
    /// An application has at most a few hundred statements, unless it embeds values in their text.
    static let limit: Int = 1_000

    private struct Key: Hashable {
        let text: String
        /// Unqualified names mean different tables in different keyspaces.
        let keyspace: String?

        /// Compares bytes: literals that are only canonically equivalent are different values.
        static func == (left: Key, right: Key) -> Bool {
            left.keyspace == right.keyspace && left.text.utf8.elementsEqual(right.text.utf8)
        }
    }

    private struct Entry {
        let statement: PreparedStatement
        var lastUse: UInt64
    }

    private struct State {
        var entries: [Key: Entry] = [:]
        var useCount: UInt64 = 0
    }

    private let state = Mutex(State())

    func find(_ text: String, keyspace: String?) -> PreparedStatement? {
        state.withLock { state in
            state.useCount += 1
            let now: UInt64 = state.useCount
            return state.entries[Key(text: text, keyspace: keyspace)].map { entry in
                state.entries[Key(text: text, keyspace: keyspace)]?.lastUse = now
                return entry.statement
            }
        }
    }

    func insert(_ statement: PreparedStatement, text: String, keyspace: String?) {
        state.withLock { state in
            state.useCount += 1
            state.entries[Key(text: text, keyspace: keyspace)] = Entry(statement: statement, lastUse: state.useCount)
            guard state.entries.count > StatementCache.limit,
                let oldest = state.entries.min(by: { $0.value.lastUse < $1.value.lastUse })
            else { return }
            state.entries[oldest.key] = nil
        }
    }

    var count: Int { state.withLock { $0.entries.count } }
}
