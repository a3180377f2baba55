import Cluster
import Environment
import Primitives
import Testing

@testable import NodeCore
@testable import NodeRuntime

/// When a node that hangs up during handshakes is one that does not speak TLS.
@Suite struct TLSMismatchDetectorTests {
    private let node = NodeID(UUID(high: 0, low: 1))
    private let late = TLSMismatchDetector.gracePeriodNanoseconds

    @Test func aNodeThatIsKilledDuringAHandshakeIsNoMatterOfSecurity() {
        var detector = TLSMismatchDetector()
        let detected = [
            detector.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 10),
            detector.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 20),
            detector.isPersistentSecurityFailure(of: node, .refused(.loopback(port: 1)), 30),
            detector.isPersistentSecurityFailure(of: node, .insecure(.hungUp), late + 30),
        ]
        detector.forget(node)
        let later = detector.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 2 * late + 30)
        #expect(detected == [false, false, false, false] && !later)
    }

    @Test func aNodeThatDoesNothingElseIsOne() {
        var detector = TLSMismatchDetector()
        let other = NodeID(UUID(high: 0, low: 2))
        let first = detector.isPersistentSecurityFailure(of: node, .insecure(.hungUp), 10)
        let ofOther = detector.isPersistentSecurityFailure(of: other, .insecure(.hungUp), late + 10)
        let last = detector.isPersistentSecurityFailure(of: node, .insecure(.hungUp), late + 10)
        #expect(!first && !ofOther && last)
    }

    @Test func otherFaultsAreAtOnce() {
        var detector = TLSMismatchDetector()
        let detected = detector.isPersistentSecurityFailure(of: node, .insecure(.lateHandshake), 10)
        #expect(detected)
    }
}
