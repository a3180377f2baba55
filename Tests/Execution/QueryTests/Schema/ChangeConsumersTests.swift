import Cluster
import Coordination
import DataModel
import Testing

@Suite struct ChangeConsumersTests {
    @Test func theTableWaitsForTheFirstFeedAfterAnUpgrade() throws {
        var sandbox: SchemaSandbox = try SchemaSandbox()
        sandbox.formats = .exactViewKeys
        try sandbox.apply("CREATE TABLE t (k int PRIMARY KEY) WITH cdc = true")
        #expect(ChangeConsumers.installed(in: sandbox.schema).table("system_distributed", "change_consumers") == nil)
        sandbox.formats = .changeFeeds
        try sandbox.apply("ALTER TABLE t ADD v int")
        try sandbox.apply("ALTER TABLE t WITH comment = 'unrelated'")
        #expect(sandbox.schema.changeFeeds.isEmpty)
        try sandbox.apply("ALTER TABLE t WITH cdc = true")
        #expect(ChangeConsumers.installed(in: sandbox.schema).table("system_distributed", "change_consumers") != nil)
    }
}
