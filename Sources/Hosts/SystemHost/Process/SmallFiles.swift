package import Environment
import Glibc

/// Whole files, read and written at once by command lines, before there is a loop to wait on.
package enum SmallFiles {
    /// Reads a file, or standard input for `-`.
    ///
    /// - Parameter limit: the most bytes that are taken; a longer file is an error (EFBIG).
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

    /// Writes a file, replacing what was there; not durable.
    ///
    /// - Parameter isPrivate: whether only this user may read it, when it is made now.
    package static func write(_ bytes: [UInt8], to path: String, isPrivate: Bool = false) throws(DiskError) {
        try write(bytes, to: path, flags: O_TRUNC, mode: isPrivate ? 0o600 : 0o644)
    }

    /// Whether a file is there and others than this user may read or write it, or own it; root takes the files of all.
    package static func isOpenToOthers(_ path: String) -> Bool {
        var status = stat()
        guard stat(path, &status) == 0 else { return false }
        let isOwn: Bool = getuid() == 0 || status.st_uid == getuid()
        return !isOwn || status.st_mode & (S_IRGRP | S_IWGRP | S_IROTH | S_IWOTH) != 0
    }

    /// Writes behind what a file has, which is made when it does not exist; not durable.
    package static func append(_ bytes: [UInt8], to path: String) throws(DiskError) {
        // On Linux a file that is open for appending ignores the offset of a write.
        try write(bytes, to: path, flags: O_APPEND)
    }

    /// Gives a file another name, which no other file may have; false when there is no such file.
    package static func rename(_ path: String, to target: String) throws(DiskError) -> Bool {
        // A second name fails where there is a file already; renaming would replace it.
        if link(path, target) != 0 {
            if errno == ENOENT { return false }
            // Some file systems have no second names.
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
        // A named pipe cannot be written at an offset, so its reader is not awaited.
        let descriptor: Int32 = retrying { open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK | flags, mode) }
        if descriptor < 0 { throw .last(path) }
        defer { close(descriptor) }
        let result: Result<Void, DiskError> = bytes.withUnsafeBytes { buffer in
            Result { () throws(DiskError) in try writeFully(descriptor, buffer, at: 0, path: path) }
        }
        try result.get()
    }
}
