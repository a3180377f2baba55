package import DataModel
import Environment
package import Primitives

/// A peer's description of an SSTable that it offers to stream unchanged.
package struct OfferedFile: Sendable, Hashable {
    /// Identifies the file within the stream session.
    package var number: UInt32
    package var byteCount: Int
    package var rowCount: Int
    /// The token range of its visible partitions.
    package var tokens: ClosedRange<Token>
    package var fingerprint: UUID
    /// From formats 15 on: the stripe of its visible partitions, and the sizes of its costly index files by index ID.
    package var stripe: TokenStripe = .all
    package var indexByteCounts: [UInt64: Int] = [:]

    package init(number: UInt32, byteCount: Int, rowCount: Int, tokens: ClosedRange<Token>, fingerprint: UUID) {
        self.number = number
        self.byteCount = byteCount
        self.rowCount = rowCount
        self.tokens = tokens
        self.fingerprint = fingerprint
    }
}

/// Receives an entire SSTable from a peer sequentially, then verifies it against the offer. From formats 15 on, an
/// `Extraction` takes its place.
///
///     bytes ─▶ 17.sst.tmp of the first shard that has its tokens ─▶ verified ─▶ 17.sst ─▶ links in the other shards
///
/// `Sendable` is unchecked because one task uses it at a time. The finished SSTables are added to the `TableIngest`.
package final class FileIngest: @unchecked Sendable {
    private let ingest: TableIngest
    package let offer: OfferedFile
    private let first: ShardIngest
    private let generation: UInt64
    private let file: any DiskFile
    private var checksum: UInt32 = 0
    package private(set) var byteCount = 0
    private var isEnded = false

    private init(
        _ ingest: TableIngest, _ offer: OfferedFile, _ first: ShardIngest, generation: UInt64, _ file: any DiskFile
    ) {
        self.ingest = ingest
        self.offer = offer
        self.first = first
        self.generation = generation
        self.file = file
    }

    static func begin(_ ingest: TableIngest, _ offer: OfferedFile) async throws(StorageError) -> FileIngest {
        let first: ShardIngest = try ingest.part(ingest.slices.shard(of: offer.tokens.lowerBound))
        let call = LoopCall<UInt64>("number a streamed file", on: first.shard.loop, of: ingest.host) {
            () throws(StorageError) in
            try await first.shard.directory.ensureManifest()
            return first.shard.directory.allocateGeneration()
        }
        let generation: UInt64 = try await call.value()
        let path: String = first.shard.directory.folder + "/" + SSTableName.temporary(generation)
        do throws(DiskError) {
            let file: any DiskFile = try await ingest.host.disk.open(path, .create)
            return FileIngest(ingest, offer, first, generation: generation, file)
        } catch { throw StorageError(error) }
    }

    /// Appends the next bytes of the file.
    ///
    /// - Throws: `.tooLarge` if the file exceeds the offered size.
    package func add(_ bytes: [UInt8]) async throws(StorageError) {
        guard bytes.count <= offer.byteCount - byteCount else {
            throw .tooLarge(byteCount: byteCount + bytes.count, limit: offer.byteCount)
        }
        do throws(DiskError) {
            try await file.write(bytes, at: byteCount)
        } catch { throw StorageError(error) }
        checksum = Checksum.crc32c(bytes.span.bytes, seed: checksum)
        byteCount += bytes.count
        try await ingest.consume(bytes.count, on: ingest.shards[0].shard)
    }

    /// Syncs the file, verifies it and checks it against the offer. It becomes live only when the ingest is committed.
    ///
    /// - Parameter checksum: the file's CRC-32C on the sender.
    /// - Throws: `.damaged` on any mismatch.
    package func finish(checksum stored: UInt32) async throws(StorageError) {
        let folder: String = first.shard.directory.folder
        let path: String = folder + "/" + SSTableName.file(generation)
        guard byteCount == offer.byteCount else {
            throw .damaged(
                file: path, offset: byteCount, reason: "it is shorter than the expected \(offer.byteCount) bytes")
        }
        guard checksum == stored else {
            throw .damaged(file: path, offset: 0, reason: "its checksum does not match the source's")
        }
        do throws(DiskError) {
            try await file.sync()
            await file.close()
            try await ingest.host.disk.rename(folder + "/" + SSTableName.temporary(generation), to: path)
            try await ingest.host.disk.syncDirectory(folder)
        } catch { throw StorageError(error) }
        try await verify(path)
        let last: Int = ingest.slices.shard(of: offer.tokens.upperBound)
        for index in first.shard.index...last {
            try await linkAndOpen(path, into: ingest.part(index), isFirst: index == first.shard.index)
        }
        isEnded = true
    }

    /// Reads and verifies the entire SSTable.
    private func verify(_ path: String) async throws(StorageError) {
        let table: SSTable = try await SSTable.open(path: path, disk: ingest.host.disk, clip: offer.tokens)
        do throws(StorageError) {
            guard table.statistics.tableID == ingest.tableID else {
                throw .damaged(file: path, offset: 0, reason: "it belongs to another table")
            }
            guard table.tokens == offer.tokens else {
                throw .damaged(file: path, offset: 0, reason: "its token range is not the announced one")
            }
            try await table.verify()
        } catch {
            await table.close()
            throw error
        }
        await table.close()
    }

    /// Links the file into a shard's directory and opens it there.
    private func linkAndOpen(_ path: String, into ingest: ShardIngest, isFirst: Bool) async throws(StorageError) {
        let (offer, generation): (OfferedFile, UInt64) = (offer, generation)
        let shard: ShardStore = ingest.shard
        guard shard.tokens.overlaps(offer.tokens) else { return }
        let call = LoopCall<Void>("take a streamed file", on: shard.loop, of: self.ingest.host) {
            () throws(StorageError) in
            var linkedGeneration: UInt64 = generation
            if !isFirst {
                try await shard.directory.ensureManifest()
                linkedGeneration = shard.directory.allocateGeneration()
                do throws(DiskError) {
                    try await shard.host.disk.link(
                        path, to: shard.directory.folder + "/" + SSTableName.file(linkedGeneration))
                    try await shard.host.disk.syncDirectory(shard.directory.folder)
                } catch { throw StorageError(error) }
            }
            let entry = ShardManifest.File(
                generation: linkedGeneration, byteCount: UInt64(offer.byteCount),
                tokens: offer.tokens.clamped(to: shard.tokens))
            ingest.files.append(
                try await LiveSSTable.open(entry, folder: shard.directory.folder, disk: shard.host.disk))
            ingest.fingerprints[linkedGeneration] = offer.fingerprint
        }
        try await call.value()
    }

    /// Abandons the file, unless it was already added to the ingest.
    package func abort() async {
        guard !isEnded else { return }
        isEnded = true
        await file.close()
        let (first, generation): (ShardIngest, UInt64) = (first, generation)
        let call = LoopCall<Void>("give up a streamed file", on: first.shard.loop, of: ingest.host) {
            () throws(StorageError) in
            guard !first.files.contains(where: { $0.generation == generation }) else { return }
            await first.shard.directory.removeUnlisted(generation)
            do throws(DiskError) {
                try await first.shard.host.disk.remove(
                    first.shard.directory.folder + "/" + SSTableName.temporary(generation))
            } catch {
                // At most one of the two names exists. A leftover file is deleted at the next startup.
            }
        }
        // The closure never throws.
        try? await call.value()
    }
}
