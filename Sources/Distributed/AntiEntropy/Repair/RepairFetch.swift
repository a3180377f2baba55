import Cluster
import Primitives

/// Fetches row versions from one replica that exceed the message size limit.
///
///     repairFetch ─▶ too large? ─▶ several units: the caller requests them one by one
///                                  one unit: repairFetchPart, until the response is complete
///
///     part request := offset u64 · fetch        part := byte count of the response u64 · its CRC-32C u32 · bytes
struct RepairFetch: Sendable {
    /// The number of attempts to fetch a row that keeps changing between its parts.
    private static let attemptLimit = 4

    let channel: RepairChannel
    let node: NodeID

    /// Returns the response to a fetch that was refused as too large. It is empty if the first entry has several units.
    func run(_ request: FetchRequest) async throws -> [UInt8] {
        guard let first = request.entries.first, first.unitCount == 1 else { return [] }
        let body: [UInt8] = FetchRequest(table: request.table, entries: [first]).encoded()
        for _ in 0..<RepairFetch.attemptLimit {
            if let response = try await parts(of: body) { return response }
        }
        throw MessageFailure.refused(
            node, code: RepairReplica.failureCode, reason: "A very large row keeps changing while it is fetched")
    }

    /// Fetches a response in parts. Returns nil if the row changed between them.
    private func parts(of body: [UInt8]) async throws -> [UInt8]? {
        var response: [UInt8] = []
        while true {
            var writer = ByteWriter(capacity: 8 + body.count)
            writer.write(UInt64(response.count))
            writer.write(body)
            let part: [UInt8] = try await channel.request(.repairFetchPart, writer.array(), to: node)
            let (byteCount, checksum): (UInt64, UInt32) = try RepairFetch.head(of: part)
            response += part[12...]
            guard UInt64(response.count) >= byteCount || part.count == 12 else { continue }
            return UInt64(response.count) == byteCount && RepairFetch.checksum(response) == checksum ? response : nil
        }
    }

    /// Encodes the part of a response that starts at `offset`.
    static func part(of response: [UInt8], at offset: UInt64, byteLimit: Int) -> [UInt8] {
        var writer = ByteWriter(capacity: 12)
        writer.write(UInt64(response.count))
        writer.write(checksum(response))
        return writer.array() + response.dropFirst(Int(clamping: offset)).prefix(byteLimit)
    }

    private static func head(of part: [UInt8]) throws(DecodingError) -> (byteCount: UInt64, checksum: UInt32) {
        var reader = ByteReader(part.span.bytes)
        let byteCount: UInt64 = try reader.readUInt64()
        return (byteCount, try reader.readUInt32())
    }

    private static func checksum(_ bytes: [UInt8]) -> UInt32 { Checksum.crc32c(bytes.span.bytes, seed: 0) }
}

extension RowFetchEntry {
    var unitCount: Int { rows.count + (hasHead ? 1 : 0) }

    /// One entry for each of its units, in order.
    var units: [RowFetchEntry] {
        let head: [RowFetchEntry] = hasHead ? [RowFetchEntry(token: token, key: key, hasHead: true, rows: [])] : []
        return head + rows.map { RowFetchEntry(token: token, key: key, hasHead: false, rows: [$0]) }
    }
}
