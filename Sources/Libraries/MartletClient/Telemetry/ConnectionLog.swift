import Driver
import Logging

/// Logs the connection events of a session.
struct ConnectionLog: Sendable {
    private let logger: Logger

    init(_ logger: Logger) {
        self.logger = logger
    }

    func write(_ notice: ConnectionNotice) {
        switch notice {
        case .connected(let address):
            logger.debug("Connected to a node", metadata: ["server.address": "\(address)"])
        case .lost(let address):
            logger.info("A connection to a node was closed", metadata: ["server.address": "\(address)"])
        case .unreachable(let address, let error, let pause):
            logger.warning(
                "Cannot connect to a node, will try again",
                metadata: ["server.address": "\(address)", "error": "\(error)", "pause": "\(pause)"])
        case .topologyUnavailable(let error, let pause):
            logger.warning(
                "No node of the cluster answers, will try again",
                metadata: ["error": "\(error)", "pause": "\(pause)"])
        }
    }
}
