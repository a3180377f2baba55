import Environment
import Shell

extension ShellSession {
    /// Returns the completion candidates at the cursor.
    package func candidates(for subject: CompletionSubject, startingWith prefix: String = "") async -> [String] {
        if subject == .files { return await filePaths(prefix) }
        // Other clients change the schema, so nothing is cached. Ctrl-C cannot end this wait, so it is short.
        return await followUp { await SchemaNames($0).candidates(for: subject) } ?? []
    }

    /// Lists the entries of a path's directory. Directories end with a slash.
    private func filePaths(_ prefix: String) async -> [String] {
        let folder = String(prefix.reversed().drop { $0 != "/" }.reversed())
        let directory: String = folder.isEmpty ? "." : expandingTilde(folder)
        guard let names = try? await host.disk.list(directory) else { return [] }
        var paths: [String] = []
        for name in names where (folder + name).hasPrefix(prefix) && (!name.hasPrefix(".") || prefix.hasSuffix(".")) {
            let isFolder: Bool = (try? await host.disk.kind(of: directory + "/" + name)) == .directory
            paths.append(folder + name + (isFolder ? "/" : ""))
        }
        return paths
    }
}
