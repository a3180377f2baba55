import DataModel
import Primitives
package import Storage

extension MergedPage {
    /// Returns where the rows of a partition stop being complete because a replica has reached `partitionRowLimit`, by
    /// partition key. Other replicas may have sent rows beyond that cut, which must not be used.
    package func partitionCuts(limit: Int, nowSeconds: Int64, isReversed: Bool) throws(StorageError) -> [[UInt8]:
        [UInt8]]
    {
        var cuts: [[UInt8]: [UInt8]] = [:]
        for page in pages {
            let fragments: [UInt8] = page.fragments
            do throws(DecodingError) {
                var reader: ByteReader = ByteReader(fragments.span.bytes)
                while !reader.isAtEnd {
                    let fragment: RawSpan = try reader.readBytes(Int(try reader.readUInt32()))
                    guard let (key, cut) = try MergedPage.cut(of: fragment, limit, nowSeconds) else { continue }
                    if cuts[key].map({ ByteOrder.precedes(cut, $0) != isReversed }) ?? true { cuts[key] = cut }
                }
            } catch { throw .decoding(error) }
        }
        // A cut at or after the end of the page hides nothing of it.
        if let covered, let end = covered.clustering, let cut = cuts[covered.key],
            !(isReversed ? ByteOrder.precedes(end, cut) : ByteOrder.precedes(cut, end))
        {
            cuts[covered.key] = nil
        }
        return cuts
    }

    /// Takes the partitions with these keys from another read instead. That read must have no others before `covered`.
    package mutating func replace(_ keys: Set<[UInt8]>, with other: MergedPage) throws(StorageError) {
        for index in pages.indices {
            let fragments: [UInt8] = exchange(&pages[index].fragments, with: [])
            do throws(DecodingError) {
                var reader: ByteReader = ByteReader(fragments.span.bytes)
                while !reader.isAtEnd {
                    let start: Int = reader.offset
                    let fragment: MutationReader = try MutationReader(
                        try reader.readBytes(Int(try reader.readUInt32())))
                    if keys.contains([UInt8](copying: fragment.key)) { continue }
                    pages[index].fragments += fragments[start..<reader.offset]
                }
            } catch { throw .decoding(error) }
        }
        pages += other.pages
    }

    /// Returns a fragment's key and its last row if it has as many live rows as the limit.
    private static func cut(of fragment: RawSpan, _ limit: Int, _ nowSeconds: Int64) throws(DecodingError) -> (
        [UInt8], [UInt8]
    )? {
        var mutation: MutationReader = try MutationReader(fragment)
        var liveCount: Int = 0
        let key: [UInt8] = [UInt8](copying: mutation.key)
        while let row = try mutation.nextRow() {
            guard try RowTombstones.count(in: row.body, now: nowSeconds, graceStart: 0).isLive
            else { continue }
            liveCount += 1
            if liveCount >= limit { return (key, [UInt8](copying: row.clustering)) }
        }
        return nil
    }
}
