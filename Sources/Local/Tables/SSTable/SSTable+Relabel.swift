package import CommitLog
package import Environment
package import Primitives

extension SSTable {
    /// The offsets of the table ID in every version of the statistics (docs/formats/sstable.md, Statistics).
    private static let tableIDOffsets: Range<Int> = 1..<17

    /// Changes an SSTable's table ID, in place and durably. The SSTable must open without error and must not be live.
    package static func relabel(_ path: String, as table: UUID, on disk: any Disk) async throws(StorageError) {
        let file: any DiskFile
        do throws(DiskError) { file = try await disk.open(path, .update) } catch { throw StorageError(error) }
        var failure: StorageError?
        do {
            try await relabel(file, as: table)
        } catch let error as DiskError {
            failure = StorageError(error)
        } catch {
            let corruption: BlockCorruption? = error as? BlockCorruption
            failure = .damaged(file: path, offset: corruption?.offset ?? 0, reason: corruption?.reason ?? "\(error)")
        }
        await file.close()
        if let failure { throw failure }
    }

    private static func relabel(_ file: any DiskFile, as table: UUID) async throws {
        let start: Int = max(0, file.byteCount - SSTableFooter.largestByteCount)
        let tail: [UInt8] = try await file.read(file.byteCount - start, at: start)
        let location: BlockLocation = try SSTableFooter(tail, endingAt: file.byteCount).statistics
        var block: [UInt8] = try await file.read(location.storedByteCount, at: location.offset)
        let payloadCount: Int = block.count - BlockEnvelope.trailerByteCount
        guard payloadCount >= tableIDOffsets.upperBound, block[payloadCount] == BlockKind.plain.rawValue else {
            throw BlockCorruption(offset: location.offset, reason: "the statistics are invalid")
        }
        block.replaceSubrange(tableIDOffsets, with: table.bytes)
        block.removeLast(4)
        let sum: UInt32 = block.withUnsafeBytes { BlockEnvelope.checksum(of: $0, at: location.offset) }
        block += withUnsafeBytes(of: sum.bigEndian) { [UInt8]($0) }
        try await file.write(block, at: location.offset)
        try await file.sync()
    }
}
