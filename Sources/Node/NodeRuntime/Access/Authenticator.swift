package import CQL
package import DataModel
package import Environment
package import Logging
import Primitives
package import Query
import Synchronization

/// Authenticates clients for all ports of a node.
///
///     name, password ─▶ cached, or check in progress? ─▶ bcrypt, on a separate thread ─▶ may the role log in here?
///
/// The response to a failed login is delayed, and the delay grows with each failure.
package final class Authenticator: Sendable {
    package let options: AccessOptions
    private let host: Host
    private let log: Logger
    private let datacenter: String
    private let currentRules = Mutex(AccessRules())
    private let cache: Mutex<CredentialCache>
    private let attempts = Mutex(LoginAttempts())
    /// The password checks in progress, each with the logins that wait for its result.
    private let checks = Mutex<[CredentialCache.Key: [UnsafeContinuation<Check?, Never>]]>([:])

    /// The result of a password check.
    private enum Check {
        case correct, incorrect
        /// Too many other checks are in progress.
        case refused
    }

    /// Longer names and passwords are rejected without hashing.
    private static let maximumByteCount = 1_024

    /// A dummy hash that is checked for unknown roles, so that timing does not reveal which roles exist.
    private static let dummyHash = "$2a$10$......................0123456789abcdefghijklmnopqrstu"

    package init(_ options: AccessOptions, datacenter: String, on host: Host, _ log: Logger) {
        self.options = options
        self.datacenter = datacenter
        self.host = host
        self.log = log
        self.cache = Mutex(CredentialCache(host.entropy))
    }

    package func apply(_ rules: AccessRules) { currentRules.withLock { $0 = rules } }

    package var rules: AccessRules { currentRules.withLock { $0 } }

    package var counts: (succeeded: Int, failed: Int) { attempts.withLock { ($0.successCount, $0.failureCount) } }

    // MARK: Passwords

    /// Authenticates a name and password, and returns the role.
    ///
    /// - Throws: the error for the client, after a delay if the login failed.
    package func authenticate(
        _ name: String, _ password: String, from address: SocketAddress
    ) async throws(CQLError) -> String {
        let hash: String? = rules.roles[name]?.passwordHash
        let check: Check = await check(Array(password.utf8), name, hash, address)
        if check == .refused {
            throw .overloaded(message: "Too many logins are in progress; try again in a moment")
        }
        // Read the role again: it may have changed while the check was queued.
        let role: Role? = rules.roles[name]
        let refusal: CQLError?
        if check == .correct, let role, role.passwordHash == hash {
            refusal = self.refusal(of: role, from: address)
        } else {
            refusal = .badCredentials(message: "Provided username \(name) and/or password are incorrect")
        }
        let delay: Duration = attempts.withLock {
            $0.end(address.host, succeeded: refusal == nil, now: host.time.monotonicNanoseconds)
        }
        // Return the stored name: `name` may be only canonically equivalent to it in Unicode.
        guard let refusal else { return role?.name ?? name }
        logRefusal(refusal, role?.name, address)
        try? await host.time.sleep(for: delay)
        throw refusal
    }

    /// Checks a password. Concurrent identical logins share one check: drivers open many connections after a restart.
    ///
    /// - Parameter storedHash: the role's password hash; nil if the role does not exist or has no password.
    private func check(_ password: [UInt8], _ name: String, _ storedHash: String?, _ address: SocketAddress) async
        -> Check
    {
        guard password.count <= Authenticator.maximumByteCount, name.utf8.count <= Authenticator.maximumByteCount else {
            return .incorrect
        }
        let hash: String = storedHash ?? Authenticator.dummyHash
        let key: CredentialCache.Key = cache.withLock { $0.key(name, password, hash) }
        if cache.withLock({ $0.contains(key, host.time.monotonicNanoseconds) }) { return .correct }
        let sharedResult: Check? = await withUnsafeContinuation { continuation in
            let isFirst: Bool = checks.withLock { checks in
                guard checks[key] != nil else {
                    checks[key] = []
                    return true
                }
                checks[key]?.append(continuation)
                return false
            }
            if isFirst { continuation.resume(returning: nil) }
        }
        if let sharedResult { return sharedResult }
        var found = Check.refused
        if attempts.withLock({ $0.begin(address.host) }) {
            found = await matches(password, hash) && storedHash != nil ? .correct : .incorrect
            attempts.withLock { $0.leave(address.host) }
        }
        if found == .correct {
            let end: UInt64 = host.time.monotonicNanoseconds &+ options.validity.clampedNanoseconds
            cache.withLock { $0.keep(key, until: end) }
        }
        for waiting in checks.withLock({ $0.removeValue(forKey: key) }) ?? [] { waiting.resume(returning: found) }
        return found
    }

    private func matches(_ password: [UInt8], _ hash: String) async -> Bool {
        guard let hashing = host.passwords else { return false }
        return await PasswordHash.matches(password, hash, by: hashing)
    }

    // MARK: Certificates

    /// Returns the role bound to the first identity in the certificate that has a binding.
    package func role(of certificate: PeerCertificate) -> String? {
        let rules: AccessRules = self.rules
        for name in Authenticator.identities(in: certificate) {
            guard let index = rules.identities.index(forKey: name) else { continue }
            // Compare bytes, because `String` equality also accepts canonically equivalent Unicode.
            let bound: (key: String, value: String) = rules.identities[index]
            if bound.key.utf8.elementsEqual(name.utf8) { return bound.value }
        }
        return nil
    }

    /// Returns the identities in a certificate. A SPIFFE ID excludes all others. A common name never counts as a URI,
    /// because a CA that validates URIs may let applicants choose their subject.
    private static func identities(in certificate: PeerCertificate) -> [String] {
        if let spiffe = certificate.uris.first(where: { $0.utf8.starts(with: "spiffe://".utf8) }) { return [spiffe] }
        guard let commonName = certificate.commonName, commonName.utf8.firstRange(of: "://".utf8) == nil else {
            return certificate.uris
        }
        return certificate.uris + [commonName]
    }

    /// Authenticates a client certificate, and returns the role.
    package func authenticate(
        _ certificate: PeerCertificate?, from address: SocketAddress
    ) throws(CQLError) -> String {
        let role: Role? = certificate.flatMap { self.role(of: $0) }.flatMap { rules.roles[$0] }
        let refusal: CQLError?
        if let role {
            refusal = self.refusal(of: role, from: address)
        } else {
            refusal = .badCredentials(
                message: certificate == nil
                    ? "This server requires a client certificate"
                    : "No identity in the certificate is bound to a role; bind one with ADD IDENTITY")
        }
        attempts.withLock { $0.count(succeeded: refusal == nil) }
        guard let role, refusal == nil else {
            let error: CQLError = refusal ?? Principal.anonymous
            logRefusal(error, role?.name, address)
            throw error
        }
        return role.name
    }

    // MARK: Login restrictions

    /// Returns why an authenticated role may not log in, or nil if it may.
    package func refusal(of role: Role, from address: SocketAddress) -> CQLError? {
        if !role.canLogin { return .badCredentials(message: "\(role.name) is not permitted to log in") }
        if options.limitsDatacenters, !role.datacenters.isEmpty, !role.datacenters.contains(datacenter) {
            return .badCredentials(message: "You do not have access to this datacenter (\(datacenter))")
        }
        if options.limitsNetworks, !rules.allowsLogin(role, from: address.host) {
            return .badCredentials(message: "You do not have access from this IP \(address.hostText)")
        }
        return nil
    }

    /// Returns the permissions of a logged-in role, or nil if the role no longer exists.
    package func principal(_ role: String) -> Principal? {
        let rules: AccessRules = self.rules
        return rules.roles[role] == nil ? nil : Principal(role, rules, enforcesPermissions: options.enforcesPermissions)
    }

    /// - Parameter role: nil for an unknown name, which is not logged because it may be a misplaced password.
    private func logRefusal(_ refusal: CQLError, _ role: String?, _ address: SocketAddress) {
        guard let suppressed = attempts.withLock({ $0.limiter.admits(host.time.monotonicNanoseconds) }) else { return }
        var reason = "incorrect username or password"
        if let role, !refusal.message.hasPrefix("Provided") { reason = "\(refusal.message) (role \(role))" }
        log.warning(
            "A login was refused",
            metadata: [
                "client.address": "\(address.hostText)", "role": "\(role ?? "unknown")", "reason": "\(reason)",
                "suppressed": "\(suppressed)",
            ])
    }
}

/// A cache of verified passwords, so that a driver with many connections costs one bcrypt hash.
///
/// It stores only a digest keyed with a per-process secret, and only in memory.
struct CredentialCache {
    /// Identifies a role and a password.
    struct Key: Hashable {
        let role: String
        fileprivate let digest: [UInt8]
        /// The role's stored password hash. Including it invalidates the entry when the password changes.
        fileprivate let hash: String
    }

    private static let limit = 10_000
    private let secret: [UInt8]
    /// The last verified password of each role, and when the entry expires.
    private var entries: [String: (key: Key, endNanoseconds: UInt64)] = [:]

    init(_ entropy: any Entropy) {
        self.secret = (0..<4).flatMap { _ in withUnsafeBytes(of: entropy.next()) { Array($0) } }
    }

    func key(_ role: String, _ password: [UInt8], _ hash: String) -> Key {
        Key(role: role, digest: SHA2.digest256(secret + password + secret), hash: hash)
    }

    func contains(_ key: Key, _ now: UInt64) -> Bool {
        guard let entry = entries[key.role], entry.key.hash == key.hash, now < entry.endNanoseconds else {
            return false
        }
        return PasswordHash.areEqual(key.digest, entry.key.digest)
    }

    mutating func keep(_ key: Key, until end: UInt64) {
        if entries.count >= CredentialCache.limit { entries.removeAll() }
        entries[key.role] = (key, end)
    }
}

/// Tracks logins in progress and recent failures for each client address.
struct LoginAttempts {
    private struct Address {
        var runningCount = 0
        var failureCount = 0
        var lastFailureNanoseconds: UInt64 = 0
    }

    /// The limits on concurrent password checks: per address, and in total.
    static let addressLimit = 32
    static let limit = 512
    /// Some drivers time out after little more than 500 ms, and would report an unresponsive server instead.
    private static let maximumDelay: Duration = .milliseconds(300)
    private static let initialDelay: Duration = .milliseconds(100)
    /// An address's failure count resets after this long without a failure.
    private static let failureWindowNanoseconds: UInt64 = 900_000_000_000

    private var addresses: [[UInt8]: Address] = [:]
    private var runningCount = 0
    private(set) var successCount = 0
    private(set) var failureCount = 0
    var limiter = LogLimiter()

    /// Reserves a slot for a password check. Returns false if a limit is reached.
    mutating func begin(_ address: [UInt8]) -> Bool {
        guard runningCount < LoginAttempts.limit else { return false }
        var entry: Address = addresses[address] ?? Address()
        guard entry.runningCount < LoginAttempts.addressLimit else { return false }
        entry.runningCount += 1
        runningCount += 1
        addresses[address] = entry
        return true
    }

    mutating func count(succeeded: Bool) {
        if succeeded { successCount += 1 } else { failureCount += 1 }
    }

    /// Releases the slot of a finished check.
    mutating func leave(_ address: [UInt8]) {
        runningCount -= 1
        guard var entry = addresses[address] else { return }
        entry.runningCount -= 1
        keep(entry, address)
    }

    /// Records the outcome of a login, and returns how long to delay the response to a failure.
    mutating func end(_ address: [UInt8], succeeded: Bool, now: UInt64) -> Duration {
        count(succeeded: succeeded)
        var entry: Address = addresses[address] ?? Address()
        if now &- entry.lastFailureNanoseconds > LoginAttempts.failureWindowNanoseconds { entry.failureCount = 0 }
        var delay: Duration = .zero
        if !succeeded {
            delay = min(LoginAttempts.maximumDelay, LoginAttempts.initialDelay * (1 << min(entry.failureCount, 5)))
            entry.failureCount += 1
            entry.lastFailureNanoseconds = now
        }
        keep(entry, address)
        forgetOld(now)
        return delay
    }

    private mutating func keep(_ entry: Address, _ address: [UInt8]) {
        addresses[address] = entry.runningCount == 0 && entry.failureCount == 0 ? nil : entry
    }

    private mutating func forgetOld(_ now: UInt64) {
        guard addresses.count > 10_000 else { return }
        addresses = addresses.filter {
            $0.value.runningCount > 0
                || now &- $0.value.lastFailureNanoseconds < LoginAttempts.failureWindowNanoseconds / 15
        }
    }
}
