package import Environment
import Primitives

/// An error reading a Cassandra SSTable.
package enum CassandraFileError: Error, Equatable {
    case disk(DiskError)
    /// The file is corrupt at `offset`. `part` specifies what the offset refers to.
    case corrupt(path: String, offset: Int, part: Part, what: String)
    /// The file is intact but unsupported. `what` is a sentence that tells the user what to do.
    case unsupported(path: String, what: String)
    /// The file does not match the target table.
    case mismatch(path: String, what: String)

    package enum Part: Sendable, Equatable {
        /// The raw file.
        case file
        /// The decompressed contents.
        case contents
    }
}

extension CassandraFileError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .disk(let error): "\(error)"
        case .corrupt(let path, let offset, .file, let what): "\(path) is corrupt at byte \(offset): \(what)."
        case .corrupt(let path, let offset, .contents, let what):
            "\(path) is corrupt at byte \(offset) of its decompressed contents: \(what)."
        case .unsupported(let path, let what): "\(path) cannot be read: \(what)"
        case .mismatch(let path, let what): "\(path) does not match the table: \(what)"
        }
    }
}

extension CassandraFileError {
    /// Converts a decoding error for bytes that begin at offset `start`.
    init(_ error: DecodingError, path: String, from start: Int, _ part: Part) {
        switch error {
        case .truncated(let offset, let missing):
            self = .corrupt(path: path, offset: start + offset, part: part, what: "\(missing) bytes are missing")
        case .checksumMismatch(let offset, _, _):
            self = .corrupt(path: path, offset: start + offset, part: part, what: "the checksum does not match")
        case .invalid(let offset, let what):
            self = .corrupt(path: path, offset: start + offset, part: part, what: "there is \(what)")
        case .newer(let what, let version, _):
            self = .unsupported(path: path, what: "\(what) have the version \(version).")
        }
    }
}

/// Something valid in a file that cannot be imported exactly.
struct UnsupportedContents: Error {
    /// Completes "it has …".
    let what: String
    let advice: String

    init(_ what: String, advice: String = "Export this table with COPY TO instead.") {
        self.what = what
        self.advice = advice
    }
}

/// Runs a disk operation and wraps its error in a `CassandraFileError`.
func onDisk<Result>(_ work: () async throws(DiskError) -> Result) async throws(CassandraFileError) -> Result {
    do throws(DiskError) { return try await work() } catch { throw .disk(error) }
}
