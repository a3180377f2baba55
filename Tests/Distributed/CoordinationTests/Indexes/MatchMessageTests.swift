import Cluster
import DataModel
import Primitives
import Storage
import Testing

@testable import Coordination

/// The request for the rows of index matches, and its answer, as bytes from a peer.
@Suite struct MatchMessageTests {
    private static let key = Array("a".utf8)
    private static let token = Token(ofKey: key.span.bytes)
    private static let rowKeys = [IndexedRowKey(token: token, key: key, clustering: [])]

    private static func bytes(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        body(&writer)
        return writer.array()
    }

    private static var request: IndexSearchRequest {
        let partitions = PartitionRange.one(token: token, key: key)
        var command = ReadCommand(partitions: partitions)
        command.firstPartitionSlices = [.everything]
        var read = MatchRead(
            PageRequest(table: ReplicaWorld.table, command: command, nowSeconds: 9, graceStart: 2, rowLimit: 10))
        (read.needsAll, read.tokenLimit, read.senders) = (true, 8, [3, 4])
        read.page.pushdown = Pushdown(columns: [1, 5], statement: [7, 7])
        var request = IndexSearchRequest(
            table: ReplicaWorld.table,
            command: IndexCommand(
                index: 7, terms: [.one([1])], partitions: partitions, after: nil, placeLimit: 5, entryLimit: 6))
        request.rows = read
        return request
    }

    private static var answer: SearchAnswer {
        let mutation = ReplicaWorld.mutation("a", "x", at: 7)
        let page = ReadPage(
            covered: nil, liveRowCount: 1, tombstoneCount: 0, digest: PageDigest(),
            fragments: bytes { $0.write(UInt32(mutation.count)) } + mutation)
        var answer = SearchAnswer(.places(rowKeys, isComplete: true))
        answer.rows = MatchedRows(
            entries: [MatchedRows.Entry(keyCount: 1, digest: PageDigest(low: 1, high: 2), hasRows: true)], page: page)
        return answer
    }

    /// Returns the matches that remain to be read by key at ALL, if the second of two replicas has sent these bytes.
    private static func unread(after bytes: [UInt8], among rowKeys: [IndexedRowKey] = rowKeys) throws -> [IndexedRowKey]
    {
        let nodes = (1...2).map { NodeID(UUID(high: 0, low: $0)) }
        let set = ReplicaSet(natural: nodes, pending: [], datacenters: ["dc1", "dc1"], localDatacenter: "dc1")
        let counts = ReplicaCounts(
            replication: ["class": "SimpleStrategy", "replication_factor": "2"], localDatacenter: "dc1")
        let plan = ReplicaPlan(set, counts, local: nodes[0])
        let collector = MatchCollector(try #require(request.rows))
        collector.begin(asking: nodes, of: [plan])
        collector.add(answer, from: nodes[0])
        collector.add(try SearchAnswer(decoding: bytes.span.bytes), from: nodes[1])
        var agreed = AgreedRows()
        return collector.settle(rowKeys, at: .all, into: &agreed) { _ in plan }
    }

    @Test func messagesMakeTheRoundTrip() throws {
        let request = Self.bytes { Self.request.write(to: &$0) }
        #expect(try IndexSearchRequest(decoding: request.span.bytes) == Self.request)
        #expect(try Self.unread(after: Self.bytes { Self.answer.write(to: &$0) }).isEmpty)
    }

    /// A third replica has already indexed another row of the partition.
    @Test func aPartitionWithAFurtherMatchIsReadByKeyAsAWhole() throws {
        let all = Self.rowKeys + [IndexedRowKey(token: Self.token, key: Self.key, clustering: [1])]
        #expect(try Self.unread(after: Self.bytes { Self.answer.write(to: &$0) }, among: all) == all)
    }

    @Test func truncatedMessagesAreRefused() {
        let (request, answer) = (Self.bytes { Self.request.write(to: &$0) }, Self.bytes { Self.answer.write(to: &$0) })
        for count in request.indices {
            let part = Array(request.prefix(count))
            #expect(throws: DecodingError.self) { try IndexSearchRequest(decoding: part.span.bytes) }
        }
        for count in answer.indices {
            #expect(throws: DecodingError.self) { try Self.unread(after: Array(answer.prefix(count))) }
        }
    }

    @Test(arguments: [UInt8(1), 0x80, 0xFF]) func corruptRequestsAreRefusedOrNameOnlyMatches(mask: UInt8) {
        let request = Self.bytes { Self.request.write(to: &$0) }
        for index in request.indices {
            var corrupt = request
            corrupt[index] ^= mask
            guard let read = (try? IndexSearchRequest(decoding: corrupt.span.bytes))?.rows else { continue }
            #expect(Self.rowKeys.starts(with: read.keysToRead(of: Self.rowKeys).joined()))
        }
    }

    @Test(arguments: [UInt8(1), 0x80, 0xFF]) func aCorruptCountOrDigestConfirmsNothing(mask: UInt8) {
        let answer = Self.bytes { Self.answer.write(to: &$0) }
        // The entry follows the kind and the number of entries.
        let entry = 5..<25
        for index in answer.indices {
            var corrupt = answer
            corrupt[index] ^= mask
            guard let unread = try? Self.unread(after: corrupt) else { continue }
            #expect(unread == Self.rowKeys || unread.isEmpty && !entry.contains(index), "byte \(index)")
        }
    }
}
