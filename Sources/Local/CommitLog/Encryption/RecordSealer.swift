import Environment
package import Primitives

/// Encrypts records that can each be read alone, with a key of its own.
///
///     record := key ID (8) · salt (16) · ciphertext · tag (16)
package final class RecordSealer: Sendable {
    package static let overhead: Int = 40

    private let name: [UInt8]
    private let key: SecretKey
    private let cryptography: any Cryptography

    package init(_ keys: KeyRing, for purpose: String) {
        (name, key) = keys.newKey(for: purpose)
        cryptography = keys.cryptography
    }

    /// Hot: once per write.
    ///
    /// - Parameter number: the nonce. No two records of one sealer may be stored with the same one.
    package func seal(_ plaintext: UnsafeRawBufferPointer, number: UInt64, to writer: inout ByteWriter) {
        writer.write(name)
        writer.writeDirectly(upTo: plaintext.count + 16) { target in
            if let start = target.baseAddress { cryptography.encrypt(plaintext, key, nonce: (number, 0), to: start) }
            return target.count
        }
    }

    package func seal(_ plaintext: ArraySlice<UInt8>, number: UInt64) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: plaintext.count + RecordSealer.overhead)
        plaintext.withUnsafeBytes { seal($0, number: number, to: &writer) }
        return writer.array()
    }
}

/// Decrypts the records of any `RecordSealer` with the same purpose.
package struct RecordOpener: Sendable {
    private let keys: KeyRing?
    private let purpose: String
    private var last: (name: [UInt8], key: SecretKey)?

    package init(_ keys: KeyRing?, for purpose: String) { (self.keys, self.purpose) = (keys, purpose) }

    /// Returns nil if the record is corrupt.
    package mutating func open(_ record: ArraySlice<UInt8>, number: UInt64) throws(MissingKey) -> [UInt8]? {
        guard record.count >= RecordSealer.overhead else { return nil }
        if last.map({ record.starts(with: $0.name) }) != true {
            guard let id = KeyID(record) else { return nil }
            guard let key = keys?.key(id, salt: Array(record.dropFirst(8).prefix(16)), for: purpose) else {
                throw MissingKey(id)
            }
            last = (Array(record.prefix(24)), key)
        }
        guard let keys, let key = last?.key else { return nil }
        var plaintext: [UInt8] = [UInt8](repeating: 0, count: record.count - RecordSealer.overhead)
        let isIntact: Bool = record.dropFirst(24).withUnsafeBytes {
            keys.cryptography.decrypt($0, key, nonce: (number, 0), to: &plaintext)
        }
        return isIntact ? plaintext : nil
    }
}
