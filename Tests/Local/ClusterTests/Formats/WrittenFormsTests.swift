import Cluster
import DataModel
import Environment
import Primitives
import Testing

/// What is written does not change by accident: nodes of the release before read it, and this one may have to again.
///
/// A digest that differs is a new form. docs/formats/README.md says how one is brought in; then the new digest goes here.
@Suite struct WrittenFormsTests {
    private static let id = UUID(high: 5, low: 6)

    private static func bytes(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        body(&writer)
        return writer.array()
    }

    private static var samples: [(name: String, digest: String, bytes: [UInt8])] {
        let hello = Hello(
            written: .first, known: .first, lane: .bulk, clusterName: "one", clusterID: id, sender: node(1),
            expectedPeer: node(2),
            address: SocketAddress(ipv4: 10, 0, 0, 1, port: 7_000), epoch: 9)
        let welcome = Welcome(formats: .first, node: node(2), clusterID: id, epoch: 9)
        let refusal = HandshakeRefusal(code: 3, reason: "no")
        var gossip = GossipState(local: node(1), generation: 1_000)
        gossip.set(.load, "1")
        let message = GossipMessage(
            heartbeat: gossip.own.heartbeat, digests: [GossipDigest(id: node(2), generation: 4, version: 5)],
            states: [gossip.own])
        let before: ClusterMetadata = metadata(3, voters: [1, 2])
        var schema: Schema = before.schema
        schema.keyspaces["k"] = richKeyspace("k")
        var after: ClusterMetadata = before
        after.set(schema)
        let edit = MetadataEdit(from: before, to: after, id: id)
        var withRoles: ClusterMetadata = before
        withRoles.formats = .roles
        withRoles.access = richRules()
        let roles = MetadataEdit(from: before, to: withRoles, id: id)
        var withIndexes: ClusterMetadata = before
        withIndexes.formats = .indexes
        schema.keyspaces["k"] = richKeyspace("k", isIndexed: true)
        withIndexes.set(schema)
        return [
            ("a greeting", "be8da627", bytes { hello.write(to: &$0) }),
            ("a welcome", "d57184c2", bytes { HandshakeResponse.welcome(welcome).write(to: &$0) }),
            ("a refusal", "d896344", bytes { HandshakeResponse.refusal(refusal).write(to: &$0) }),
            ("gossip", "9d323bae", message.bytes),
            ("a change of the metadata", "9a01f4c3", MetadataCodec.encode(edit)),
            ("the metadata", "aa6946fb", MetadataCodec.encode(after)),
            ("a change of roles", "2ad52f37", MetadataCodec.encode(roles)),
            ("the metadata with roles", "d6a41c34", MetadataCodec.encode(withRoles)),
            ("the metadata with indexes and checks", "89f0d3b1", MetadataCodec.encode(withIndexes)),
        ]
    }

    @Test func nodesSayAndKeepWhatTheReleaseBeforeReads() {
        for sample in Self.samples {
            let found = String(Checksum.crc32c(sample.bytes.span.bytes), radix: 16)
            #expect(found == sample.digest, "\(sample.name) has another form than in formats \(FormatVersion.newest)")
        }
    }
}
