import Cluster
import Primitives
import Testing

extension FormatVersion {
    /// Those of a release to come.
    static let next = FormatVersion(rawValue: newest.rawValue + 1)
}

/// For whom a cluster waits before it goes on to newer formats, and when it does.
@Suite struct UpgradeStatusTests {
    /// What three members have told: the newest formats that each knows (nil: a release that tells none), and when it started.
    private static func status(
        _ known: [Int: FormatVersion?], written: FormatVersion = .first, down: [Int] = [], started: [Int: Int32] = [:]
    ) -> UpgradeStatus {
        var value: ClusterMetadata = metadata(3)
        value.formats = written
        let endpoints: [EndpointState] = known.map { number, formats in
            var state = GossipState(local: node(number), generation: started[number] ?? 1_000)
            state.set(.releaseVersion, "5.0.2")
            if let formats { state.set(.formats, "\(formats)") }
            return state.own
        }
        return UpgradeStatus(value, endpoints: endpoints) { id in !down.contains { node($0) == id } }
    }

    @Test func itWaitsForNodesOfAnEarlierRelease() {
        let mixed = Self.status([1: .next, 2: nil, 3: .next])
        #expect(mixed.newest == .next && mixed.next == nil)
        #expect(mixed.waitingFor.map(\.member.id) == [node(2)])
        #expect(mixed.nodes.map(\.formats) == [.next, .first, .next])
    }

    @Test func itWaitsForNodesThatAreDownBecauseTheyMayComeBackWithAnother() {
        let waiting = Self.status([1: .next, 2: .next, 3: .next], down: [3])
        #expect(waiting.next == nil && waiting.waitingFor.map(\.member.id) == [node(3)])
        let unheard = Self.status([1: .next, 2: .next])
        #expect(unheard.next == nil && unheard.nodes[2].formats == nil)
    }

    @Test func itGoesOnAWhileAfterTheLastStart() {
        let ready = Self.status([1: .next, 2: .next, 3: .next], started: [1: 500, 2: 700, 3: 600])
        #expect(ready.next == .next && ready.waitingFor.isEmpty)
        #expect(ready.dueSeconds(after: .seconds(60)) == 760)
        #expect(ready.proposer == node(1))
    }

    @Test func itGoesOnOnceAndOnlyFromWhatWasLookedAt() throws {
        let ready = Self.status([1: .next, 2: .next, 3: .next])
        #expect(try #require(ready.upgrading(from: metadata(3))).formats == .next)
        #expect(ready.upgrading(from: metadata(4)) == nil, "a node has joined")
        #expect(
            ready.upgrading(from: try #require(ready.upgrading(from: metadata(3)))) == nil, "it has gone on already")
        let done = Self.status([1: .next, 2: .next, 3: .next], written: .next)
        #expect(done.next == nil && done.waitingFor.isEmpty && done.dueSeconds(after: .zero) == nil)
    }
}

/// What a cluster's formats do to its metadata.
@Suite struct MetadataFormatsTests {
    @Test func untilTheClusterGoesOnItsMetadataAreWhatTheFirstReleaseReads() throws {
        let before: ClusterMetadata = metadata(3)
        let (plain, id) = (MetadataCodec.encode(before), UUID(high: 1, low: 1))
        #expect(!String(decoding: plain, as: UTF8.self).contains("formats"))
        var after: ClusterMetadata = before
        after.formats = .next
        let edit = MetadataEdit(from: before, to: after, id: id)
        #expect(edit.changes.map(\.key) == ["formats"])
        let reached: ClusterMetadata = try before.applying(edit)
        #expect(reached.formats == .next)
        #expect(try MetadataCodec.decodeMetadata(MetadataCodec.encode(reached)) == reached)
    }

    @Test func metadataOfALaterReleaseAreToldFromDamage() {
        let later = MetadataEdit(
            epoch: 2, id: UUID(high: 1, low: 1),
            changes: [.init(key: "formats", value: [0, 99]), .init(key: "moon", value: [1])])
        #expect(
            throws: DecodingError.newer(
                what: "The formats of the cluster", version: 99, known: Int(FormatVersion.newest.rawValue))
        ) {
            try metadata(1).applying(later)
        }
    }
}
