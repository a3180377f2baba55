import Glibc

/// Operations on the current process.
package enum CurrentProcess {
    /// Re-executes the program with the same arguments and an environment variable set. Returns only on failure, or if
    /// the variable already has that value.
    package static func restart(setting name: String, to value: String) {
        guard ProcessResources.environmentVariable(name) != value, setenv(name, value, 1) == 0 else { return }
        execv("/proc/self/exe", CommandLine.unsafeArgv)
    }

    /// Re-executes the program with different arguments and an environment variable set. Returns only on failure.
    package static func restart(with arguments: [String], setting name: String, to value: String) {
        guard setenv(name, value, 1) == 0 else { return }
        execute("/proc/self/exe", [CommandLine.arguments.first ?? ""] + arguments)
    }

    /// Replaces the process with another program, which gets default signal handling and none of the open sockets.
    /// Returns only on failure.
    package static func replace(with program: String, arguments: [String]) {
        guard access(program, X_OK) == 0 else { return }
        for descriptor: Int32 in 3..<Int32(clamping: min(sysconf(Int32(_SC_OPEN_MAX)), 65_536)) {
            var status: stat = stat()
            guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFSOCK else { continue }
            _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        }
        var unblocked: sigset_t = sigset_t()
        sigemptyset(&unblocked)
        pthread_sigmask(SIG_SETMASK, &unblocked, nil)
        for number: Int32 in [SIGHUP, SIGINT, SIGPIPE, SIGTERM] { signal(number, SIG_DFL) }
        execute(program, [program] + arguments)
    }

    private static func execute(_ program: String, _ commandLine: [String]) {
        var pointers: [UnsafeMutablePointer<CChar>?] = commandLine.map { strdup($0) } + [nil]
        execv(program, &pointers)
        for pointer in pointers { free(pointer) }
    }

    /// Writes a line to standard output without buffering, so that a reader sees it immediately.
    package static func print(_ line: String) {
        var bytes: [UInt8] = Array((line + "\n").utf8)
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
