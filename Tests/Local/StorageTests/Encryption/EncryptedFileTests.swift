import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

struct EncryptedFileTests {
    private static func ring(_ digit: String, _ host: Host) throws -> KeyRing {
        try KeyRing(Array(String(repeating: digit, count: 64).utf8), coverage: .all, host: host)
    }

    private func run(_ body: @escaping @Sendable (EncryptedDisk, Host) async throws -> Void) throws {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "node", loopCount: 1).host
        try world.run(on: host.loops[0]) {
            try await host.disk.createDirectory("/data")
            try await body(EncryptedDisk(host.disk, keys: Self.ring("a", host), dataDirectory: "/data"), host)
        }
    }

    /// Test case 14 of the GCM specification, and case 1 of RFC 4231.
    @Test func `The primitives match published examples`() throws {
        try run { disk, _ in
            var sealed = [UInt8](repeating: 0, count: 32)
            [UInt8](repeating: 0, count: 16).withUnsafeBytes {
                disk.keys.cryptography.encrypt($0, SecretKey([]), nonce: (0, 0), to: &sealed)
            }
            #expect(
                sealed.starts(with: [0xCE, 0xA7, 0x40, 0x3D]) && sealed[16...].starts(with: [0xD0, 0xD1, 0xC8, 0xA7]))
            let digest = disk.keys.cryptography.hmac(
                SecretKey([UInt8](repeating: 0x0B, count: 20)), Array("Hi There".utf8))
            #expect(digest.bytes.starts(with: [0xB0, 0x34, 0x4C, 0x61]))
        }
    }

    @Test func `Random writes and reads agree with an array`() throws {
        try run { disk, _ in
            var (generator, model) = (SeededGenerator(seed: 1), [UInt8]())
            let written = try await disk.open("/data/1.sst", .create)
            for (round, count) in ([4_039, 1, 1, 4_039, 4_040] + (0..<60).map { _ in generator.below(9_000) })
                .enumerated()
            {
                let offset = round < 5 || generator.chance(0.5) ? model.count : generator.below(model.count)
                let bytes = (0..<count).map { UInt8(truncatingIfNeeded: $0 / 3 + round) }
                try await written.write(bytes, at: offset)
                model.replaceSubrange(offset..<min(model.count, offset + count), with: bytes)
                let file = try await disk.open("/data/1.sst", .read)
                #expect(try await disk.kind(of: "/data/1.sst") == .file(byteCount: model.count))
                #expect(try await file.read(.max, at: 0) == model)
                let start = generator.below(model.count + 2)
                #expect(try await file.read(count, at: start) == Array(model.dropFirst(start).prefix(count)))
                await file.close()
            }
        }
    }

    @Test func `A moved page is unreadable, and a rewritten one gets another nonce`() throws {
        try run { disk, host in
            let (file, ones) = (try await disk.open("/data/1.sst", .create), [UInt8](repeating: 1, count: 20_000))
            try await file.write(ones, at: 0)
            let stored = try await host.disk.open("/data/1.sst", .update)
            let page = try await stored.read(4_096, at: 4_096)
            try await file.write(ones, at: 0)
            #expect(try await stored.read(8, at: 4_096 + 32) != Array(page[32..<40]))
            try await stored.write(page, at: 8_192)
            let error = await #expect(throws: DiskError.self) { try await file.read(1, at: 9_000) }
            #expect(error?.isUnreadable == true)
            try await stored.write([UInt8](repeating: 0, count: 4_096), at: 0)
            #expect(try await disk.open("/data/1.sst", .read).read(1, at: 13_000) == [1])
        }
    }

    @Test func `A missing or wrong key is not corruption`() throws {
        try run { disk, host in
            try await disk.open("/data/1.sst", .create).write([1, 2, 3], at: 0)
            let wrong = EncryptedDisk(host.disk, keys: try Self.ring("b", host), dataDirectory: "/data")
            let expected = MissingKey(disk.keys.current).failure(of: "/data/1.sst")
            #expect(!expected.isUnreadable)
            for other in [wrong, host.disk] {
                await #expect(throws: StorageError.disk(expected)) {
                    _ = try await SSTable.open(path: "/data/1.sst", disk: other)
                }
            }
        }
    }

    @Test func `Any changed byte of a record is corruption, and no missing key`() throws {
        try run { disk, _ in
            let record = RecordSealer(disk.keys, for: "test").seal([1, 2, 3], number: 7)
            var opener = RecordOpener(disk.keys, for: "test")
            #expect(try [7, 8].map { try opener.open(record[...], number: $0) } == [[1, 2, 3], nil])
            for index in record.indices {
                var changed = record[...]
                changed[index] ^= 1
                let opened = try opener.open(changed, number: 7)
                #expect(opened == nil)
            }
        }
    }

    @Test func `Keys are read as editors save them, and never quoted`() throws {
        let (hex, base64) = (String(repeating: "fF", count: 32), String(repeating: "/", count: 42) + "8=")
        let keys = try MasterKeys.parse(Array("\u{FEFF}# 2027\r\n \(hex) # new\r\n\r\n\(base64)".utf8))
        #expect(keys.map(\.bytes) == Array(repeating: Array(repeating: 255, count: 32), count: 2))
        for text in ["", hex + "f", "x" + hex.dropFirst()] {
            let error = #expect(throws: MasterKeys.Failure.self) { try MasterKeys.parse(Array(text.utf8)) }
            #expect(error?.description.contains("fF") == false)
        }
    }
}
