package import Environment
import Primitives

/// Why a file of Cassandra could not be read.
package enum CassandraFileError: Error, Equatable {
    case disk(DiskError)
    /// The bytes at `offset` are none that Cassandra writes. `part` says which bytes are counted.
    case damaged(path: String, offset: Int, part: Part, what: String)
    /// The file is sound, and of a kind that is not read here. `what` is a sentence with what to do.
    case unreadable(path: String, what: String)
    /// The file does not fit the table that it is read for.
    case mismatch(path: String, what: String)

    package enum Part: Sendable, Equatable {
        /// The file as it is on the disk.
        case file
        /// What the file holds once it is decompressed.
        case contents
    }
}

extension CassandraFileError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .disk(let error): "\(error)"
        case .damaged(let path, let offset, .file, let what): "\(path) is corrupt at byte \(offset): \(what)."
        case .damaged(let path, let offset, .contents, let what):
            "\(path) is corrupt at byte \(offset) of its decompressed contents: \(what)."
        case .unreadable(let path, let what): "\(path) cannot be read: \(what)"
        case .mismatch(let path, let what): "\(path) does not match the table: \(what)"
        }
    }
}

extension CassandraFileError {
    /// What is wrong with bytes that begin at `start`.
    init(_ error: DecodingError, path: String, from start: Int, _ part: Part) {
        switch error {
        case .truncated(let offset, let missing):
            self = .damaged(path: path, offset: start + offset, part: part, what: "\(missing) bytes are missing")
        case .checksumMismatch(let offset, _, _):
            self = .damaged(path: path, offset: start + offset, part: part, what: "the checksum does not match")
        case .invalid(let offset, let what):
            self = .damaged(path: path, offset: start + offset, part: part, what: "there is \(what)")
        case .newer(let what, let version, _):
            self = .unreadable(path: path, what: "\(what) have the version \(version).")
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

/// Runs disk work, whose errors become those of this target.
func onDisk<Result>(_ work: () async throws(DiskError) -> Result) async throws(CassandraFileError) -> Result {
    do throws(DiskError) { return try await work() } catch { throw .disk(error) }
}
