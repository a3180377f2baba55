package import Environment
import Synchronization

/// The keys of a process (docs/formats/encryption.md).
///
///     master key ──HMAC──▶ root key ──HMAC of a random salt──▶ the key of one file, object or run of records
///
/// After a rotation, the former root key is stored under the new one: it is wrapped.
package final class KeyRing: Sendable {
    /// What new data is encrypted.
    package enum Coverage: String, Sendable {
        case all, backups
        case nothing = "none"
    }

    package let current: KeyID
    package let coverage: Coverage
    let cryptography: any Cryptography
    let entropy: any Entropy
    private let currentRoot: SecretKey
    private let state: Mutex<(roots: [KeyID: SecretKey], wrapped: [String: [UInt8]])>

    /// The folder of wrapped keys, in a data directory and in a backup destination.
    package static let folderName: String = "encryption-keys"
    package static let wrappedByteCount: Int = RecordSealer.overhead + 32

    /// The key of new local files; nil if they are not encrypted.
    package var localKey: KeyID? { coverage == .all ? current : nil }
    /// The wrapped keys that have been read or made, by file name.
    package var wrapped: [String: [UInt8]] { state.withLock { $0.wrapped } }

    package init(_ text: [UInt8], coverage: Coverage, host: Host) throws(MasterKeys.Failure) {
        guard let cryptography = host.cryptography, cryptography.failure == nil else {
            throw MasterKeys.Failure(description: host.cryptography?.failure ?? "This program cannot encrypt.")
        }
        let roots: [SecretKey] = try MasterKeys.parse(text).map { cryptography.hmac($0, Array("martlet root".utf8)) }
        let ids: [KeyID] = roots.map { KeyID(hash: cryptography.hmac($0, Array("id".utf8)).bytes) }
        (self.cryptography, self.coverage, entropy, current) = (cryptography, coverage, host.entropy, ids[0])
        currentRoot = roots[0]
        state = Mutex((Dictionary(zip(ids, roots)) { first, _ in first }, [:]))
    }

    package func has(_ id: KeyID) -> Bool { state.withLock { $0.roots[id] != nil } }

    /// Returns a new key, and the 24 bytes that name it: the current ID and a salt.
    func newKey(for purpose: String) -> (name: [UInt8], key: SecretKey) {
        let salt: [UInt8] = withUnsafeBytes(of: (entropy.next(), entropy.next())) { [UInt8]($0) }
        return (current.bytes + salt, cryptography.hmac(currentRoot, salt + purpose.utf8))
    }

    func key(_ id: KeyID, salt: [UInt8], for purpose: String) -> SecretKey? {
        state.withLock { $0.roots[id] }.map { cryptography.hmac($0, salt + purpose.utf8) }
    }

    /// Wraps a key under the current one. Returns nil if the key is missing.
    package func wrap(_ id: KeyID) -> (name: String, bytes: [UInt8])? {
        let name: String = "\(id)_\(current)"
        return state.withLock { $0.roots[id] }.map {
            (name, RecordSealer(self, for: "key " + name).seal($0.bytes[...], number: 0))
        }
    }

    /// Learns all keys that a chain of these wrapped keys leads to.
    package func unwrap(_ files: [String: [UInt8]]) {
        var (pending, count): ([String: [UInt8]], Int) = (files, .max)
        while exchange(&count, with: pending.count) > pending.count {
            for (name, bytes) in pending {
                var opener: RecordOpener = RecordOpener(self, for: "key " + name)
                guard let id = KeyID(text: name.prefix(16)), let root = try? opener.open(bytes[...], number: 0) else {
                    continue
                }
                state.withLock { ($0.roots[id], $0.wrapped[name]) = (SecretKey(root), bytes) }
                pending[name] = nil
            }
        }
    }
}

extension Host {
    /// Nil if no key is configured.
    package var keys: KeyRing? { (disk as? EncryptedDisk)?.keys }
}
