import Glibc

/// Runs a command of the operator's that prints a secret. Its standard error is discarded, since it may have the secret too.
package enum SecretCommand {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    private struct Pipe: ~Copyable {
        private let readEnd: Int32
        let writeEnd: Int32

        init() throws(Failure) {
            var ends: [Int32] = [-1, -1]
            guard pipe(&ends) == 0 else { throw Failure(description: "cannot be started (errno \(errno))") }
            for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
            _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
            self.readEnd = ends[0]
            self.writeEnd = ends[1]
        }

        deinit {
            close(readEnd)
            close(writeEnd)
        }

        /// Returns nil instead of waiting.
        func availableBytes() -> [UInt8]? {
            var buffer = [UInt8](repeating: 0, count: 4_096)
            let count: Int = read(readEnd, &buffer, buffer.count)
            return count > 0 ? Array(buffer[..<count]) : nil
        }
    }

    private static let byteLimit: Int = 1 << 20
    /// Writes the command's exit status to descriptor 3. `waitpid` cannot tell it to a process that ignores SIGCHLD,
    /// as the first process of a container does.
    private static let wrapper: String = #"/bin/sh -c "$1" 3>&-; printf %d $? >&3"#

    /// Returns the standard output. Blocks the thread.
    package static func output(of command: String, timeout: Duration = .seconds(60)) throws(Failure) -> [UInt8] {
        let outputPipe = try Pipe()
        let statusPipe = try Pipe()
        let process: pid_t = try start(command, output: outputPipe.writeEnd, status: statusPipe.writeEnd)
        let deadline: ContinuousClock.Instant = .now + timeout
        var output: [UInt8] = []
        var hasEnded: Bool = false
        while output.count <= byteLimit, ContinuousClock.now < deadline {
            if let bytes = outputPipe.availableBytes() {
                output += bytes
            } else if hasEnded {
                let status: String? = statusPipe.availableBytes().map { String(decoding: $0, as: UTF8.self) }
                if status == "0" { return output }
                let outcome: String = status.map { "ended with status \($0)" } ?? "was killed"
                throw Failure(description: "\(outcome); run it by hand to see why")
            } else {
                usleep(5_000)
                hasEnded = waitpid(process, nil, WNOHANG) != 0
            }
        }
        if !hasEnded {
            kill(-process, SIGKILL)
            _ = retrying { waitpid(process, nil, 0) }
        }
        throw Failure(
            description: output.count > byteLimit
                ? "printed more than \(byteLimit) bytes" : "did not end within \(timeout)")
    }

    private static func start(_ command: String, output: Int32, status: Int32) throws(Failure) -> pid_t {
        let arguments: [UnsafeMutablePointer<CChar>?] =
            ["/bin/sh", "-c", wrapper, "sh", command].map { (text: String) in strdup(text) } + [nil]
        var (files, attributes): (posix_spawn_file_actions_t, posix_spawnattr_t) = (
            posix_spawn_file_actions_t(), posix_spawnattr_t()
        )
        posix_spawn_file_actions_init(&files)
        posix_spawnattr_init(&attributes)
        defer {
            for word in arguments { free(word) }
            posix_spawn_file_actions_destroy(&files)
            posix_spawnattr_destroy(&attributes)
        }
        posix_spawn_file_actions_adddup2(&files, output, 1)
        posix_spawn_file_actions_adddup2(&files, status, 3)
        for descriptor: Int32 in [0, 2] { posix_spawn_file_actions_addopen(&files, descriptor, "/dev/null", O_RDWR, 0) }
        var signals: sigset_t = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigfillset(&signals)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(
            &attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP))
        var process: pid_t = 0
        let code: Int32 = posix_spawn(&process, "/bin/sh", &files, &attributes, arguments, environ)
        guard code == 0 else { throw Failure(description: "cannot be started (errno \(code))") }
        return process
    }
}
