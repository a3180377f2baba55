package import Environment
import Primitives

/// The files that hold a node's metadata (docs/formats/metadata.md).
///
///     cluster                    a snapshot at some epoch
///     edit-00000000000000000017  the edit that led to epoch 17; one file for each epoch since the snapshot
///     acceptor                   what this node has promised and accepted as a voter
///
/// Each file is replaced atomically and is durable when a method returns. After a crash it is either complete or
/// absent, so corruption is never mistaken for a torn write.
struct MetadataStore: Sendable {
    /// `MLCM`, `MLED`, `MLAC`.
    private static let clusterMagic: UInt32 = 0x4D4C_434D
    private static let editMagic: UInt32 = 0x4D4C_4544
    private static let acceptorMagic: UInt32 = 0x4D4C_4143
    private static let editPrefix = "edit-"
    private static let digitCount = 20
    private static let acceptorVersion: UInt8 = 1

    let disk: any Disk
    let directory: String

    /// The state loaded from disk.
    struct Saved: Sendable {
        var metadata: ClusterMetadata
        /// The edits since the snapshot, in order.
        var edits: [MetadataEdit]
        var acceptor: EpochAcceptor
    }

    private var cluster: DurableRecord {
        DurableRecord(disk: disk, directory: directory, name: "cluster", magic: MetadataStore.clusterMagic)
    }

    private var acceptor: DurableRecord {
        DurableRecord(disk: disk, directory: directory, name: "acceptor", magic: MetadataStore.acceptorMagic)
    }

    private func edit(_ epoch: UInt64) -> DurableRecord {
        let digits = String(epoch)
        let zeros = String(repeating: "0", count: max(0, MetadataStore.digitCount - digits.count))
        let name: String = MetadataStore.editPrefix + zeros + digits
        return DurableRecord(disk: disk, directory: directory, name: name, magic: MetadataStore.editMagic)
    }

    /// - Returns: nil when the node has never belonged to a cluster.
    func load() async throws(MetadataError) -> Saved? {
        guard let payload = try await cluster.load() else { return nil }
        var metadata: ClusterMetadata = try decoded(cluster.path) { () throws(DecodingError) in
            try MetadataCodec.decodeMetadata(payload)
        }
        var edits: [MetadataEdit] = []
        for epoch in try await savedEpochs() {
            let record: DurableRecord = edit(epoch)
            // The snapshot includes this edit. The node stopped before it could remove the file.
            if epoch <= metadata.epoch { continue }
            guard epoch == metadata.epoch + 1, let bytes = try await record.load() else {
                throw .corrupt(path: edit(metadata.epoch + 1).path, reason: "It is missing")
            }
            let edit: MetadataEdit = try decoded(record.path) { () throws(DecodingError) in
                try MetadataCodec.decodeEdit(bytes)
            }
            let before: ClusterMetadata = metadata
            metadata = try decoded(record.path) { () throws(DecodingError) in try before.applying(edit) }
            edits.append(edit)
        }
        var acceptor: EpochAcceptor = try await loadAcceptor() ?? EpochAcceptor(epoch: metadata.epoch + 1)
        acceptor.decided(metadata.epoch)
        return Saved(metadata: metadata, edits: edits, acceptor: acceptor)
    }

    /// The path of the snapshot, for error messages.
    var clusterPath: String { cluster.path }

    /// Removes the acceptor state and the edits from an epoch on, before those of other nodes replace them.
    func forgetChanges(from first: UInt64 = 0) async throws(MetadataError) {
        do throws(DiskError) {
            try await acceptor.remove()
        } catch { throw .disk(error) }
        for epoch in try await savedEpochs().reversed() where epoch >= first {
            do throws(DiskError) { try await edit(epoch).remove() } catch { throw .disk(error) }
        }
    }

    func save(_ edit: MetadataEdit) async throws(MetadataError) {
        try await self.edit(edit.epoch).store(MetadataCodec.encode(edit))
    }

    /// Stores a snapshot and removes the edits that it includes.
    func save(_ metadata: ClusterMetadata) async throws(MetadataError) {
        try await cluster.store(MetadataCodec.encode(metadata))
        for epoch in try await savedEpochs() where epoch <= metadata.epoch {
            do throws(DiskError) { try await edit(epoch).remove() } catch { throw .disk(error) }
        }
    }

    func save(_ state: EpochAcceptor) async throws(MetadataError) {
        var writer = ByteWriter()
        writer.write(MetadataStore.acceptorVersion)
        writer.write(state.epoch)
        state.promised.write(to: &writer)
        writer.write(state.accepted == nil ? 0 as UInt8 : 1)
        if let accepted = state.accepted { MetadataMessages.write(accepted, to: &writer) }
        try await acceptor.store(writer.array())
    }

    private func loadAcceptor() async throws(MetadataError) -> EpochAcceptor? {
        guard let payload = try await acceptor.load() else { return nil }
        return try decoded(acceptor.path) { () throws(DecodingError) in
            let span: RawSpan = payload.span.bytes
            var reader = ByteReader(span)
            guard try reader.readUInt8() == MetadataStore.acceptorVersion else {
                throw DecodingError.invalid(offset: 0, what: "its version is unknown")
            }
            let epoch: UInt64 = try reader.readUInt64()
            let promised = try MetadataBallot.read(&reader)
            let accepted: AcceptedEdit? = try reader.readUInt8() == 0 ? nil : MetadataMessages.readProposal(&reader)
            try reader.end()
            return EpochAcceptor(epoch: epoch, promised: promised, accepted: accepted)
        }
    }

    /// Returns the epochs of the edit files, sorted.
    private func savedEpochs() async throws(MetadataError) -> [UInt64] {
        do throws(DiskError) {
            let names: [String] = try await disk.list(directory)
            return names.compactMap { name in
                guard name.hasPrefix(MetadataStore.editPrefix) else { return nil }
                let digits: Substring = name.dropFirst(MetadataStore.editPrefix.count)
                return digits.utf8.count == MetadataStore.digitCount ? UInt64(digits) : nil
            }.sorted()
        } catch {
            throw .disk(error)
        }
    }

    private func decoded<Value>(
        _ path: String, _ body: () throws(DecodingError) -> Value
    ) throws(MetadataError) -> Value {
        do throws(DecodingError) { return try body() } catch {
            if case .newer = error { throw .newer(path: path, reason: "\(error)") }
            throw .corrupt(path: path, reason: "\(error)")
        }
    }
}

extension ClusterMetadata {
    /// Loads the metadata of a stopped node from its directory. Returns nil if it has never belonged to a cluster.
    package static func load(in directory: String, on disk: any Disk) async throws(MetadataError) -> ClusterMetadata? {
        try await MetadataStore(disk: disk, directory: directory).load()?.metadata
    }
}
