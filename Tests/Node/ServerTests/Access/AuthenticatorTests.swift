import AdminProtocol
import CQL
import Coordination
import DataModel
import Environment
import Logging
import Primitives
import SimulatedHost
import Synchronization
import Testing

@testable import AdminService
@testable import NodeCore
@testable import NodeRuntime

/// Hashes that are the password itself, and take a while.
private final class CountingHashing: PasswordHashing {
    static let work: Duration = .milliseconds(50)
    private let time: any TimeSource
    private let total = Mutex(0)

    init(_ time: any TimeSource) {
        self.time = time
    }

    /// How many passwords were hashed.
    var count: Int { total.withLock { $0 } }

    /// What is kept of a password.
    static func hash(_ password: String) -> String { "$2a$10$" + String(repeating: ".", count: 22) + password }

    func hash(_ password: [UInt8], as setting: String) async -> String? {
        total.withLock { $0 += 1 }
        try? await time.sleep(for: CountingHashing.work)
        return CountingHashing.hash(String(decoding: password, as: UTF8.self))
    }
}

/// Who is let in, after how long, and what that costs.
@Suite struct AuthenticatorTests {
    private static let here = SocketAddress(ipv4: 10, 0, 0, 1, port: 5_000)
    private static let there = SocketAddress(ipv4: 10, 0, 0, 2, port: 5_000)
    private static let wrong = CQLError.badCredentials(message: "Provided username ann and/or password are incorrect")

    private let world = SimulatedWorld(seed: 1)
    private let host: Host
    private let hashing: CountingHashing
    private let authenticator: Authenticator

    init() {
        let plain: Host = world.makeHost(name: "node").host
        hashing = CountingHashing(plain.time)
        host = Host(
            time: plain.time, entropy: plain.entropy, disk: plain.disk, network: plain.network,
            background: plain.background, loops: plain.loops, passwords: hashing)
        var options = AccessOptions()
        options.methods = [.password]
        options.enforcesPermissions = true
        authenticator = Authenticator(
            options, datacenter: "dc1", on: host,
            NodeLog(levels: LogLevels(defaultLevel: .info), time: plain.time) { _ in }.logger("access"))
        authenticator.apply(Self.rules("one"))
    }

    private static func rules(_ password: String) -> AccessRules {
        var rules = AccessRules()
        rules.set(Role(name: "ann", canLogin: true, passwordHash: CountingHashing.hash(password)))
        rules.set(Role(name: "ops", canLogin: true, passwordHash: CountingHashing.hash("ops")))
        rules.set(Role(name: "eye", canLogin: true, passwordHash: CountingHashing.hash("eye")))
        rules.set(.execute, of: "ops", on: .allBeans)
        rules.set(.select, of: "eye", on: .allBeans)
        rules.bind("spiffe://x/ann", to: "ann")
        rules.bind("common", to: "ops")
        return rules
    }

    /// Tries to log in; how that ends, and how long it takes.
    private func attempt(
        _ password: String, _ name: String = "ann", from address: SocketAddress = here
    ) throws -> (error: CQLError?, duration: Duration) {
        let (authenticator, start): (Authenticator, UInt64) = (self.authenticator, world.nowNanoseconds)
        let error: CQLError? = try world.run(on: host.loops[0]) {
            try await AccessFixture.refusal { try await authenticator.authenticate(name, password, from: address) }
        }
        return (error, .nanoseconds(world.nowNanoseconds - start))
    }

    @Test func aPasswordThatWasRightIsHashedOnce() throws {
        for _ in 0..<3 { #expect(try attempt("one").error == nil) }
        #expect(hashing.count == 1)
        #expect(try attempt("two").error == Self.wrong)
        #expect(hashing.count == 2)
        // With a new one the old one is wrong at once.
        authenticator.apply(Self.rules("two"))
        #expect(try attempt("one").error == Self.wrong)
        for _ in 0..<3 { #expect(try attempt("two").error == nil) }
        #expect(hashing.count == 4)
        try world.run(for: authenticator.options.validity)
        #expect(try attempt("two").error == nil)
        #expect(hashing.count == 5)
    }

    @Test func aRoleThatChangesWhileItsPasswordIsCheckedIsTakenAsItIsThen() throws {
        var closed: AccessRules = Self.rules("one")
        closed.set(Role(name: "ann", passwordHash: CountingHashing.hash("one")))
        let changes: [(rules: AccessRules, error: CQLError)] = [
            (Self.rules("two"), Self.wrong), (AccessRules(), Self.wrong),
            (closed, .badCredentials(message: "ann is not permitted to log in")),
        ]
        for (rules, error) in changes {
            authenticator.apply(Self.rules("one"))
            try world.run(for: authenticator.options.validity)
            let (authenticator, host): (Authenticator, Host) = (self.authenticator, self.host)
            _ = host.loops[0].schedule(after: CountingHashing.work / 2) { authenticator.apply(rules) }
            #expect(try attempt("one").error == error)
        }
    }

    @Test func whatIsTooLongIsWrongWithoutAnyWork() throws {
        let long = String(repeating: "x", count: 1_025)
        #expect(try attempt(long).error == Self.wrong)
        #expect(try attempt("one", long).error?.code == 0x0100)
        #expect(hashing.count == 0)
        #expect(try attempt(String(repeating: "x", count: 1_024)).error == Self.wrong)
        #expect(hashing.count == 1)
    }

    @Test func aNameThatIsNotThereTakesAsLongAsOneThatIs() throws {
        let known = try attempt("no")
        let unknown = try attempt("no", "nobody", from: Self.there)
        #expect(known.duration == unknown.duration)
        #expect(hashing.count == 2)
    }

    @Test func whoeverIsWrongWaitsLongerEachTime() throws {
        for milliseconds in [100, 200, 300, 300] {
            let result = try attempt("no")
            #expect(result.error == Self.wrong)
            #expect(result.duration == CountingHashing.work + .milliseconds(milliseconds))
            // Whoever is right does not, and neither does somebody else who is wrong for the first time.
            #expect(try attempt("eye", "eye").duration <= CountingHashing.work)
        }
        #expect(try attempt("no", from: Self.there).duration == CountingHashing.work + .milliseconds(100))
        try world.run(for: .seconds(900))
        #expect(try attempt("no").duration == CountingHashing.work + .milliseconds(100))
        #expect(authenticator.counts.failed == 6)
    }

    /// Has so many log in at once, each with a password and from an address; how many were turned away unchecked.
    private func refusedCount(
        of count: Int, _ login: @escaping @Sendable (Int) -> (password: String, address: SocketAddress)
    ) throws -> Int {
        let (authenticator, host): (Authenticator, Host) = (self.authenticator, self.host)
        return try world.run(on: host.loops[0]) {
            let refused = Mutex(0)
            let works: [any BackgroundWork] = (0..<count).map { index in
                host.background.run("log in", on: host.loops[0]) {
                    let (password, address) = login(index)
                    do throws(CQLError) {
                        _ = try await authenticator.authenticate("ann", password, from: address)
                    } catch {
                        if error == Self.wrong { return }
                        let message = "Too many logins are in progress; try again in a moment"
                        #expect(error == .overloaded(message: message))
                        refused.withLock { $0 += 1 }
                    }
                }
            }
            for work in works { await work.wait() }
            return refused.withLock { $0 }
        }
    }

    @Test func manyConnectionsOfOneDriverCostOneHash() throws {
        #expect(try refusedCount(of: 1_000) { _ in ("one", Self.here) } == 0)
        #expect(hashing.count == 1)
        #expect(authenticator.counts == (1_000, 0))
        // Those who are wrong together are wrong, each for himself.
        #expect(try refusedCount(of: 10) { _ in ("two", Self.here) } == 0)
        #expect(hashing.count == 2)
        #expect(authenticator.counts == (1_000, 10))
    }

    @Test func onlySoManyPasswordsAreCheckedAtOnce() throws {
        let limit: Int = LoginAttempts.addressLimit
        #expect(try refusedCount(of: limit + 3) { ("no \($0)", Self.here) } == 3)
        #expect(hashing.count == limit)
        #expect(try refusedCount(of: limit) { ("no \($0)", Self.here) } == 0)
        #expect(try attempt("one").error == nil)
    }

    @Test func onlySoManyPasswordsOfAllAddressesAreCheckedAtOnce() throws {
        let refused: Int = try refusedCount(of: LoginAttempts.limit + 5) { index in
            ("no \(index)", SocketAddress(ipv4: 10, 1, UInt8(index / 16), 1, port: 5_000))
        }
        #expect(refused == 5)
        #expect(try attempt("one").error == nil)
    }

    @Test func aCertificateStandsForTheFirstOfItsNamesThatHasARole() throws {
        func role(_ commonName: String?, _ uris: [String]) throws -> String {
            let certificate = PeerCertificate(commonName: commonName, uris: uris, beginSeconds: 0, endSeconds: 0)
            return try authenticator.authenticate(certificate, from: Self.here)
        }
        #expect(try role("common", ["urn:x:other", "spiffe://x/ann"]) == "ann")
        #expect(try role("common", []) == "ops")
        #expect(throws: CQLError.self) { try role("ann", []) }
        #expect(throws: CQLError.self) { try authenticator.authenticate(nil, from: Self.here) }
        var rules: AccessRules = authenticator.rules
        rules.set(Role(name: "ann"))
        authenticator.apply(rules)
        #expect(throws: CQLError.badCredentials(message: "ann is not permitted to log in")) {
            try role(nil, ["spiffe://x/ann"])
        }
    }

    @Test func onlyTheExactIdentityOfACertificateCounts() {
        var rules: AccessRules = authenticator.rules
        rules.bind("Kafka", to: "ops")
        authenticator.apply(rules)
        func role(_ commonName: String?, _ uris: [String]) -> String? {
            authenticator.role(of: PeerCertificate(commonName: commonName, uris: uris, beginSeconds: 0, endSeconds: 0))
        }
        #expect(role("Kafka", ["urn:x:other"]) == "ops")
        #expect(role("\u{212A}afka", []) == nil)
        #expect(role("spiffe://x/ann", []) == nil)
        #expect(role("Kafka", ["spiffe://x/other"]) == nil)
        #expect(role(nil, ["spiffe://x/other", "spiffe://x/ann"]) == nil)
    }

    // MARK: Operators

    /// The status with which an operator is refused, and why; nil when he is not.
    private func refusal(
        _ roles: AdminRoles, _ credentials: String?, changes: Bool, certificate: PeerCertificate? = nil
    ) throws -> String? {
        var request = HTTPRequest(method: changes ? "POST" : "GET", path: "/ring")
        if let credentials {
            let words: [Substring] = credentials.split(separator: ":")
            let header: String = BasicCredentials.header(.init(user: String(words[0]), password: String(words[1])))
            request.headers = [.init("authorization", header)]
        }
        let (asked, caller) = (request, AdminCaller(address: Self.here, certificate: certificate))
        let answer: AdminResponse? = try world.run(on: host.loops[0]) {
            var caller: AdminCaller = caller
            return await roles.refusal(of: asked, from: &caller, changes: changes)
        }
        guard case .failure(let status, let reason) = answer else { return nil }
        return "\(status) \(reason)"
    }

    @Test(arguments: [false, true]) func aNodeThatMayLackARevocationLetsNoOperatorIn(affectsAccess: Bool) throws {
        let roles = AdminRoles()
        roles.attach(authenticator)
        roles.refuseWhileStale { StaleMetadata(reason: "is behind", affectsAccess: affectsAccess) }
        let refused = "503 Permissions cannot be checked, because this node is behind."
        #expect(try refusal(roles, "ops:ops", changes: true) == (affectsAccess ? refused : nil))
    }

    @Test func operatorsLookAndChangeByTheirRights() throws {
        let roles = AdminRoles()
        #expect(try refusal(roles, "ops:ops", changes: false)?.hasPrefix("503 The node is starting") == true)
        roles.attach(authenticator)
        #expect(try refusal(roles, nil, changes: false) == "401 A username and a password are required.")
        let wrong = "401 Provided username ann and/or password are incorrect."
        #expect(try refusal(roles, "ann:two", changes: false) == wrong)
        let missing = "permission on <all mbeans>: use GRANT"
        let readRefusal: String? = try refusal(roles, "ann:one", changes: false)
        #expect(readRefusal == "403 User ann has no SELECT \(missing) SELECT ON ALL MBEANS TO the role.")
        #expect(try refusal(roles, "eye:eye", changes: false) == nil)
        let noChange: String? = try refusal(roles, "eye:eye", changes: true)
        #expect(noChange == "403 User eye has no EXECUTE \(missing) EXECUTE ON ALL MBEANS TO the role.")
        for changes in [false, true] { #expect(try refusal(roles, "ops:ops", changes: changes) == nil) }
        let certificate = PeerCertificate(commonName: "common", uris: [], beginSeconds: 0, endSeconds: 0)
        #expect(try refusal(roles, nil, changes: true, certificate: certificate) == nil)
    }
}
