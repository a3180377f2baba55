import CSystemCalls
import Glibc

/// The resource usage and limits of the process.
package enum ProcessResources {
    /// The resident set size in bytes, or 0 if it is unavailable.
    package static var residentByteCount: Int {
        let descriptor: Int32 = retrying { open("/proc/self/statm", O_RDONLY | O_CLOEXEC) }
        guard descriptor >= 0 else { return 0 }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: 128)
        let count: Int = retrying { read(descriptor, &bytes, bytes.count) }
        guard count > 0 else { return 0 }
        let fields = String(decoding: bytes[..<count], as: UTF8.self).split(separator: " ")
        guard fields.count > 1, let pages = Int(fields[1]) else { return 0 }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }

    /// The CPU time of all threads of the process.
    package static var cpuNanoseconds: UInt64 {
        var used = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used)
        return UInt64(truncatingIfNeeded: used.tv_sec) &* 1_000_000_000 &+ UInt64(truncatingIfNeeded: used.tv_nsec)
    }

    /// The number of CPUs that the process may use: its affinity mask, capped by its control group's quota.
    package static var cpuCount: Int {
        let allowed: Int32 = martlet_allowed_processors()
        let count: Int = allowed > 0 ? Int(allowed) : sysconf(Int32(_SC_NPROCESSORS_ONLN))
        return max(1, min(count, controlGroup.cpuCount ?? count))
    }

    /// The memory available to the process in bytes: physical memory, capped by its control group's limit. 0 if
    /// unknown.
    package static var memoryByteCount: Int {
        let (pages, pageByteCount) = (sysconf(Int32(_SC_PHYS_PAGES)), sysconf(Int32(_SC_PAGESIZE)))
        let physical: Int = pages > 0 && pageByteCount > 0 ? pages * pageByteCount : 0
        guard let limit = controlGroup.memoryByteCount, limit < physical || physical == 0 else { return physical }
        return limit
    }

    private static var controlGroup: ControlGroup {
        ControlGroup { path in
            (try? SmallFiles.read(path, limit: 64 << 10)).map { String(decoding: $0, as: UTF8.self) }
        }
    }

    /// Raises the open file limit to the maximum allowed. Returns the new limit, or nil on failure.
    @discardableResult
    package static func raiseOpenFileLimit() -> Int? {
        let limit: Int64 = martlet_raise_file_limit()
        return limit < 0 ? nil : Int(clamping: limit)
    }

    /// Lets the allocator reuse the buffers of a page of rows. By default it returns them to the system after every page,
    /// and the page faults can double the CPU time of a scan.
    package static func retainPageBuffers() {
        mallopt(M_MMAP_THRESHOLD, 8 << 20)
        mallopt(M_TRIM_THRESHOLD, 8 << 20)
    }

    /// Keeps the program's code resident once it has run, even under heavy disk I/O. Returns whether this is permitted.
    @discardableResult
    package static func lockCodeInMemory() -> Bool { martlet_keep_code() == 0 }

    package static func environmentVariable(_ name: String) -> String? {
        getenv(name).map { String(cString: $0) }
    }

    package static var hostName: String {
        var bytes = [CChar](repeating: 0, count: 256)
        // The last byte stays zero, so that a truncated name is terminated.
        guard gethostname(&bytes, bytes.count - 1) == 0 else { return "localhost" }
        return String(decoding: bytes.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Exits the process immediately.
    package static func exit(_ status: Int32) -> Never {
        Glibc.exit(status)
    }
}
