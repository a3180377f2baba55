import Environment
import Glibc

extension DiskError {
    /// Converts an `errno` value to an error for a path.
    static func system(_ code: Int32, _ path: String) -> DiskError {
        switch code {
        case ENOENT: .notFound(path: path)
        case EEXIST: .alreadyExists(path: path)
        case ENOSPC, EDQUOT: .outOfSpace(path: path)
        default: .failed(path: path, code: code, reason: systemReason(code))
        }
    }

    /// Converts the current thread's `errno`.
    static func last(_ path: String) -> DiskError {
        system(errno, path)
    }
}

/// Returns the system's message for an `errno` value.
func systemReason(_ code: Int32) -> String {
    guard let text = strerror(code) else { return "error \(code)" }
    return String(cString: text)
}

/// Retries a call while it fails with `EINTR`.
func retrying<Number: SignedInteger>(_ call: () -> Number) -> Number {
    while true {
        let result: Number = call()
        if result >= 0 || errno != EINTR { return result }
    }
}

/// Reads at `offset` until `target` is full or the file ends. Returns the number of bytes read.
func readFully(
    _ descriptor: Int32, into target: UnsafeMutableRawBufferPointer, at offset: Int, path: String
) throws(DiskError) -> Int {
    var done = 0
    while done < target.count {
        let part = UnsafeMutableRawBufferPointer(rebasing: target[done...])
        let count: Int = retrying { pread(descriptor, part.baseAddress, part.count, off_t(offset + done)) }
        if count < 0 { throw .last(path) }
        if count == 0 { break }
        done += count
    }
    return done
}

func writeFully(
    _ descriptor: Int32, _ bytes: UnsafeRawBufferPointer, at offset: Int, path: String
) throws(DiskError) {
    var done = 0
    while done < bytes.count {
        let part = UnsafeRawBufferPointer(rebasing: bytes[done...])
        let count: Int = retrying { pwrite(descriptor, part.baseAddress, part.count, off_t(offset + done)) }
        if count < 0 { throw .last(path) }
        // A zero-byte write without an error would loop forever.
        if count == 0 { throw .system(EIO, path) }
        done += count
    }
}

func sizeOfFile(_ descriptor: Int32, path: String) throws(DiskError) -> Int {
    var status = stat()
    if fstat(descriptor, &status) != 0 { throw .last(path) }
    return Int(status.st_size)
}

/// Reads up to `count` bytes, allocating no more than the file has.
func readBytes(_ descriptor: Int32, _ count: Int, at offset: Int, path: String) throws(DiskError) -> [UInt8] {
    guard count >= 0, offset >= 0 else { throw .system(EINVAL, path) }
    let available: Int = max(0, try sizeOfFile(descriptor, path: path) - offset)
    let readByteCount: Int = min(count, available)
    guard readByteCount > 0 else { return [] }
    var failure: DiskError?
    let bytes = [UInt8](unsafeUninitializedCapacity: readByteCount) { buffer, initialized in
        do throws(DiskError) {
            initialized = try readFully(descriptor, into: UnsafeMutableRawBufferPointer(buffer), at: offset, path: path)
        } catch {
            failure = error
            initialized = 0
        }
    }
    if let failure { throw failure }
    return bytes
}
