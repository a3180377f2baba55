import Environment
import Logging
import SimulatedHost
import Synchronization
import Testing

@testable import NodeCore
@testable import NodeRuntime

/// Certificates that change and end while a node runs, with a network for which a key is good when it is the same text as the
/// certificate. A certificate is its last second since 1970.
@Suite struct CertificateWatchTests {
    private let world = SimulatedWorld(seed: 1)
    private let host: Host
    private let lines = Lines()
    private let certificates = NodeCertificates()
    private let configuration: NodeConfiguration

    private static let day: Int64 = 86_400

    init() throws {
        let machine: Host = world.makeHost(name: "a").host
        host = Host(
            time: machine.time, entropy: machine.entropy, disk: machine.disk, network: PlainTextSecurity(),
            background: machine.background, loops: machine.loops)
        var configuration = NodeConfiguration()
        for (name, value) in [("enabled", "true"), ("certificate", "/node.pem"), ("key", "/node.key")] {
            try configuration.set("client_encryption_options.\(name)", value)
        }
        self.configuration = configuration
    }

    private final class Lines: Sendable {
        let all = Mutex<[String]>([])
    }

    private final class Text: TransportSecurity {
        let end: Mutex<Int64>

        init(_ end: Int64) { self.end = Mutex(end) }

        var endSeconds: Int64? { end.withLock { $0 } }

        func replace(with other: any TransportSecurity) {
            guard let seconds = other.endSeconds else { return }
            end.withLock { $0 = seconds }
        }
    }

    private struct PlainTextSecurity: Network {
        func listen(
            at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
            makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
        ) async throws(NetworkError) -> any Listener { throw .closed }

        func connect(
            to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
            makeHandler: @escaping @Sendable () -> any ConnectionHandler
        ) async throws(NetworkError) -> any Connection { throw .closed }

        func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [SocketAddress] { [] }

        func prepare(_ security: ServerSecurity) async throws(NetworkError) -> any TransportSecurity {
            guard security.identity.certificateChain == security.identity.privateKey else {
                throw .insecure(.keyMismatch)
            }
            return Text(Int64(String(decoding: security.identity.privateKey, as: UTF8.self)) ?? 0)
        }
    }

    private func run<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) throws -> Value {
        try world.run(on: host.loops[0], body)
    }

    private func write(_ seconds: Int64, to path: String) throws {
        let disk: any Disk = host.disk
        try run {
            if try await disk.kind(of: path) != nil { try await disk.remove(path) }
            let file: any DiskFile = try await disk.open(path, .create)
            try await file.write(Array(String(seconds).utf8), at: 0)
            await file.close()
        }
    }

    private var now: Int64 { host.time.wallSeconds }

    /// Starts to watch a certificate that ends then.
    private func begin(endsAt seconds: Int64) throws {
        for path in ["/node.pem", "/node.key"] { try write(seconds, to: path) }
        let lines: Lines = self.lines
        let logs = NodeLog(levels: LogLevels(defaultLevel: .info), time: host.time) { line in
            lines.all.withLock { $0.append(line) }
        }
        let ports = PortSecurity(configuration, host, logs.logger("node"), certificates)
        _ = try run { try await ports.clients() }
        let watch = CertificateWatch(certificates, host, logs.logger("node"))
        host.background.run("watch certificates", on: host.loops[0]) { await watch.run() }
        try world.run(for: .seconds(1))
    }

    /// What the log has got since this was asked last.
    private func newLogLines() -> [String] {
        lines.all.withLock { lines in
            defer { lines = [] }
            return lines
        }
    }

    @Test func aNewCertificateIsTakenWithinAMinuteAndSaid() throws {
        let end: Int64 = now + 100 * CertificateWatchTests.day
        try begin(endsAt: end)
        try world.run(for: .seconds(600))
        #expect(newLogLines().isEmpty)
        for path in ["/node.pem", "/node.key"] { try write(end + 1, to: path) }
        try world.run(for: .seconds(61))
        #expect(certificates.expiries.map(\.seconds) == [end + 1])
        let logged: [String] = newLogLines()
        #expect(logged.count == 1 && logged[0].contains("Reloaded changed certificates"), "\(logged)")
        #expect(logged.first?.contains("port=clients") == true, "\(logged)")
    }

    @Test func halfOfAChangeIsWaitedForQuietlyAndToldOnceWhenItLasts() throws {
        let end: Int64 = now + 100 * CertificateWatchTests.day
        try begin(endsAt: end)
        try write(end + 1, to: "/node.pem")
        try world.run(for: .seconds(61))
        #expect(newLogLines().isEmpty)
        #expect(certificates.expiries.map(\.seconds) == [end])
        try world.run(for: .seconds(600))
        let logged: [String] = newLogLines()
        #expect(logged.count == 1 && logged[0].contains("the previous certificate remains in use"), "\(logged)")
        #expect(logged.first?.contains("does not match the certificate") == true, "\(logged)")
        try write(end + 1, to: "/node.key")
        try world.run(for: .seconds(61))
        #expect(newLogLines().count == 1)
        #expect(certificates.expiries.map(\.seconds) == [end + 1])
    }

    @Test func anEndIsWarnedOfOnceADayFromThirtyDaysAheadOn() throws {
        let day: Int64 = CertificateWatchTests.day
        try begin(endsAt: now + 31 * day)
        try world.run(for: .seconds(day - 60))
        #expect(newLogLines().isEmpty)
        try world.run(for: .seconds(3 * day))
        let logged: [String] = newLogLines()
        #expect(logged.count == 3 && logged.allSatisfy { $0.contains("A certificate expires soon") }, "\(logged)")
    }

    @Test func whatHasEndedIsAnError() {
        var logPolicy = CertificateLogPolicy()
        let end = NodeCertificates.CertificateExpiry(port: .nodes, setting: "x", seconds: 1_000)
        #expect(logPolicy.checkExpiry(end, at: 1_000) == .expiresSoon)
        #expect(logPolicy.checkExpiry(end, at: 1_001) == nil)
        #expect(logPolicy.checkExpiry(end, at: 1_000 + CertificateLogPolicy.warningInterval) == .expired)
        // A new one that ends soon too is told of at once.
        let next = NodeCertificates.CertificateExpiry(port: .nodes, setting: "x", seconds: 100_000)
        #expect(logPolicy.checkExpiry(next, at: 87_401) == .expiresSoon)
        let later = NodeCertificates.CertificateExpiry(
            port: .nodes, setting: "x", seconds: 87_401 + CertificateLogPolicy.warningSeconds)
        #expect(logPolicy.checkExpiry(later, at: 87_401) == nil)
    }

    // MARK: Certificates of clients

    private func objection(
        days whole: Int64, left: Int64, name: String = "spiffe://a/b", _ rules: ClientCertificateRules
    ) -> SecurityFault? {
        let end: Int64 = now + left * CertificateWatchTests.day
        let certificate = PeerCertificate(
            commonName: nil, uris: [name], beginSeconds: end - whole * CertificateWatchTests.day, endSeconds: end)
        return rules.objection(to: certificate, from: .loopback(port: 1))
    }

    private func rules(_ settings: [String: String]) throws -> ClientCertificateRules {
        var configuration: NodeConfiguration = self.configuration
        for (name, value) in settings { try configuration.set("client_encryption_options.\(name)", value) }
        let lines: Lines = self.lines
        let logs = NodeLog(levels: LogLevels(defaultLevel: .info), time: host.time) { line in
            lines.all.withLock { $0.append(line) }
        }
        return ClientCertificateRules(configuration, host.time, logs.logger("node"))
    }

    @Test func clientsWithCertificatesThatWereMadeForTooLongAreRefused() throws {
        let strict: ClientCertificateRules = try rules(["max_certificate_validity_period": "365d"])
        #expect(objection(days: 365, left: 100, strict) == nil)
        #expect(
            objection(days: 366, left: 100, strict)?.description
                == "the certificate of the other side is refused: its validity period exceeds "
                + "max_certificate_validity_period")
        #expect(newLogLines().count == 1)
        #expect(objection(days: 36_500, left: 100, try rules([:])) == nil)
    }

    @Test func aClientsCertificateThatEndsSoonIsNamedOnceADay() throws {
        let defaultRules: ClientCertificateRules = try rules([:])
        for _ in 0..<3 { #expect(objection(days: 365, left: 29, defaultRules) == nil) }
        #expect(objection(days: 365, left: 31, name: "spiffe://a/c", defaultRules) == nil)
        // Made for a day: a program will renew it.
        #expect(objection(days: 1, left: 0, name: "spiffe://a/d", defaultRules) == nil)
        let logged: [String] = newLogLines()
        #expect(logged.count == 1 && logged[0].contains("client.name=spiffe://a/b"), "\(logged)")
        try world.run(for: .seconds(CertificateWatchTests.day))
        #expect(objection(days: 365, left: 29, defaultRules) == nil)
        #expect(newLogLines().count == 1)
        for number in 0..<200 { _ = objection(days: 365, left: 29, name: "spiffe://a/\(number)", defaultRules) }
        #expect(newLogLines().count == 99)
        #expect(objection(days: 365, left: 29, try rules(["certificate_validity_warn_threshold": "0s"])) == nil)
        #expect(newLogLines().isEmpty)
    }
}
