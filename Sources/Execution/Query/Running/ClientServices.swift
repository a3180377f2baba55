package import Environment

/// What statements need from the layer that serves a shard's clients. Confined to the shard's loop.
package struct ClientServices {
    package let registry: any StatementRegistry
    /// Returns a client's current permissions.
    let renewLogin: (Login, SocketAddress) throws -> Login

    package init(registry: any StatementRegistry, renewLogin: @escaping (Login, SocketAddress) throws -> Login) {
        self.registry = registry
        self.renewLogin = renewLogin
    }
}
