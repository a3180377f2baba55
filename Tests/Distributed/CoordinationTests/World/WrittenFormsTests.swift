import Cluster
import DataModel
import Primitives
import Storage
import Testing

@testable import AntiEntropy
@testable import Consensus
@testable import Coordination

/// Messages do not change by accident: nodes of the release before read them.
///
/// A digest that differs is a new form. docs/formats/README.md says how one is brought in; then the new digest goes here.
@Suite struct WrittenFormsTests {
    private static let key: [UInt8] = Array("a".utf8)
    private static let token = Token(ofKey: key.span.bytes)
    private static let mutation: [UInt8] = ReplicaWorld.mutation("a", "x", at: 7)

    private static func ballot(_ number: Int64) -> Ballot {
        Ballot(microseconds: 1_700_000_000_000_000 + number, tie: 3)
    }

    private static func bytes(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        body(&writer)
        return writer.array()
    }

    private static var samples: [(name: String, digest: String, bytes: [UInt8])] {
        let proposal = PaxosProposal(ballot: ballot(9), origin: ballot(5), ancestors: [ballot(3)], mutation: mutation)
        let read = PageRequest(
            table: ReplicaWorld.table, command: ReadCommand(partitions: .one(token: token, key: key)), nowSeconds: 1,
            graceStart: 0, rowLimit: 10)
        let page = ReadPage(
            covered: ReadMark(token: token, key: key, clustering: [1]), liveRowCount: 1, tombstoneCount: 2,
            digest: PageDigest(low: 1, high: 2), fragments: [1, 2, 3])
        let prepare = PaxosPrepare(ballot: ballot(1), since: 4, table: ReplicaWorld.table, key: key, read: read)
        let propose = PaxosPropose(table: ReplicaWorld.table, key: key, proposal: proposal, decision: proposal)
        let promise = PrepareResponse(promise: .promised(accepted: proposal, committed: proposal), page: page)
        let hints = HintBatch(
            target: NodeID(UUID(high: 1, low: 2)),
            hints: [Hint(createdMicroseconds: 5, graceSeconds: 6, mutation: mutation)])
        let scope = RepairScope(table: ReplicaWorld.table, tokens: Token(-5)...Token(9))
        let mark = RepairMark(
            scope: scope, watermarkSeconds: 6, cutSeconds: 7, owners: [NodeID(UUID(high: 1, low: 2))], isFinal: true)
        let open = StreamMessages.Open(
            session: UUID(high: 1, low: 2), epoch: 7, table: ReplicaWorld.table, pull: UUID(high: 5, low: 6),
            title: "Bootstrap", ranges: TokenRanges([Token(-5)...Token(9)]))
        var search = IndexSearchRequest(
            table: ReplicaWorld.table,
            command: IndexCommand(
                index: 7, terms: [.one([1]), .range(start: [2], end: [3], IndexPattern(bytes: [2], isEnd: true))],
                partitions: .one(token: token, key: key), after: IndexedRowKey(token: token, key: key, clustering: [1]),
                placeLimit: 5, entryLimit: 6))
        search.command.nearestTo = [0, 0, 0, 1]
        let found = IndexResponse.places([IndexedRowKey(token: token, key: key, clustering: [2])], isComplete: true)
        return [
            ("a mutation", "48ee488d", mutation),
            ("a prepare with a read", "53674eb0", bytes { prepare.write(to: &$0) }),
            ("a promise with a page", "244d8e34", bytes { promise.write(to: &$0) }),
            ("a proposal", "1577e112", bytes { propose.write(to: &$0) }),
            ("a search of an index", "61e26129", bytes { search.write(to: &$0) }),
            ("what an index has", "97a9267a", bytes { IndexSearchRequest.write(found, to: &$0) }),
            ("hints", "c6340806", hints.bytes),
            ("the beginning of a stream", "189bfb9", open.encoded()),
            ("the end of a repair", "a0a75016", mark.encoded()),
        ]
    }

    @Test func nodesSayWhatTheReleaseBeforeReads() {
        for sample in Self.samples {
            let found = String(Checksum.crc32c(sample.bytes.span.bytes), radix: 16)
            #expect(found == sample.digest, "\(sample.name) has another form than in formats \(FormatVersion.newest)")
        }
    }
}
