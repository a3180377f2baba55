/// The primitives of encryption at rest: AES-256-GCM and HMAC-SHA-256. They are pure functions, and safe on any thread.
public protocol Cryptography: Sendable {
    /// Nil if the other methods may be called.
    var failure: String? { get }

    func hmac(_ key: SecretKey, _ message: [UInt8]) -> SecretKey

    /// Writes the ciphertext, which is as long as the plaintext, and a tag of 16 bytes. The nonce is big-endian.
    func encrypt(
        _ plaintext: UnsafeRawBufferPointer, _ key: SecretKey, nonce: (UInt64, UInt32),
        to target: UnsafeMutableRawPointer)

    /// Reverses `encrypt`. Returns false if the tag is wrong; the target must then not be used.
    func decrypt(
        _ sealed: UnsafeRawBufferPointer, _ key: SecretKey, nonce: (UInt64, UInt32), to target: UnsafeMutableRawPointer
    ) -> Bool
}

/// A key of 256 bits, which never shows in a description.
public struct SecretKey: Sendable, Equatable, CustomStringConvertible {
    private var words: SIMD4<UInt64> = .zero

    public var description: String { "(secret)" }
    public var bytes: [UInt8] { withUnsafeBytes(of: words) { [UInt8]($0) } }

    /// Takes the first 32 bytes.
    public init(_ bytes: [UInt8]) { withUnsafeMutableBytes(of: &words) { $0.copyBytes(from: bytes.prefix(32)) } }
}
