import DataModel
import Primitives
package import Storage

extension MergedPage {
    /// Splits the page of a request with `further` partitions into one page per partition; nil for those not covered.
    ///
    /// - Parameters:
    ///   - commands: the request's commands, in order.
    ///   - graceStart: the request's `graceStart`.
    package func split(among commands: [ReadCommand], graceStart: Int64) throws(StorageError) -> [MergedPage?] {
        var parts: [MergedPage] = commands.map { _ in MergedPage(pages: [], covered: nil) }
        for page in pages {
            do throws(DecodingError) { try MergedPage.add(page, to: &parts, commands, graceStart) } catch {
                throw .decoding(error)
            }
        }
        guard let covered else { return parts }
        return zip(commands, parts).map { $0.partitions.start < .before(covered.token, covered.key) ? $1 : nil }
    }

    private static func add(
        _ page: ReadPage, to parts: inout [MergedPage], _ commands: [ReadCommand], _ graceStart: Int64
    )
        throws(DecodingError)
    {
        let fragments: [UInt8] = page.fragments
        var reader: ByteReader = ByteReader(fragments.span.bytes)
        var index: Int = 0
        while !reader.isAtEnd {
            let start: Int = reader.offset
            let (partition, isDeleted): (PartitionRange, Bool) = try describe(
                try reader.readBytes(Int(try reader.readUInt32())), graceStart)
            guard let found = commands[index...].firstIndex(where: { $0.partitions == partition }) else {
                throw .invalid(offset: start, what: "a partition that was not requested")
            }
            var partitionPage: ReadPage = page
            (partitionPage.fragments, partitionPage.covered) = (Array(fragments[start..<reader.offset]), nil)
            partitionPage.tombstoneCount = 0
            // No cursor counts this tombstone. A read of this partition alone would have omitted it.
            if isDeleted { partitionPage.omitted.tombstoneCount = 1 }
            parts[found].pages.append(partitionPage)
            index = found + 1
        }
    }

    /// The partition of a fragment, and whether it has only a deletion that is within its grace period.
    private static func describe(_ fragment: RawSpan, _ graceStart: Int64) throws(DecodingError) -> (
        PartitionRange, Bool
    ) {
        let mutation: MutationReader = try MutationReader(fragment)
        return (
            .one(token: mutation.token, key: [UInt8](copying: mutation.key)), try isOnlyDeletion(fragment, graceStart)
        )
    }

    static func isOnlyDeletion(_ fragment: RawSpan, _ graceStart: Int64) throws(DecodingError) -> Bool {
        var mutation: MutationReader = try MutationReader(fragment)
        let deletion: Deletion = mutation.partitionDeletion
        guard !deletion.isNone, deletion.localSeconds >= graceStart, mutation.staticRow.isEmpty else { return false }
        return try mutation.nextRow() == nil
    }
}
