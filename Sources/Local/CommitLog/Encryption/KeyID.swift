package import Environment
import Primitives

/// Names a master key without revealing it. Its second half is a checksum, so that a corrupt ID is not taken for a missing key.
package struct KeyID: Hashable, Sendable, CustomStringConvertible {
    package let bytes: [UInt8]

    package var description: String { bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() }

    init(hash: [UInt8]) {
        let half: [UInt8] = Array(hash.prefix(4))
        bytes =
            half + withUnsafeBytes(of: Checksum.crc32c(half.span.bytes, seed: 0x4B45_5949).bigEndian) { [UInt8]($0) }
    }

    /// Reads the first eight bytes.
    package init?(_ stored: some Collection<UInt8>) {
        self.init(hash: Array(stored.prefix(4)))
        if !stored.starts(with: bytes) { return nil }
    }

    package init?(text: some StringProtocol) {
        guard text.utf8.count == 16, let number = UInt64(text, radix: 16) else { return nil }
        self.init(withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) })
    }
}

/// Data is encrypted with a key that this process does not have. It says nothing against the data.
package struct MissingKey: Error, CustomStringConvertible {
    package let id: KeyID

    package init(_ id: KeyID) { self.id = id }

    package var description: String {
        "it is encrypted with the key \(id); add that key to encryption_key_file or to the output of encryption_key_command"
    }

    /// ENOKEY, which does not count as unreadable.
    package func failure(of path: String) -> DiskError { .failed(path: path, code: 126, reason: description) }
}
