import Glibc

/// Operations on the current process.
package enum OwnProcess {
    /// Re-executes the program with the same arguments and an environment variable set. Returns only on failure, or if
    /// the variable already has that value.
    package static func restart(setting name: String, to value: String) {
        guard ProcessResources.environmentVariable(name) != value, setenv(name, value, 1) == 0 else { return }
        execv("/proc/self/exe", CommandLine.unsafeArgv)
    }

    /// Re-executes the program with different arguments and an environment variable set. Returns only on failure.
    package static func restart(with arguments: [String], setting name: String, to value: String) {
        guard setenv(name, value, 1) == 0 else { return }
        let all: [String] = [CommandLine.arguments.first ?? ""] + arguments
        var pointers: [UnsafeMutablePointer<CChar>?] = all.map { strdup($0) }
        pointers.append(nil)
        execv("/proc/self/exe", &pointers)
        for pointer in pointers { free(pointer) }
    }

    /// Writes a line to standard output without buffering, so that a reader sees it immediately.
    package static func print(_ line: String) {
        var bytes: [UInt8] = Array((line + "\n").utf8)[...].map { $0 }
        while !bytes.isEmpty {
            let count: Int = write(1, bytes, bytes.count)
            if count <= 0 {
                if count < 0, errno == EINTR { continue }
                return
            }
            bytes.removeFirst(count)
        }
    }
}
