import Primitives

/// The checksum with which the server verifies uploaded bytes.
enum PayloadChecksum: String, Sendable {
    case crc32c
    /// For servers that reject or ignore the `x-amz-checksum` headers.
    case md5

    var header: String { self == .crc32c ? "x-amz-checksum-crc32c" : "content-md5" }

    func value(of bytes: [UInt8]) -> String {
        if self == .md5 { return Base64.encode(MD5.digest(bytes)) }
        let checksum: UInt32 = Checksum.crc32c(bytes.span.bytes)
        return Base64.encode(withUnsafeBytes(of: checksum.bigEndian) { Array($0) })
    }
}
