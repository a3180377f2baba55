package import DataModel
package import Environment
internal import Primitives

/// Persists the schema across restarts. Once `save` has returned, `load` finds that schema.
///
/// Owned by the component that applies schema changes. The caller must serialize the saves, because only it knows their
/// order.
package actor SchemaFile {
    private static let fileName = "schema"
    /// `MLSC`.
    private static let magic: UInt32 = 0x4D4C_5343

    private let record: DurableRecord
    private var isSaving = false

    /// - Parameter directory: the directory of the file. It is created if necessary.
    package init(disk: any Disk, directory: String) {
        self.record = DurableRecord(
            disk: disk, directory: directory, name: SchemaFile.fileName, magic: SchemaFile.magic)
    }

    /// Returns the last saved schema, or nil at the first start.
    package func load() async throws(MetadataError) -> Schema? {
        guard let payload = try await record.load() else { return nil }
        do throws(DecodingError) {
            return try SchemaCodec.decode(payload.span.bytes)
        } catch {
            throw .corrupt(path: record.path, reason: "\(error)")
        }
    }

    /// Makes a schema durable. If this throws, the previous schema is still there.
    package func save(_ schema: Schema) async throws(MetadataError) {
        require(!isSaving, "one change of the schema is saved at a time")
        isSaving = true
        defer { isSaving = false }
        try await record.store(SchemaCodec.encode(schema))
    }
}
