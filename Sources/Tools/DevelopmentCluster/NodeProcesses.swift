/// The failure of a cluster command, with a message for the user.
package struct ClusterFailure: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// The process control that a local cluster needs from the operating system.
package protocol NodeProcesses: Sendable {
    /// Makes the executable able to run nodes with these settings. It may restart the command, so call it before any
    /// change that must not be made twice.
    func prepare(settings: [String])
    /// Starts a node that outlives this process. Its output is appended to the log.
    func start(_ arguments: [String], log: String) throws(ClusterFailure) -> Int32
    /// Returns the executable and arguments of a process; nil if it does not exist or has exited.
    func commandLine(of process: Int32) -> [String]?
    /// Whether the process is gone and has released its ports and files.
    func hasExited(_ process: Int32) -> Bool
    func terminate(_ process: Int32)
    func kill(_ process: Int32)
}
