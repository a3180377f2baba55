import Glibc

/// Runs a command of the operator's that prints a secret. Its standard error is discarded, since it may have the secret too.
package enum SecretCommand {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    private static let byteLimit: Int = 1 << 20

    /// Returns the standard output. Blocks the thread.
    package static func output(of command: String, timeout: Duration = .seconds(60)) throws(Failure) -> [UInt8] {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw Failure(description: "cannot be started (errno \(errno))") }
        defer { close(ends[0]) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
        let process: pid_t = try start(command, output: ends[1])
        let deadline: ContinuousClock.Instant = .now + timeout
        var (output, buffer, status): ([UInt8], [UInt8], Int32) = ([], [UInt8](repeating: 0, count: 4_096), 0)
        var hasEnded: Bool = false
        while output.count <= byteLimit, ContinuousClock.now < deadline {
            let count: Int = read(ends[0], &buffer, buffer.count)
            if count > 0 {
                output += buffer[..<count]
            } else if hasEnded {
                if status == 0 { return output }
                throw Failure(
                    description:
                        "ended with status \(status & 0x7F == 0 ? status >> 8 & 0xFF : 128 + status & 0x7F); run it by hand to see why"
                )
            } else {
                usleep(5_000)
                hasEnded = waitpid(process, &status, WNOHANG) != 0
            }
        }
        if !hasEnded {
            kill(-process, SIGKILL)
            _ = retrying { waitpid(process, &status, 0) }
        }
        throw Failure(
            description: output.count > byteLimit
                ? "printed more than \(byteLimit) bytes" : "did not end within \(timeout)")
    }

    private static func start(_ command: String, output: Int32) throws(Failure) -> pid_t {
        let arguments: [UnsafeMutablePointer<CChar>?] =
            ["/bin/sh", "-c", command].map { (text: String) in strdup(text) } + [nil]
        var (files, attributes): (posix_spawn_file_actions_t, posix_spawnattr_t) = (
            posix_spawn_file_actions_t(), posix_spawnattr_t()
        )
        posix_spawn_file_actions_init(&files)
        posix_spawnattr_init(&attributes)
        defer {
            close(output)
            for word in arguments { free(word) }
            posix_spawn_file_actions_destroy(&files)
            posix_spawnattr_destroy(&attributes)
        }
        posix_spawn_file_actions_adddup2(&files, output, 1)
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
