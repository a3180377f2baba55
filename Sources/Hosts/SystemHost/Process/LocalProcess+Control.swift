import CSystemCalls
package import Environment
import Glibc

extension LocalProcess {
    package enum Signal: Sendable {
        /// Requests termination (SIGTERM).
        case terminate
        /// Kills the process (SIGKILL).
        case kill
    }

    /// Starts a program in a new session, so that it outlives this process.
    ///
    /// - Parameters:
    ///   - arguments: without the program name.
    ///   - log: the file to which its standard output and standard error are appended.
    /// - Returns: the process ID.
    /// - Throws: if the program cannot be started or the log cannot be written.
    package static func start(_ program: String, _ arguments: [String], log: String) throws(DiskError) -> Int32 {
        var argumentPointers: [UnsafeMutablePointer<CChar>?] = ([program] + arguments).map { strdup($0) }
        argumentPointers.append(nil)
        defer { for pointer in argumentPointers { free(pointer) } }
        let process: Int32 = martlet_start_detached(program, argumentPointers, log)
        if process < 0 { throw .system(-process, program) }
        // The process exists briefly before `/proc` shows its arguments.
        for _ in 0..<1_000 where commandLine(of: process) == nil && !hasExited(process) { usleep(1_000) }
        return process
    }

    /// Whether the process does not exist or is a zombie. In both cases its files are closed.
    package static func hasExited(_ process: Int32) -> Bool {
        guard process > 0, let bytes = try? SmallFiles.read("/proc/\(process)/stat", limit: 1 << 20) else {
            return true
        }
        // The state follows the command name (proc(5)), which may contain any character.
        let line = String(decoding: bytes, as: UTF8.self)
        guard let nameEnd = line.lastIndex(of: ")") else { return true }
        let fields: [Substring] = line[nameEnd...].dropFirst(2).split(separator: " ")
        guard let state = fields.first, state == "Z" || state == "X" else { return fields.isEmpty }
        // The main thread may exit before the others, which keep the process's files and ports open until they exit
        // too.
        return fields.count <= 17 || (Int(fields[17]) ?? 0) <= 1
    }

    /// Returns the program name and arguments, or nil if the process does not exist or has exited.
    package static func commandLine(of process: Int32) -> [String]? {
        guard process > 0, let bytes = try? SmallFiles.read("/proc/\(process)/cmdline", limit: 1 << 20), !bytes.isEmpty
        else { return nil }
        let arguments: [ArraySlice<UInt8>] = bytes.split(separator: 0, omittingEmptySubsequences: false)
        return arguments.dropLast(bytes.last == 0 ? 1 : 0).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Sends a signal. Returns false if the process does not exist or belongs to another user.
    @discardableResult
    package static func send(_ signal: Signal, to process: Int32) -> Bool {
        // IDs below 1 address process groups.
        guard process > 0 else { return false }
        return kill(process, signal == .kill ? SIGKILL : SIGTERM) == 0
    }

    /// The path of this process's executable, or nil if it is unavailable.
    package static var executablePath: String? {
        var bytes = [CChar](repeating: 0, count: 4_096)
        let count: Int = readlink("/proc/self/exe", &bytes, bytes.count)
        guard count > 0, count < bytes.count else { return nil }
        return String(decoding: bytes[..<count].map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// The working directory, or nil if it has been removed.
    package static var workingDirectory: String? {
        guard let path = getcwd(nil, 0) else { return nil }
        defer { free(path) }
        return String(cString: path)
    }
}
