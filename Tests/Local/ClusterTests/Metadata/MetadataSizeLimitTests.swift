import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Cluster

@Suite struct MetadataSizeLimitTests {
    @Test func onlyMetadataThatCanBeReadBackIsStored() throws {
        let harness = MetadataHarness(seed: 1, machineCount: 1)
        try harness.formCluster()
        let log = try #require(harness.logs[0])
        func store(_ name: String, mebibytes: Int) throws {
            _ = try harness.run {
                try await log.change(timeout: .seconds(60)) { before in
                    var after = before
                    after.backupRecords[name] = [UInt8](repeating: 1, count: mebibytes << 20)
                    return after
                }
            }
        }
        #expect(throws: MetadataFailure.self) { try store("a", mebibytes: 17) }
        let longest = String(repeating: "n", count: MetadataEntries.maximumKeyByteCount - "backup/".count)
        try store(longest, mebibytes: 0)
        #expect(throws: MetadataFailure.self) { try store(longest + "n", mebibytes: 0) }
        for name in ["a", "b", "c"] { try store(name, mebibytes: 15) }
        #expect(throws: MetadataFailure.self) { try store("d", mebibytes: 4) }
        try store("a", mebibytes: 1)
        try store("d", mebibytes: 4)
        let current = try #require(log.current)
        #expect(try MetadataCodec.decodeMetadata(MetadataCodec.encode(current)).epoch == current.epoch)
    }

    @Test func anEditThatCannotBeAppliedIsNotProposed() throws {
        let harness = MetadataHarness(seed: 1, machineCount: 3)
        try harness.formCluster()
        let log = try #require(harness.logs[0])
        func createType(depth: Int) throws {
            _ = try harness.run {
                try await log.change(timeout: .seconds(60)) { before in
                    let field: CQLType = (0..<depth).reduce(.int) { inner, _ in .list(inner, isMultiCell: false) }
                    var keyspace = KeyspaceDefinition(
                        name: "k", replication: ["class": "SimpleStrategy", "replication_factor": "1"])
                    keyspace.types["t"] = UserDefinedType(
                        keyspace: "k", name: "t", fieldNames: ["f"], fieldTypes: [field])
                    var (after, schema) = (before, before.schema)
                    schema.keyspaces["k"] = keyspace
                    after.set(schema)
                    return after
                }
            }
        }
        #expect(throws: DecodingError.self) { try createType(depth: SchemaCodec.maximumTypeDepth) }
        try createType(depth: SchemaCodec.maximumTypeDepth - 1)
    }
}
