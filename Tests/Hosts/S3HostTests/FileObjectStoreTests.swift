import Backup
import Environment
import SimulatedHost
import SystemHost
import Testing

@Suite struct FileObjectStoreTests {
    @Test(arguments: UInt64(1)...30) func concurrentChangesSurviveAPowerFailure(seed: UInt64) throws {
        let world = SimulatedWorld(seed: seed)
        let machine = world.makeHost(name: "a")
        let store = FileObjectStore(root: "/backups/one", host: machine.host)
        try world.run {
            try await store.put("a/b/old", [1])
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await store.delete("a/b/old") }
                for bytes: [UInt8] in [[2], [3, 3]] {
                    group.addTask {
                        for _ in 0..<seed % 5 { _ = try await machine.host.disk.kind(of: "/") }
                        try await store.put("a/b/new", bytes)
                    }
                }
            }
        }
        machine.crash()
        let again = FileObjectStore(root: "/backups/one", host: machine.restart())
        #expect(try world.run { try await again.list("") }.map(\.key) == ["a/b/new"])
        #expect([[2], [3, 3]].contains(try world.run { try await again.get("a/b/new", 9, at: 0) }))
    }

    @Test func abandonedUploadsAreRemovedAfterAWeek() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let store = FileObjectStore(root: "/backups", host: machine.host)
        _ = try world.run { try await store.beginUpload("a/b", byteCount: 1) }
        for fileCount in [1, 0] {
            try world.run(for: .seconds(4 * 86_400))
            #expect(try world.run { try await store.list("") }.isEmpty)
            #expect(machine.disk.files().count == fileCount)
        }
    }

    @Test func filesArePrivateAndEmptyFoldersAreRemoved() async throws {
        try await S3Fixture.run { fixture in
            let store = FileObjectStore(root: fixture.folder + "/store", host: fixture.host)
            try await store.put("a/b/c", [1])
            try await store.beginUpload("a/d", byteCount: 1).abort()
            #expect(!SmallFiles.isAccessibleToOtherUsers(fixture.folder + "/store/a/b/c"))
            #expect(await refusal { try await store.list("../") } != "")
            try await store.delete("a/b/c")
            #expect(try await fixture.host.disk.list(fixture.folder + "/store").isEmpty)
        }
    }
}
