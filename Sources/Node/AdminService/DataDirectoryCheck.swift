package import Environment
package import Logging
import NodeRuntime
import SSTableTools

/// Warns at startup about SSTables in the data directory that the node does not load. It changes no files.
package enum DataDirectoryCheck {
    /// - Throws: after a restore by Medusa, which would report success if the node started.
    package static func run(_ directory: String, on disk: any Disk, _ log: Logger) async throws {
        if directory.isEmpty { return }
        let found: UnloadedTables = await UnloadedTables(in: directory, on: disk)
        for failure in found.failures {
            log.warning("A directory could not be searched for restored SSTables", metadata: ["reason": "\(failure)"])
        }
        // These do not stop the node: it may run on Cassandra's old volume, and have imported them long ago.
        if !found.others.isEmpty {
            log.error(
                "SSTables in Cassandra's directory layout are not loaded; import them once if you need their rows, then move them away",
                metadata: ["command": "nodetool import \(shellWords(found.others))"])
        }
        if found.restored.isEmpty { return }
        let target: String = shellWords([directory + "/medusa-restore"])
        throw ConfigurationError(
            "The data directory has a restored Medusa backup, which must be imported. No table has changed yet. "
                + "Run `mkdir \(target) && mv \(shellWords(found.restored)) \(target)` and start the node. "
                + "Create missing keyspaces, and TRUNCATE tables whose later writes you want to discard, before any node imports. "
                + "Then run `nodetool import \(target)`. See docs/operating/medusa.md.")
    }

    private static func shellWords(_ paths: [String]) -> String {
        paths.map { "'" + $0.replacing("'", with: "'\\''") + "'" }.joined(separator: " ")
    }
}
