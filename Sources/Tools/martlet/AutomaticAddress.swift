import Environment
import NodeCore
import NodeRuntime
import SystemHost

/// Resolves the value `auto` in address settings.
enum AutomaticAddress {
    private static let word = "auto"

    /// Replaces `auto` in the configuration with this machine's address.
    static func resolve(_ configuration: inout NodeConfiguration, on host: Host) async throws {
        let names: [String] = NodeConfiguration.addressKeys.filter { configuration[$0] == word }.map(\.name)
        guard let first = names.first else { return }
        let address: String
        do throws(HostAddressDetector.Fault) {
            address = try HostAddressDetector.find()
        } catch .several(let choices) {
            // With several networks, as in a container attached to two, the host name resolves to the primary one.
            let resolved: [SocketAddress] = (try? await host.network.resolve(ProcessResources.hostName, port: 0)) ?? []
            guard let choice = resolved.map(\.hostText).first(where: choices.contains) else {
                throw ConfigurationError(
                    "The setting \(first) is auto, and this machine has several addresses: "
                        + "\(choices.joined(separator: ", ")). Set it to the address that other nodes and clients use.")
            }
            address = choice
        } catch .unlisted(let reason) {
            throw ConfigurationError(
                "The setting \(first) is auto, and the addresses of this machine cannot be listed: \(reason). "
                    + "Allow AF_NETLINK sockets, or set the address.")
        } catch {
            throw ConfigurationError(
                "The setting \(first) is auto, and this machine has only a loopback address: no network interface is up."
            )
        }
        for name in names { try configuration.set(name, address) }
    }
}
