import Cluster
import Environment
import Primitives
import Testing

@testable import NodeCore

/// When a node that hangs up during handshakes is one that does not speak TLS.
@Suite struct HangUpTests {
    private let node = NodeID(UUID(high: 0, low: 1))
    private let late = TLSMismatchDetector.gracePeriodNanoseconds

    @Test func aNodeThatIsKilledDuringAHandshakeIsNoMatterOfSecurity() {
        var hangUps = TLSMismatchDetector()
        let told = [
            hangUps.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 10),
            hangUps.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 20),
            hangUps.isPersistentSecurityFailure(of: node, .refused(.loopback(port: 1)), 30),
            hangUps.isPersistentSecurityFailure(of: node, .insecure(.hungUp), late + 30),
        ]
        hangUps.forget(node)
        let later = hangUps.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 2 * late + 30)
        #expect(told == [false, false, false, false] && !later)
    }

    @Test func aNodeThatDoesNothingElseIsOne() {
        var hangUps = TLSMismatchDetector()
        let other = NodeID(UUID(high: 0, low: 2))
        let first = hangUps.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 10)
        let ofOther = hangUps.isPersistentSecurityFailure(of: other, .insecure(.hungUp), late + 10)
        let last = hangUps.isPersistentSecurityFailure(of: node, .insecure(.hungUp), late + 10)
        #expect(!first && !ofOther && last)
    }

    @Test func otherFaultsAreAtOnce() {
        var hangUps = TLSMismatchDetector()
        let told = hangUps.isPersistentSecurityFailure(of: node, .insecure(.lateHandshake), 10)
        #expect(told)
    }
}
