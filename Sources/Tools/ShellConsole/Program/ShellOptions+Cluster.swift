package import Driver
package import Environment
package import Shell

extension ShellOptions {
    /// Connects to the host and its peers, for commands that must survive the failure of a node.
    package func connectToCluster(
        as credentials: Credentials?, home: String?, _ files: any ShellFiles, _ host: Host
    ) async throws -> CQLSession {
        guard let addresses = try? await host.network.resolve(hostName, port: port) else {
            throw ClientError.unknownHost(hostName)
        }
        var clusterOptions: ClusterOptions = ClusterOptions()
        clusterOptions.connection.version = version
        clusterOptions.connection.credentials = credentials
        clusterOptions.connection.connectTimeout = connectTimeout
        clusterOptions.connection.requestTimeout = requestTimeout
        clusterOptions.reconnection.limit = .seconds(10)
        if usesTLS {
            clusterOptions.connection.security = try await security.prepare(
                for: hostName, verifiesAddresses: addresses.contains { $0.hostText == hostName }, home: home, files,
                host)
        }
        return CQLSession(try await ClusterSession.connect(to: addresses, options: clusterOptions, host: host))
    }
}
