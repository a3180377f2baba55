package import Environment

/// Where a person sits, or the pipes that stand for one. The executable implements it with the operating system.
package protocol ShellTerminal: Sendable {
    /// Whether keys come one by one, as a person types them.
    var isInputTerminal: Bool { get }
    var isOutputTerminal: Bool { get }
    /// How many columns the screen has; nil when there is none.
    var columnCount: Int? { get }
    var rowCount: Int? { get }

    /// The value of an environment variable; nil when it is not set.
    func environmentVariable(_ name: String) -> String?

    /// From now on keys come at once and unseen; false when the input is no terminal.
    func enterRawMode() -> Bool
    func leaveRawMode()

    /// Waits for input and returns what there is; empty at its end. May block its thread.
    func read() -> [UInt8]
    /// Whether `read` will return within some milliseconds, which this waits for.
    func hasInput(withinMilliseconds milliseconds: Int) -> Bool

    /// Asks the person at the terminal, also where statements come through the input.
    ///
    /// - Parameter isSecret: whether what they type is not shown.
    /// - Returns: the line that they type; nil when nobody is there, or they do not want to say.
    func ask(_ question: String, isSecret: Bool) -> String?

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

    /// Calls `react` when the person asks to interrupt what is running; where it returns false the process ends at once.
    func onInterrupt(_ react: @escaping @Sendable () -> Bool)
}

/// The few files that a shell reads and writes. The executable implements it with the operating system.
package protocol ShellFiles: Sendable {
    /// Reads a whole file.
    func read(_ path: String) throws -> [UInt8]
    /// Writes a whole file, replacing what was there.
    ///
    /// - Parameter isPrivate: whether only the person may read it, when it is made now.
    func write(_ bytes: [UInt8], to path: String, isPrivate: Bool) throws
    /// Writes behind what a file has, which is made when it does not exist.
    func append(_ bytes: [UInt8], to path: String) throws
    /// Gives a file another name, which no other file may have; false when there is no such file.
    func rename(_ path: String, to target: String) throws -> Bool
    /// Whether a file is there and others than the person may read it, or have made it.
    func isOpenToOthers(_ path: String) -> Bool
}
