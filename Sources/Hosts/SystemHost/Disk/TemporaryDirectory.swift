package import Environment
import Glibc

/// Temporary directories.
package enum TemporaryDirectory {
    /// Creates an empty directory that only this user can access, in `TMPDIR` or `/tmp`, and returns its path.
    package static func create() throws(DiskError) -> String {
        let named: String = getenv("TMPDIR").map { String(cString: $0) } ?? ""
        let parent: String = named.isEmpty ? "/tmp" : named
        var template: [CChar] = Array("\(parent)/martlet-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw .last(parent) }
        return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Removes a directory recursively. Anything that cannot be removed is left to the system's cleanup.
    package static func remove(_ path: String, on disk: any Disk) async {
        // Tried first, so that a symbolic link is removed and not followed.
        if (try? await disk.remove(path)) != nil { return }
        for name in (try? await disk.list(path)) ?? [] { await remove(path + "/" + name, on: disk) }
        try? await disk.remove(path)
    }
}
