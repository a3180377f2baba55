package import Environment
import Primitives

/// An error finding, dumping or importing SSTables. Its description consists of complete sentences.
package struct SSTableToolError: Error, Equatable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }

    init(_ error: DiskError) {
        self.description = "\(error)."
    }
}

/// Runs a disk operation and wraps its error in a `SSTableToolError`.
func onDisk<Result>(_ work: () async throws(DiskError) -> Result) async throws(SSTableToolError) -> Result {
    do throws(DiskError) { return try await work() } catch { throw SSTableToolError(error) }
}

extension Disk {
    /// Reads an entire text file.
    ///
    /// - Throws: if the file is larger than `byteLimit` bytes.
    package func text(of path: String, byteLimit: Int = 16 << 20) async throws(SSTableToolError) -> String {
        let file: any DiskFile = try await onDisk { () throws(DiskError) in try await open(path, .read) }
        var bytes: [UInt8]?
        if file.byteCount <= byteLimit {
            bytes = try await onDisk { () throws(DiskError) in try await file.read(file.byteCount, at: 0) }
        }
        await file.close()
        guard let bytes else {
            throw SSTableToolError("\(path) is larger than \(byteLimit) bytes, which is too large for a schema file.")
        }
        do throws(UndecodableText) {
            return String(decoding: try TextDecoder.decode(bytes), as: UTF8.self)
        } catch { throw SSTableToolError("\(path) cannot be read at \(error). Save it as UTF-8.") }
    }
}

extension DiskFile {
    /// Closes the file after the work, even if that fails.
    func closing<Value>(after work: () async throws -> Value) async throws -> Value {
        let outcome: Result<Value, any Error>
        do { outcome = .success(try await work()) } catch { outcome = .failure(error) }
        await close()
        return try outcome.get()
    }
}
