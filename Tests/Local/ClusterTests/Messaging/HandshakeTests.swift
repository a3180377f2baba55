import Cluster
import Environment
import Primitives
import Testing

/// What nodes say to each other first.
@Suite struct HandshakeTests {
    private static let cluster = UUID(high: 1, low: 2)
    private static let other = UUID(high: 3, low: 4)

    private let identity = MessageIdentity(
        node: NodeID(UUID(high: 0, low: 5)), address: SocketAddress(ipv4: 10, 0, 0, 5, port: 7_000), datacenter: "dc1",
        clusterName: "one", clusterID: cluster)

    private let hello = Hello(
        lane: .data, clusterName: "one", clusterID: cluster, sender: NodeID(UUID(high: 0, low: 6)),
        expectedPeer: NodeID(UUID(high: 0, low: 5)), address: SocketAddress(ipv4: 10, 0, 0, 6, port: 7_000), epoch: 9)

    private func bytes(_ hello: Hello) -> [UInt8] {
        var writer = ByteWriter()
        hello.write(to: &writer)
        return writer.array()
    }

    private func read(_ bytes: [UInt8]) -> (hello: Hello?, consumed: Int, isMalformed: Bool) {
        switch bytes.withUnsafeBytes({ Hello.read($0) }) {
        case .needMore: (nil, 0, false)
        case .malformed: (nil, 0, true)
        case .complete(let hello, let consumed): (hello, consumed, false)
        }
    }

    @Test func aGreetingComesBackAsItWas() {
        var six = hello
        six.address = SocketAddress(host: Array(0..<16), port: 1)
        six.clusterName = "Grüße"
        for greeting in [hello, six] {
            let written = bytes(greeting)
            let result = read(written + [1, 2, 3])
            #expect(result.hello == greeting && result.consumed == written.count)
        }
    }

    @Test func aGreetingMayComeInAnyTwoPieces() {
        let written = bytes(hello)
        for count in 0..<written.count {
            let result = read(Array(written[..<count]))
            #expect(result.hello == nil && !result.isMalformed, "\(count) bytes")
        }
    }

    @Test func everyFlippedBitOfAGreetingIsFound() {
        let written = bytes(hello)
        for bit in 0..<(written.count * 8) {
            var corrupted = written
            corrupted[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(read(corrupted).hello == nil, "bit \(bit)")
        }
    }

    @Test func whatIsNoGreetingIsKnownByItsFirstByte() {
        #expect(read(Array("GET / HTTP/1.1".utf8)).isMalformed)
        #expect(read([0x04]).isMalformed)
        #expect(read([0x4D, 0x52, 0x54, 0x49, 0xFF, 0xFF]).isMalformed)
    }

    @Test func answersComeBackAsTheyWere() {
        let answers: [HandshakeResponse] = [
            .welcome(Welcome(formats: .newest, node: identity.node, clusterID: Self.cluster, epoch: 77)),
            .refusal(HandshakeRefusal(code: HandshakeRefusal.wrongNode, reason: "someone else")),
            .refusal(HandshakeRefusal(code: 200, reason: "")),
        ]
        for answer in answers {
            var writer = ByteWriter()
            answer.write(to: &writer)
            let whole = writer.array()
            guard case .complete(let found, let consumed) = whole.withUnsafeBytes({ HandshakeResponse.read($0) }) else {
                Issue.record("\(answer) is not read")
                continue
            }
            #expect(found == answer && consumed == whole.count)
            for count in 0..<whole.count {
                let part = Array(whole[..<count])
                guard case .needMore = part.withUnsafeBytes({ HandshakeResponse.read($0) }) else {
                    Issue.record("\(count) bytes are enough")
                    continue
                }
            }
        }
    }

    @Test func whoFitsIsWelcome() {
        let welcome = HandshakeResponse.welcome(
            Welcome(formats: .newest, node: identity.node, clusterID: Self.cluster, epoch: 4))
        #expect(identity.answer(to: hello, epoch: 4) == welcome)
        var anyone = hello
        anyone.expectedPeer = .none
        anyone.clusterID = UUID(high: 0, low: 0)
        anyone.known = FormatVersion(rawValue: 99)
        #expect(identity.answer(to: anyone, epoch: 4) == welcome)
    }

    @Test func whoDoesNotFitLearnsWhy() {
        var cases: [(Hello, UInt8, String)] = []
        var changed = hello
        changed.clusterName = "two"
        cases.append((changed, HandshakeRefusal.otherCluster, "'one', not 'two'"))
        changed = hello
        changed.clusterID = Self.other
        cases.append((changed, HandshakeRefusal.otherCluster, Self.other.description))
        changed = hello
        changed.expectedPeer = NodeID(UUID(high: 0, low: 7))
        cases.append((changed, HandshakeRefusal.wrongNode, identity.node.description))
        changed = hello
        changed.written = FormatVersion(rawValue: 99)
        changed.known = FormatVersion(rawValue: 99)
        cases.append((changed, HandshakeRefusal.noCommonFormats, "writes formats 99"))
        changed = hello
        changed.sender = .none
        cases.append((changed, HandshakeRefusal.noIdentity, "did not identify itself"))
        for (greeting, code, text) in cases {
            guard case .refusal(let refusal) = identity.answer(to: greeting, epoch: 0) else {
                Issue.record("\(greeting) is welcome")
                continue
            }
            #expect(refusal.code == code && refusal.reason.contains(text), "\(refusal)")
        }
    }

    @Test func whoDoesNotKnowWhatTheClusterWritesIsToldWhatToDo() {
        var upgraded = identity
        (upgraded.written, upgraded.known) = (.next, .next)
        #expect(
            upgraded.answer(to: hello, epoch: 0)
                == .refusal(
                    HandshakeRefusal(
                        code: 3,
                        reason:
                            "The cluster writes formats \(FormatVersion.next), but the release of the node at 10.0.0.6:7000 "
                            + "supports only up to \(FormatVersion.newest): start it with the release of the other nodes"
                    )))
        // Until the cluster has gone on, both releases are in it, and speak what both know.
        upgraded.written = .newest
        #expect(
            upgraded.answer(to: hello, epoch: 0)
                == .welcome(Welcome(formats: .newest, node: identity.node, clusterID: Self.cluster, epoch: 0)))
    }

    @Test func anAnswerIsJudgedToo() {
        let welcome = Welcome(formats: .newest, node: NodeID(UUID(high: 0, low: 6)), clusterID: Self.cluster, epoch: 0)
        #expect(identity.validate(welcome, expectedPeer: welcome.node) == nil)
        #expect(identity.validate(welcome, expectedPeer: .none) == nil)
        #expect(identity.validate(welcome, expectedPeer: identity.node)?.code == HandshakeRefusal.wrongNode)
        var changed = welcome
        changed.formats = FormatVersion(rawValue: 99)
        #expect(identity.validate(changed, expectedPeer: .none)?.code == HandshakeRefusal.noCommonFormats)
        changed = welcome
        changed.clusterID = Self.other
        #expect(identity.validate(changed, expectedPeer: .none)?.code == HandshakeRefusal.otherCluster)
    }
}
