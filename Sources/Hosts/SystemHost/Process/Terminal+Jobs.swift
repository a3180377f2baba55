package import Environment
import Glibc

/// Handing the terminal to other programs.
extension Terminal {
    /// Runs a shell command on this terminal and waits for it. Blocks the thread.
    ///
    /// - Parameter argument: passed after the command's own arguments, without being interpreted by the shell.
    /// - Returns: the exit status, or 128 plus the number of the signal that ended the command.
    package static func run(_ command: String, argument: String) throws(DiskError) -> Int32 {
        let shell: String = "/bin/sh"
        // The trap keeps the shell waiting when the command handles Ctrl-C.
        let texts: [String] = [shell, "-c", "trap : INT; \(command) \"$1\"", "sh", argument]
        let arguments: [UnsafeMutablePointer<CChar>?] = texts.map { strdup($0) } + [nil]
        defer { for word in arguments { free(word) } }
        // The child would inherit the signals that this thread blocks or ignores.
        var attributes: posix_spawnattr_t = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var signals: sigset_t = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigaddset(&signals, SIGPIPE)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        // While SIGCHLD is ignored, which a process can inherit, the kernel discards the exit status.
        let handler: sig_t? = signal(SIGCHLD, SIG_DFL)
        defer { signal(SIGCHLD, handler) }
        var process: pid_t = 0
        let failure: Int32 = posix_spawn(&process, shell, nil, &attributes, arguments, environ)
        if failure != 0 { throw .system(failure, shell) }
        var status: Int32 = 0
        if retrying({ waitpid(process, &status, 0) }) < 0 { throw .last(shell) }
        return status & 0x7F == 0 ? (status >> 8) & 0xFF : 128 + (status & 0x7F)
    }

    /// Stops the job, as Ctrl-Z does outside raw mode, and returns when it is continued.
    package static func suspend() {
        // A signal to the group could reach this process on another thread, after this one has moved on.
        let handler: sig_t? = signal(SIGTSTP, SIG_IGN)
        kill(0, SIGTSTP)
        signal(SIGTSTP, handler)
        var signals: sigset_t = sigset_t()
        var former: sigset_t = sigset_t()
        sigemptyset(&signals)
        sigaddset(&signals, SIGTSTP)
        pthread_sigmask(SIG_UNBLOCK, &signals, &former)
        raise(SIGTSTP)
        pthread_sigmask(SIG_SETMASK, &former, nil)
    }
}
