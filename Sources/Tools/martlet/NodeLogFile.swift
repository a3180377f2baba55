import NodeRuntime
import SystemHost

/// Writes a node's log to a file or to standard error.
enum NodeLogFile {
    /// - Parameter path: the setting `log_file`; empty for standard error.
    /// - Throws: if the file is not writable, so that this fails at startup rather than at the first line.
    static func writer(_ path: String) throws(ConfigurationError) -> @Sendable (String) -> Void {
        if path.isEmpty { return { line in _ = Terminal.write(line, to: .error) } }
        do {
            try SmallFiles.append([], to: path)
        } catch { throw ConfigurationError("The log file cannot be written: \(error). Set log_file to another path.") }
        return { line in
            do {
                try SmallFiles.append(Array(line.utf8), to: path)
            } catch {
                // The file is opened for every line to allow rotation. On failure, standard error gets the line.
                _ = Terminal.write(line, to: .error)
            }
        }
    }
}
