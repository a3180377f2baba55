import Environment
import Primitives
import Synchronization

/// A file that is encrypted page by page. A page that fails authentication is unreadable, like a bad sector.
///
///     page   := header · nonce u64 · ciphertext · tag (16)     4,096 bytes, but the last one may be shorter
///     header := magic (4) · key ID (8) · salt (16) · CRC-32C u32     the same in all pages
///
/// A write replaces the pages that it touches, so a crash can tear bytes that were synced. This suits files that are complete before
/// they are used, and no logs.
final class EncryptedFile: DiskFile {
    static let headerByteCount: Int = 32
    private static let magic: [UInt8] = [0x89] + "ME1".utf8
    static let pageByteCount: Int = 4_096
    private static let overhead: Int = headerByteCount + 24
    private static let purpose: String = "file"

    private let file: any DiskFile
    private let path: String
    private let header: [UInt8]
    private let key: SecretKey
    private let keys: KeyRing
    private let size: Atomic<Int>

    var byteCount: Int { size.load(ordering: .acquiring) }

    /// Returns nil unless a file with these first bytes is encrypted.
    static func keyID(inHeader header: [UInt8]) -> KeyID? {
        header == Self.header(Array(header.dropFirst(4).prefix(24))) ? KeyID(header.dropFirst(4)) : nil
    }

    private static func header(_ name: [UInt8]) -> [UInt8] {
        magic + name + withUnsafeBytes(of: Checksum.crc32c(name.span.bytes).bigEndian) { [UInt8]($0) }
    }

    init(creating file: any DiskFile, path: String, keys: KeyRing) {
        let (name, key): ([UInt8], SecretKey) = keys.newKey(for: Self.purpose)
        (self.file, self.path, self.keys, self.key, header) = (file, path, keys, key, Self.header(name))
        size = Atomic(0)
    }

    init(_ file: any DiskFile, path: String, header: [UInt8], id: KeyID, keys: KeyRing) throws(DiskError) {
        guard let key = keys.key(id, salt: Array(header.dropFirst(12).prefix(16)), for: Self.purpose) else {
            throw MissingKey(id).failure(of: path)
        }
        (self.file, self.path, self.keys, self.key, self.header) = (file, path, keys, key, header)
        size = Atomic(Self.byteCount(ofStored: file.byteCount))
    }

    // MARK: Offsets

    static func byteCount(ofStored stored: Int) -> Int {
        let page: Int = stored / pageByteCount
        return start(of: page) + max(0, stored - storedStart(of: page) - overhead)
    }

    private static func page(at offset: Int) -> Int { offset / (pageByteCount - overhead) }
    private static func start(of page: Int) -> Int { page * (pageByteCount - overhead) }
    private static func storedStart(of page: Int) -> Int { page * pageByteCount }

    /// The part of a read that is within the file, and the stored pages that have it; nil if there is none.
    private func ranges(_ count: Int, at offset: Int) -> (wanted: Range<Int>, stored: Range<Int>)? {
        let size: Int = byteCount
        guard offset >= 0, offset < size, count > 0 else { return nil }
        let end: Int = offset + min(count, size - offset)
        let last: Int = Self.page(at: end - 1)
        let storedEnd: Int =
            Self.storedStart(of: last) + min(size, Self.start(of: last + 1)) - Self.start(of: last) + Self.overhead
        return (offset..<end, Self.storedStart(of: Self.page(at: offset))..<storedEnd)
    }

    // MARK: Reading

    /// Hot: once per uncached block.
    private func decrypt(_ stored: UnsafeRawBufferPointer, _ wanted: Range<Int>) -> ArraySlice<UInt8>? {
        let first: Int = Self.page(at: wanted.lowerBound)
        let plaintext: [UInt8] = [UInt8](unsafeUninitializedCapacity: stored.count) { target, count in
            var (page, offset): (Int, Int) = (first, 0)
            while let start = target.baseAddress, stored.count - offset > Self.overhead {
                let end: Int = min(stored.count, Self.storedStart(of: page + 1) - Self.storedStart(of: first))
                let nonce: UInt64 = UInt64(
                    bigEndian: stored.loadUnaligned(fromByteOffset: offset + Self.headerByteCount, as: UInt64.self))
                let sealed: UnsafeRawBufferPointer = UnsafeRawBufferPointer(
                    rebasing: stored[(offset + Self.headerByteCount + 8)..<end])
                guard
                    keys.cryptography.decrypt(
                        sealed, key, nonce: (nonce, UInt32(truncatingIfNeeded: page)), to: start + count)
                else { return }
                count += end - offset - Self.overhead
                (page, offset) = (page + 1, end)
            }
        }
        let part: ArraySlice<UInt8> = plaintext.dropFirst(wanted.lowerBound - Self.start(of: first)).prefix(
            wanted.count)
        return part.count == wanted.count ? part : nil
    }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        guard let (wanted, stored) = ranges(count, at: offset) else { return [] }
        guard
            let bytes = try await file.read(stored.count, at: stored.lowerBound).withUnsafeBytes({ decrypt($0, wanted) }
            )
        else {
            throw .failed(
                path: path, code: 74,
                reason: "a page between the offsets \(stored.lowerBound) and \(stored.upperBound) fails authentication")
        }
        return Array(bytes)
    }

    func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int? {
        guard let (wanted, stored) = ranges(target.count, at: offset) else { return nil }
        return withUnsafeTemporaryAllocation(byteCount: stored.count, alignment: 8) { buffer in
            guard file.readIfCached(into: buffer, at: stored.lowerBound) == stored.count,
                let bytes = decrypt(UnsafeRawBufferPointer(buffer), wanted)
            else { return nil }
            bytes.withUnsafeBytes { target.copyMemory(from: $0) }
            return bytes.count
        }
    }

    func startRead(
        _ count: Int, at offset: Int, on loop: any Loop,
        completion: @escaping @Sendable (UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        guard let (wanted, stored) = ranges(count, at: offset) else { return false }
        return file.startRead(stored.count, at: stored.lowerBound, on: loop) {
            (self.decrypt($0, wanted) ?? []).withUnsafeBytes(completion)
        }
    }

    // MARK: Writing

    func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError) {
        if bytes.isEmpty { return }
        guard (0...byteCount).contains(offset) else {
            throw .failed(path: path, code: 22, reason: "an encrypted file cannot have holes")
        }
        let (first, end): (Int, Int) = (Self.page(at: offset), offset + bytes.count)
        let before: [UInt8] = try await read(offset - Self.start(of: first), at: Self.start(of: first))
        let after: [UInt8] = try await read(Self.start(of: Self.page(at: end - 1) + 1) - end, at: end)
        try await file.write(encrypt(before + bytes + after, from: first), at: first * Self.pageByteCount)
        size.max(end, ordering: .acquiringAndReleasing)
    }

    private func encrypt(_ plaintext: [UInt8], from first: Int) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: plaintext.count + plaintext.count / 64 + 128)

        let nonce: UInt64 = keys.entropy.next()
        var (rest, page): (ArraySlice<UInt8>, Int) = (plaintext[...], first)
        while case let part = rest.prefix(Self.start(of: page + 1) - Self.start(of: page)), !part.isEmpty {
            writer.write(header)
            writer.write(nonce)
            writer.writeDirectly(upTo: part.count + 16) { target in
                guard let start = target.baseAddress else { return 0 }
                part.withUnsafeBytes {
                    keys.cryptography.encrypt($0, key, nonce: (nonce, UInt32(truncatingIfNeeded: page)), to: start)
                }
                return target.count
            }
            (rest, page) = (rest.dropFirst(part.count), page + 1)
        }
        return writer.array()
    }

    func sync() async throws(DiskError) { try await file.sync() }
    func truncate(to byteCount: Int) async throws(DiskError) {
        throw .failed(path: path, code: 95, reason: "an encrypted file cannot be truncated")
    }
    func close() async { await file.close() }
}
