import Backup
import Environment
import S3Host
import SimulatedHost
import SystemHost
import Testing

/// What every `ObjectStore` promises.
///
/// With MARTLET_TEST_S3_BUCKET, the suite also runs on that bucket, which it empties, using the AWS environment variables.
@Suite(.serialized) struct ObjectStoreContractTests {
    enum Kind: Sendable {
        case simulated, simulatedFolder, folder, s3
        case external(bucket: String)

        func run(_ body: @escaping @Sendable (any ObjectStore) async throws -> Void) async throws {
            let world = SimulatedWorld(seed: 1)
            let host: Host = world.makeHost(name: "a").host
            world.objects.partByteCount = 1 << 20
            switch self {
            case .simulated:
                let service = try #require(host.objects)
                try world.run { try await body(service.open(bucket: "b", settings: [:])) }
            case .simulatedFolder: try world.run { try await body(FileObjectStore(root: "/store", host: host)) }
            case .folder:
                try await S3Fixture.run { try await body(FileObjectStore(root: $0.folder + "/store", host: $0.host)) }
            case .s3: try await S3Fixture.run { try await body($0.open()) }
            case .external(let bucket):
                try await S3Fixture.run {
                    let service = S3Service(
                        variables: EnvironmentVariables.all, time: $0.host.time, entropy: $0.host.entropy)
                    let store = try await service.open(bucket: bucket, settings: [:])
                    for object in try await store.list("") { try await store.delete(object.key) }
                    try await body(store)
                }
            }
        }
    }

    static let kinds: [Kind] =
        [.simulated, .simulatedFolder, .folder, .s3]
        + EnvironmentVariables.all.filter { $0.name == "MARTLET_TEST_S3_BUCKET" }.map { .external(bucket: $0.value) }

    @Test(arguments: kinds) func readsRangesOfTheLatestObject(kind: Kind) async throws {
        try await kind.run { store in
            try await store.put("a/b", [9, 9, 9, 9, 9])
            try await store.put("a/b", [1, 2, 3])
            let reads: [(count: Int, offset: Int, bytes: [UInt8])] = [
                (3, 0, [1, 2, 3]), (1, 1, [2]), (.max, 1, [2, 3]), (0, 0, []), (1, 3, []), (1, 9, []),
            ]
            for read in reads { #expect(try await store.get("a/b", read.count, at: read.offset) == read.bytes) }
            await #expect(throws: ObjectStoreError.notFound(key: "a")) { try await store.get("a", 1, at: 0) }
        }
    }

    @Test(arguments: kinds) func listsAFolderInByteOrder(kind: Kind) async throws {
        try await kind.run { store in
            let keys = ["a-b", "a/b c+d%20&<=?#", "a/b.c", "a/b/c", "a/é", "ab"]
            for key in keys.reversed() { try await store.put(key, [1, 2]) }
            #expect(try await store.list("") == keys.map { StoredObject(key: $0, byteCount: 2) })
            #expect(try await store.list("a/").map(\.key) == Array(keys[1...4]))
            #expect(try await store.list("ab/").isEmpty)
            #expect(try await store.list("missing/").isEmpty)
        }
    }

    @Test(arguments: kinds) func deletesOnlyTheNamedObject(kind: Kind) async throws {
        try await kind.run { store in
            for key in ["a/b/c", "a/d"] { try await store.put(key, [1]) }
            for key in ["a/b/c", "a/b/c", "a"] { try await store.delete(key) }
            #expect(try await store.list("").map(\.key) == ["a/d"])
        }
    }

    @Test(arguments: kinds) func anUploadAppearsWhenItIsFinished(kind: Kind) async throws {
        try await kind.run { store in
            let large = try await store.uploadParts("large")
            let empty = try await store.beginUpload("empty", byteCount: 0)
            let small = try await store.beginUpload("small", byteCount: 1)
            try await small.append([7])
            #expect(try await store.list("").isEmpty)
            for upload in [large, empty, small] {
                try await upload.finish()
                await upload.abort()
            }
            #expect(try await store.list("").map(\.byteCount) == [0, 8_388_611, 1])
            #expect(try await store.get("large", 2, at: large.partByteCount - 1) == [1, 2])
            #expect(try await store.get("empty", 1, at: 0).isEmpty)
        }
    }

    @Test(arguments: kinds) func anAbortedOrShortUploadKeepsTheOldObject(kind: Kind) async throws {
        try await kind.run { store in
            try await store.put("key", [7])
            try await store.uploadParts("key").abort()
            let short = try await store.beginUpload("key", byteCount: 5)
            #expect(await refusal { try await short.finish() } != "")
            await short.abort()
            #expect(try await store.list("") == [StoredObject(key: "key", byteCount: 1)])
        }
    }

    @Test(arguments: kinds) func aCancelledTaskStoresNothing(kind: Kind) async throws {
        try await kind.run { store in
            await withTaskGroup(of: Void.self) { group in
                group.cancelAll()
                group.addTask {
                    _ = await #expect(throws: ObjectStoreError.cancelled) { try await store.put("a", [1]) }
                }
            }
            let objects = try await store.list("")
            #expect(objects.isEmpty)
        }
    }

    @Test(arguments: [Kind.simulatedFolder, .s3]) func keysCannotLeaveTheStore(kind: Kind) async throws {
        try await kind.run { store in
            for key in ["", "..", "../a", "a/../../b", "/a", "a/", "./a", "../\u{301}a"] {
                #expect(await refusal { try await store.put(key, []) }.contains("not a valid object key"))
                #expect(await refusal { try await store.get(key, 1, at: 0) }.contains("not a valid object key"))
                #expect(await refusal { try await store.delete(key) }.contains("not a valid object key"))
            }
        }
    }
}
