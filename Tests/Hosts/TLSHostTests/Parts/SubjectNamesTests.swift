import Primitives
import Testing

@testable import TLSHost

/// Names from the bytes of certificates.
@Suite struct SubjectNamesTests {
    private func bytes(_ name: String) throws -> [UInt8] {
        try Certificates.binary(name + ".pem")
    }

    @Test(arguments: [
        ("client", "A client", ["spiffe://martlet.test/client", "https://client.test/"]),
        ("operator", "An operator", ["spiffe://martlet.test/operator"]), ("nameless", "Nobody", []),
        ("authority", "Test authority", []),
    ])
    func namesAreThoseOfTheSubject(_ file: String, _ common: String, _ uris: [String]) throws {
        let names = SubjectNames(certificate: try bytes(file))
        #expect(names.commonName == common)
        #expect(names.uris == uris)
    }

    @Test func cutOffBytesHaveNoNames() throws {
        let whole: [UInt8] = try bytes("client")
        for count in 0..<whole.count {
            let names = SubjectNames(certificate: Array(whole.prefix(count)))
            #expect(names.commonName == nil && names.uris.isEmpty, "\(count) bytes")
        }
    }

    @Test func damagedBytesAreSurvived() throws {
        let whole: [UInt8] = try bytes("client")
        var generator = SeededGenerator(seed: 7)
        for _ in 0..<2_000 {
            var corrupted: [UInt8] = whole
            for _ in 0..<3 {
                corrupted[Int(generator.next() % UInt64(whole.count))] = UInt8(truncatingIfNeeded: generator.next())
            }
            _ = SubjectNames(certificate: corrupted)
        }
    }
}
