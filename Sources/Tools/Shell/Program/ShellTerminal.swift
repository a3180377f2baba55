package import Environment

/// The user's terminal, or the pipes that replace it. The executable implements it with system calls.
package protocol ShellTerminal: Sendable {
    var isInputTerminal: Bool { get }
    var isOutputTerminal: Bool { get }
    /// The width of the screen; nil if there is none.
    var columnCount: Int? { get }
    var rowCount: Int? { get }

    /// The value of an environment variable; nil when it is not set.
    func environmentVariable(_ name: String) -> String?

    /// Disables line buffering and echo. Returns false if the input is not a terminal.
    func enterRawMode() -> Bool
    func leaveRawMode()

    /// Waits for input and returns the available bytes; empty at the end. May block its thread.
    func read() -> [UInt8]
    /// Waits up to the given time, and returns whether `read` would return without blocking.
    func hasInput(withinMilliseconds milliseconds: Int) -> Bool

    /// Prompts the user on the terminal, even if statements come from standard input.
    ///
    /// - Parameter isSecret: whether echo is disabled.
    /// - Returns: the entered line; nil if there is no terminal or the user cancels.
    func prompt(_ question: String, isSecret: Bool) -> String?

    /// Runs an editor command on a private temporary file, and returns its exit status and what it saved.
    func edit(_ text: [UInt8], with command: String, on disk: any Disk) async throws -> (status: Int32, text: [UInt8])
    /// Stops the process, and returns when it is in the foreground again.
    func suspend()

    func write(_ text: String)
    func writeError(_ text: String)
    /// Whether output goes nowhere, because a write failed or the reader has closed the pipe.
    var isOutputLost: Bool { get }
    /// Why a `write` since the last call failed. A closed pipe, as after `| head`, is not a failure.
    func takeOutputFailure() -> DiskError?

    /// Calls `react` on an interrupt (Ctrl-C). If it returns false, the process exits immediately.
    func onInterrupt(_ react: @escaping @Sendable () -> Bool)
}

/// The shell's access to files. The executable implements it with system calls.
package protocol ShellFiles: Sendable {
    func read(_ path: String) throws -> [UInt8]
    /// Writes a whole file, replacing its contents.
    ///
    /// - Parameter isPrivate: whether a newly created file is readable only by its owner.
    func write(_ bytes: [UInt8], to path: String, isPrivate: Bool) throws
    /// Appends to a file, creating it if necessary.
    func append(_ bytes: [UInt8], to path: String) throws
    /// Renames a file. The target must not exist. Returns false if the source does not exist.
    func rename(_ path: String, to target: String) throws -> Bool
    /// Whether a file exists and is readable or owned by another user.
    func isOpenToOthers(_ path: String) -> Bool
}
