package import Environment
import Glibc

/// Synchronous whole-file I/O for command-line programs, before an event loop exists.
package enum SmallFiles {
    /// Reads a file, or standard input for `-`.
    ///
    /// - Parameter limit: the maximum size in bytes. A larger file is an error (EFBIG).
    package static func read(_ path: String, limit: Int = 256 << 20) throws(DiskError) -> [UInt8] {
        let isInput: Bool = path == "-"
        let descriptor: Int32 = isInput ? 0 : retrying { open(path, O_RDONLY | O_CLOEXEC) }
        if descriptor < 0 { throw .last(path) }
        defer { if !isInput { close(descriptor) } }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 64 * 1_024)
        while true {
            let count: Int = retrying { Glibc.read(descriptor, &chunk, chunk.count) }
            if count < 0 { throw .last(path) }
            if count == 0 { return bytes }
            bytes.append(contentsOf: chunk[..<count])
            if bytes.count > limit { throw .system(EFBIG, path) }
        }
    }

    /// Writes a file, replacing its contents. Not durable.
    ///
    /// - Parameter isPrivate: whether a newly created file is readable only by this user.
    package static func write(_ bytes: [UInt8], to path: String, isPrivate: Bool = false) throws(DiskError) {
        try write(bytes, to: path, flags: O_TRUNC, mode: isPrivate ? 0o600 : 0o644)
    }

    /// Whether the file exists and another user owns it or may read or write it. For root, any owner is acceptable.
    package static func isAccessibleToOtherUsers(_ path: String) -> Bool {
        var status = stat()
        guard stat(path, &status) == 0 else { return false }
        let isOwn: Bool = getuid() == 0 || status.st_uid == getuid()
        return !isOwn || status.st_mode & (S_IRGRP | S_IWGRP | S_IROTH | S_IWOTH) != 0
    }

    /// Appends to a file, creating it if necessary. Not durable.
    package static func append(_ bytes: [UInt8], to path: String) throws(DiskError) {
        // On Linux a file that is open for appending ignores the offset of a write.
        try write(bytes, to: path, flags: O_APPEND)
    }

    /// Renames a file without replacing an existing one. Returns false if the source does not exist.
    package static func rename(_ path: String, to target: String) throws(DiskError) -> Bool {
        // `link` fails if the target exists, whereas `rename` would replace it.
        if link(path, target) != 0 {
            if errno == ENOENT { return false }
            // Some file systems do not support hard links.
            guard errno != EEXIST, access(target, F_OK) != 0, Glibc.rename(path, target) == 0 else {
                throw .last(target)
            }
            return true
        }
        if unlink(path) != 0 { throw .last(path) }
        return true
    }

    private static func write(
        _ bytes: [UInt8], to path: String, flags: Int32, mode: mode_t = 0o644
    ) throws(DiskError) {
        // A named pipe cannot be written at an offset, so do not block waiting for its reader.
        let descriptor: Int32 = retrying { open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK | flags, mode) }
        if descriptor < 0 { throw .last(path) }
        defer { close(descriptor) }
        let result: Result<Void, DiskError> = bytes.withUnsafeBytes { buffer in
            Result { () throws(DiskError) in try writeFully(descriptor, buffer, at: 0, path: path) }
        }
        try result.get()
    }
}
