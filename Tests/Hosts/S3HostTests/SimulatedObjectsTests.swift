import Environment
import SimulatedHost
import Testing

@Suite struct SimulatedObjectsTests {
    private let world = SimulatedWorld(seed: 1)

    private func store(on name: String) throws -> any ObjectStore {
        let service = try #require(world.makeHost(name: name).host.objects)
        return try world.run { try await service.open(bucket: "b", settings: [:]) }
    }

    @Test func requestsFailBeforeOrAfterTheirEffect() throws {
        let (near, far) = (try store(on: "near"), try store(on: "far"))
        world.objects.faults.unreachableFrom = ["far"]
        world.objects.faults.failureAfterEffectProbability = 1
        try world.run {
            #expect(await outage { try await far.put("unreachable", [1]) } != "")
            #expect(await outage { try await near.put("after", [1]) } != "")
            world.objects.faults.failureBeforeEffectProbability = 1
            #expect(await outage { try await near.put("before", [1]) } != "")
            world.objects.intercept = { $0.operation == .delete ? .refusal : nil }
            #expect(await refusal { try await near.delete("after") } != "")
        }
        #expect(world.objects["b"].keys == ["after"])
    }

    @Test func machinesShareObjectsThatCanBeCorruptedDelayedAndTruncated() throws {
        let (writer, reader, bucket) = (try store(on: "a"), try store(on: "b"), world.objects["b"])
        world.objects.faults.delay = .seconds(1) ... .seconds(2)
        try world.run { try await writer.put("key", [4, 4, 4]) }
        #expect((1_000_000_000...2_000_000_000).contains(world.nowNanoseconds))
        bucket.corrupt("key")
        #expect(try world.run { try await reader.get("key", 2, at: 0) } == [4, 5])
        #expect([bucket.uploadedByteCount, bucket.downloadedByteCount, bucket.storedByteCount] == [3, 2, 3])
        world.objects.faults.truncatedReadProbability = 1
        #expect(try world.run { try await reader.get("key", 3, at: 0) }.count < 3)
    }
}
