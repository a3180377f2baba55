/// A destination: `s3://BUCKET/PREFIX` or `file:///PATH`. The path is taken literally, without percent-decoding.
package struct BackupURL: Hashable, Sendable, CustomStringConvertible {
    /// Nil for a directory.
    let bucket: String?
    let path: [String]

    private static let maximumByteCount: Int = 512

    /// Errors do not quote the text, which may contain credentials.
    package init(_ text: String) throws(BackupError) {
        guard text.utf8.count <= BackupURL.maximumByteCount else {
            throw .invalid("A destination is limited to \(BackupURL.maximumByteCount) bytes.")
        }
        guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F && !"@?#%\\".utf8.contains($0) }) else {
            throw .invalid(
                "A destination cannot contain @, ?, #, %, \\ or control characters. Credentials and options belong in the "
                    + "backup_s3_* settings.")
        }
        // Split by bytes: a slash followed by a combining mark is a single Character.
        let parts: [String] = text.utf8.split(separator: 0x2F).dropFirst().map { String(decoding: $0, as: UTF8.self) }
        guard !parts.contains("."), !parts.contains("..") else {
            throw .invalid("The path of a destination cannot have '.' or '..' as a component.")
        }
        if text.utf8.starts(with: "file:///".utf8) {
            (bucket, path) = (nil, parts)
        } else if text.utf8.starts(with: "s3://".utf8), let name = parts.first,
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || ".-_".contains($0)) })
        {
            (bucket, path) = (name, Array(parts.dropFirst()))
        } else {
            throw .invalid("A destination has the form 's3://bucket/prefix' or 'file:///absolute/path'.")
        }
    }

    /// Whether another destination is this one or below it, by whole path components.
    func contains(_ other: BackupURL) -> Bool {
        bucket == other.bucket && other.path.starts(with: path) { $0.utf8.elementsEqual($1.utf8) }
    }

    package var description: String {
        bucket.map { "s3://" + ([$0] + path).joined(separator: "/") } ?? "file:///" + path.joined(separator: "/")
    }
}
