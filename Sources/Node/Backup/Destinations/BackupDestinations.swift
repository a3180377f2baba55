package import Environment
package import Primitives

/// Opens the destinations that `backup_destinations` allows. Nothing else opens an object store.
package struct BackupDestinations: Sendable {
    private let allowed: [BackupURL]
    private let s3Settings: [String: String]
    /// The settings that differ for some of the allowed locations.
    private let options: [BackupURL: [String: String]]
    private let host: Host
    private let clusterID: UUID?

    package static let keySettings: [String] = ["access_key_id", "secret_access_key", "session_token"]

    package init(
        allowed: [BackupURL], s3Settings: [String: String], options: [BackupURL: [String: String]] = [:], host: Host,
        clusterID: UUID? = nil
    ) {
        self.clusterID = clusterID
        self.allowed = allowed
        self.options = options
        self.s3Settings = s3Settings
        self.host = host
    }

    func require(_ url: BackupURL) throws(BackupError) {
        if allowed.contains(where: { $0.contains(url) }) { return }
        throw .invalid(
            "The destination \(url) is not allowed. Add it, or a folder above it, to the setting backup_destinations on "
                + "every node, and restart the nodes.")
    }

    func open(_ url: BackupURL) async throws -> BackupRepository {
        try require(url)
        guard let bucket = url.bucket else {
            let store: FileObjectStore = FileObjectStore(root: "/" + url.path.joined(separator: "/"), host: host)
            return BackupRepository(url: url, store: store, prefix: "", host: host, clusterID: clusterID)
        }
        guard let service = host.objects else {
            throw BackupError.invalid("This program has no S3 support. Use a file:/// destination.")
        }
        let store: any ObjectStore = try await service.open(bucket: bucket, settings: settings(of: url))
        return BackupRepository(
            url: url, store: store, prefix: url.path.map { $0 + "/" }.joined(), host: host, clusterID: clusterID)
    }

    private func settings(of url: BackupURL) -> [String: String] {
        var own: [String: String] =
            options.filter { $0.key.contains(url) }.max { $0.key.path.count < $1.key.path.count }?.value ?? [:]
        let hasOwnKeys: Bool =
            own["profile"] != nil || own["credentials_file"] != nil || own["instance_profile"] == "true"
        if own["instance_profile"] == "true" { own["only_instance_profile"] = "true" }
        return s3Settings.filter { !hasOwnKeys || !BackupDestinations.keySettings.contains($0.key) }.merging(own) { $1 }
    }
}
