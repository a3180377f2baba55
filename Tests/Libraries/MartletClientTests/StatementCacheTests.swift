import CQL
import Testing

@testable import Driver

@Suite struct StatementCacheTests {
    private func statement(_ text: String) -> PreparedStatement {
        PreparedStatement(
            text: text, keyspace: nil, statementID: Array(text.utf8),
            markers: PreparedMetadata(columns: [], partitionKeyIndexes: []), resultMetadataID: [], columns: [])
    }

    @Test func theOneThatWasNotNeededForTheLongestTimeGoesFirst() {
        let cache = StatementCache()
        for number in 0..<StatementCache.limit {
            cache.insert(statement("\(number)"), text: "\(number)", keyspace: nil)
        }
        #expect(cache.find("0", keyspace: nil) != nil)
        cache.insert(statement("new"), text: "new", keyspace: nil)
        #expect(cache.count == StatementCache.limit)
        #expect(cache.find("0", keyspace: nil) != nil)
        #expect(cache.find("1", keyspace: nil) == nil)
        #expect(cache.find("new", keyspace: nil) != nil)
    }

    @Test func aTextMeansAnotherStatementInAnotherKeyspace() {
        let cache = StatementCache()
        cache.insert(statement("SELECT"), text: "SELECT", keyspace: "a")
        #expect(cache.find("SELECT", keyspace: "a") != nil)
        #expect(cache.find("SELECT", keyspace: "b") == nil)
    }
}
