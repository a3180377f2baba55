import DataModel

/// A backup's catalog and file lists, as far as they are intact.
struct BackupContents: Sendable {
    let manifest: BackupManifest
    let catalog: BackupCatalog
    let parts: [BackupPart]
    /// Names each part and each copy of the catalog that is missing or corrupt.
    let problems: [String]

    init(of manifest: BackupManifest, in repository: BackupRepository) async throws {
        var problems: [String] = []
        func intact<Value>(_ read: () async throws -> Value) async throws -> Value? {
            do { return try await read() } catch {
                guard BackupError(error).kind == .corrupt else { throw error }
                problems.append("\(error)")
                return nil
            }
        }
        var encoded: [UInt8]?
        for object in manifest.catalogs { encoded = try await intact { try await repository.read(object) } ?? encoded }
        guard let encoded else {
            throw BackupError.corrupt("The schema of backup \(manifest.id) is lost. " + problems.joined(separator: " "))
        }
        var parts: [BackupPart] = []
        for entry in manifest.parts {
            let part: BackupPart? = try await intact { () -> BackupPart in try await repository.part(entry.object) }
            if let part { parts.append(part) }
        }
        do {
            self.catalog = try BackupCatalog(decoding: encoded)
        } catch { throw BackupError.corrupt("The schema of backup \(manifest.id) cannot be read: \(error)") }
        self.manifest = manifest
        self.parts = parts
        self.problems = problems
    }

    /// Returns the tokens of a table that cannot be restored if the given objects are lost.
    func uncovered(_ table: TableDefinition, without keys: Set<String>) throws(BackupError) -> TokenRanges {
        try manifest.coverage(of: table.keyspace).uncovered(
            by: parts.compactMap {
                $0.table(table.id)?.complete(without: keys)
            })
    }
}
