import Cluster
import Coordination
package import Environment
import Logging
import NodeRuntime
package import Storage

/// Sets up the encryption of a node's files, and finds out which keys they have.
package struct NodeEncryption: Sendable {
    private let configuration: NodeConfiguration
    package let host: Host

    private var directory: String { configuration.dataDirectory }
    private var plain: any Disk { (host.disk as? EncryptedDisk)?.plain ?? host.disk }

    package init(_ configuration: NodeConfiguration, on host: Host) {
        (self.configuration, self.host) = (configuration, host)
    }

    /// Returns the host with the configured keys.
    func hostWithKeys() async throws -> Host {
        let path: String = configuration[.encryptionKeyFile]
        let coverage: KeyRing.Coverage? = KeyRing.Coverage(rawValue: configuration[.encryptionAtRest])
        guard path.isEmpty || configuration.fetchedKeys == nil else {
            throw ConfigurationError.permanent("Set only one of encryption_key_file and encryption_key_command.")
        }
        guard
            let text = path.isEmpty
                ? configuration.fetchedKeys : try await SettingFile("encryption_key_file", path).read(host)
        else {
            if coverage ?? .nothing == .nothing { return host }
            throw ConfigurationError.permanent(
                "The setting encryption_at_rest needs encryption_key_file or encryption_key_command.")
        }
        do {
            let keys: KeyRing = try KeyRing(text, coverage: coverage ?? .all, host: host)
            return host.replacing(disk: EncryptedDisk(host.disk, keys: keys, dataDirectory: directory))
        } catch {
            throw ConfigurationError(
                "Cannot use the \(path.isEmpty ? "output of encryption_key_command" : "encryption_key_file " + path). \(error)"
            )
        }
    }

    /// Refuses to start without a key that a file needs, before anything is read or changed. The data directory is locked.
    func prepare(_ log: Logger) async throws {
        let (folder, keys): (KeyFolder, KeyRing?) = (KeyFolder(in: directory, on: plain), host.keys)
        var used: [KeyID] = try await folder.load(into: keys)
        var found: KeyUsage = KeyUsage()
        // The metadata tells even if the folder of keys was lost.
        try await survey(directory + "/metadata", into: &found)
        let missing: [KeyID] = used.filter { keys?.has($0) != true }
        if !missing.isEmpty || found.groups.compactMap(\.key).contains(where: { !used.contains($0) }) {
            found = try await usage()
        }
        for group in found.groups {
            guard let id = group.key else { continue }
            guard keys?.has(id) == true else {
                throw ConfigurationError(
                    "Cannot read \(group.example): \(MissingKey(id)). "
                        + "\(keys.map { "The first configured key is \($0.current)." } ?? "No key is configured.") Nothing was changed."
                )
            }
            if !used.contains(id) { used.append(id) }
        }
        for id in missing {
            log.warning(
                "A former encryption key is not configured; no local file needs it, but backups may",
                metadata: ["key.id": "\(id)"])
        }
        try await folder.record(keys, after: used)
        guard let disk = host.disk as? EncryptedDisk else { return }
        log.info(
            "Encryption at rest",
            metadata: ["key.id": "\(disk.keys.current)", "encrypts": "\(disk.keys.coverage.rawValue)"])
        do { try await disk.convertMetadata() } catch {
            guard case .outOfSpace = error else { throw error }
            log.warning("The disk is full, so some metadata keeps its former encryption until the next start")
        }
    }

    /// Reads the key of every file. The commit log has the current form once the node has started.
    package func usage() async throws(DiskError) -> KeyUsage {
        var usage: KeyUsage = KeyUsage()
        try await survey(directory, into: &usage)
        if !configuration.hints.directory.hasPrefix(directory + "/") {
            try await survey(configuration.hints.directory, into: &usage)
        }
        return usage
    }

    private func survey(_ path: String, into usage: inout KeyUsage, depth: Int = 0) async throws(DiskError) {
        do {
            switch try await plain.kind(of: path) {
            case .directory where depth < 8 && !path.hasSuffix("/lost+found"):
                for name in try await plain.list(path) {
                    try await survey("\(path)/\(name)", into: &usage, depth: depth + 1)
                }
            case .file(let byteCount) where byteCount > 0 && path.hasSuffix(".hints"):
                usage.add(
                    path, of: "hints", key: try await HintStore.key(ofFile: path, on: plain), byteCount: byteCount)
            case .file(let byteCount) where byteCount > 0:
                guard let content = EncryptedDisk.content(of: path, in: directory) else { return }
                let isCopy: Bool =
                    content != .metadata && !["/shards-", "/import/"].contains { path.hasPrefix(directory + $0) }
                usage.add(
                    path, of: isCopy ? "snapshots" : content.rawValue,
                    key: try await EncryptedDisk.key(of: path, on: plain), byteCount: byteCount)
            default: break
            }
        } catch {
            if case .notFound = error { return }
            if !error.isUnreadable { throw error }
        }
    }
}
