import Cluster
import Environment
import Logging
import Synchronization

/// Resolves the `seeds` setting, again on each request for the seed addresses.
///
/// A name that does not resolve is skipped with a warning: the other seeds may suffice, and it may resolve later.
final class SeedDirectory: Sendable {
    private let entries: [(name: String, port: Int)]
    private let host: Host
    private let log: Logger
    private let resolved: Mutex<SeedAddresses> = Mutex(SeedAddresses([]))

    /// - Throws: `ConfigurationError` if an entry is invalid.
    init(_ configuration: NodeConfiguration, _ host: Host, _ log: Logger) throws {
        self.entries = try NodeAddresses.seeds(
            configuration[.seeds], defaultPort: configuration[.storagePort])
        self.host = host
        self.log = log
    }

    /// The most recently resolved addresses.
    var latest: [SocketAddress] { resolved.withLock { $0.addresses } }

    func resolve() async -> SeedAddresses {
        var found = SeedAddresses([])
        for (name, port) in entries {
            do throws(NetworkError) {
                let all: [SocketAddress] = try await host.network.resolve(name, port: UInt16(clamping: port))
                // Prefer IPv4, since a dual-stack name lists the same nodes twice.
                let ipv4Addresses: [SocketAddress] = all.filter { $0.host.count == 4 }
                for address in ipv4Addresses.isEmpty ? all : ipv4Addresses where !found.addresses.contains(address) {
                    found.addresses.append(address)
                }
                if all.isEmpty { found.unresolvedNames.append(name) }
            } catch {
                found.unresolvedNames.append(name)
            }
        }
        let previous: SeedAddresses = resolved.withLock { exchange(&$0, with: found) }
        if previous.unresolvedNames != found.unresolvedNames, !found.unresolvedNames.isEmpty {
            log.warning(
                "Cannot resolve some seeds; using the others and retrying these",
                metadata: ["seeds": "\(found.unresolvedNames.joined(separator: ", "))"])
        }
        return found
    }
}
