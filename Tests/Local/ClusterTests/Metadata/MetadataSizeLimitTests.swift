import Environment
import SimulatedHost
import Testing

@testable import Cluster

@Suite struct MetadataSizeLimitTests {
    @Test func onlyMetadataThatCanBeReadBackIsStored() throws {
        let harness = MetadataHarness(seed: 1, machineCount: 1)
        harness.startLater(0)
        try harness.world.run(for: .seconds(5))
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
        for name in ["a", "b", "c"] { try store(name, mebibytes: 15) }
        #expect(throws: MetadataFailure.self) { try store("d", mebibytes: 4) }
        try store("a", mebibytes: 1)
        try store("d", mebibytes: 4)
        let current = try #require(log.current)
        #expect(try MetadataCodec.decodeMetadata(MetadataCodec.encode(current)).epoch == current.epoch)
    }
}
