import Cluster
package import Environment
import NodeRuntime

/// The ways in which a node's ports are open to unauthenticated access or eavesdropping.
package struct UnprotectedPorts {
    package enum PortExposure: String, CaseIterable {
        /// Anyone who can reach the client port can access the data.
        case clients
        /// Anyone on the network path can read client passwords.
        case passwords
        /// Anyone who can reach the internode port can impersonate a node.
        case nodes
    }

    /// A warning message for each exposure found.
    package private(set) var reasons: [PortExposure: String] = [:]

    init(_ configuration: NodeConfiguration, clients: SocketAddress, nodes: SocketAddress?) {
        let isEncrypted: Bool = configuration[.clientEncryptionEnabled] && !configuration[.clientEncryptionOptional]
        let requiresCertificates: Bool = isEncrypted && configuration[.clientEncryptionRequireClientAuth] == "true"
        let methods: [AccessOptions.Method] = (try? configuration.access().methods) ?? []
        if !clients.isLoopback {
            if methods.isEmpty, !requiresCertificates {
                reasons[.clients] =
                    "Anyone who can reach \(clients) can read and change all data: authenticator is AllowAllAuthenticator."
            } else if methods.contains(.password), !isEncrypted {
                reasons[.passwords] =
                    "Passwords sent to \(clients) can be intercepted: client_encryption_options does not require TLS."
            }
        }
        let isInternodeProtected: Bool =
            configuration[.internodeEncryption] == "all"
            && !configuration[.serverEncryptionOptional]
            && configuration[.serverEncryptionRequireClientAuth] == "true"
        if let nodes, !nodes.isLoopback, !isInternodeProtected {
            reasons[.nodes] =
                "Anyone who can reach \(nodes) can impersonate a node: server_encryption_options does not require certificates."
        }
    }

    /// The messages, in the declaration order of `PortExposure`.
    package var messages: [String] { PortExposure.allCases.compactMap { reasons[$0] } }
}

extension SocketAddress {
    package var isLoopback: Bool {
        host.count == 4 ? host[0] == 127 : host.dropLast().allSatisfy { $0 == 0 } && host.last == 1
    }
}

extension Node.Services {
    package var unprotectedPorts: UnprotectedPorts {
        UnprotectedPorts(configuration, clients: clientListener.address, nodes: messages.service.address)
    }
}
