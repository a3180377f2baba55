import Environment
import Synchronization

/// The connections to one node. Lost connections are reopened with exponential backoff.
final class NodePool: Sendable {
    private struct State {
        var connections: [CQLConnection?]
        var next = 0
        var isClosed = false
        var reconnectionTask: (any BackgroundWork)?
        var reconnectionGeneration = 0
        var lastFailure: (any Error)?
    }

    let address: SocketAddress
    private let options: ClusterOptions
    private let host: Host
    private let state: Mutex<State>
    /// An offset that distributes nodes over the loops.
    private var loopOffset: Int { Int(address.host.last ?? 0) }

    init(address: SocketAddress, options: ClusterOptions, host: Host) {
        self.address = address
        self.options = options
        self.host = host
        self.state = Mutex(State(connections: Array(repeating: nil, count: max(1, options.connectionsPerNode))))
    }

    var isUp: Bool {
        state.withLock { state in state.connections.contains { $0?.isOpen == true } }
    }

    var openConnections: [CQLConnection] {
        state.withLock { state in state.connections.compactMap { $0 }.filter(\.isOpen) }
    }

    /// Returns the next open connection, round-robin, or nil if there is none.
    func connection() -> CQLConnection? {
        state.withLock { state in
            for _ in state.connections.indices {
                state.next = (state.next + 1) % state.connections.count
                if let connection = state.connections[state.next], connection.isOpen { return connection }
            }
            return nil
        }
    }

    /// The error that explains why there is no connection.
    var failure: any Error { state.withLock(\.lastFailure) ?? ClientError.connectionClosed(nil) }

    /// The last error, unless a credential source could supply different credentials to the next attempt.
    private var persistentFailure: (any Error)? {
        options.connection.credentialSource == nil ? state.withLock(\.lastFailure) : nil
    }

    /// Opens the missing connections immediately, and keeps retrying until all are open.
    func reconnect() {
        let generation: Int? = state.withLock { state in
            if state.isClosed { return nil }
            state.reconnectionGeneration += 1
            return state.reconnectionGeneration
        }
        guard let generation else { return }
        let host: Host = self.host
        let reconnection: ReconnectionSchedule = options.reconnection
        // Retain the pool only while connecting, so that an unreferenced session is deinitialized.
        let work: any BackgroundWork = host.background.run("reconnection", on: host.loops[0]) { [weak self] in
            var schedule: ReconnectionSchedule = reconnection
            while await self?.needsAnotherAttempt(generation) ?? false {
                // Cancellation during the delay ends this task, because a newer one has replaced it.
                let pause: Duration = schedule.nextDelay(after: self?.persistentFailure, random: host.entropy.next())
                self?.reportFailure(pause)
                guard await host.time.tick(pause) else { return }
            }
        }
        let obsolete: (any BackgroundWork)? = state.withLock { state in
            guard !state.isClosed, state.reconnectionGeneration == generation else { return work }
            defer { state.reconnectionTask = work }
            return state.reconnectionTask
        }
        obsolete?.cancel()
    }

    /// Opens the missing connections. Returns true if another attempt is needed.
    private func needsAnotherAttempt(_ generation: Int) async -> Bool {
        func shouldReconnect() -> Bool {
            !Task.isCancelled && state.withLock { !$0.isClosed && $0.reconnectionGeneration == generation }
        }
        guard shouldReconnect() else { return false }
        _ = await connect()
        return shouldReconnect() && !isComplete
    }

    func close() {
        let (connections, work): ([CQLConnection?], (any BackgroundWork)?) = state.withLock { state in
            state.isClosed = true
            let resources = (state.connections, state.reconnectionTask)
            state.connections = state.connections.map { _ in nil }
            state.reconnectionTask = nil
            return resources
        }
        work?.cancel()
        for connection in connections { connection?.close() }
    }

    private func connectionEnded() {
        if !state.withLock({ $0.isClosed }) { options.onNotice?(.lost(address)) }
        reconnect()
    }

    private func reportFailure(_ pause: Duration) {
        if let failure = state.withLock(\.lastFailure) {
            options.onNotice?(.unreachable(address, failure, pause: pause))
        }
    }

    private var isComplete: Bool {
        state.withLock { state in state.isClosed || state.connections.allSatisfy { $0?.isOpen == true } }
    }

    /// Tries once to open the missing connections, and returns whether any is open. `reconnect` retries failures.
    func connect() async -> Bool {
        for index in 0..<max(1, options.connectionsPerNode) {
            let isOpen: Bool = state.withLock { $0.isClosed || $0.connections[index]?.isOpen == true }
            if isOpen { continue }
            var connectionOptions: ConnectionOptions = options.connection
            connectionOptions.onClose = { [weak self] in self?.connectionEnded() }
            let newConnection: CQLConnection
            do {
                newConnection = try await CQLConnection.connect(
                    to: address, on: host.loops[(loopOffset + index) % host.loops.count], network: host.network,
                    options: connectionOptions)
            } catch {
                state.withLock { $0.lastFailure = error }
                break
            }
            // Another task may have connected first, or the session may have been closed meanwhile.
            let isKept: Bool = state.withLock { state in
                if state.isClosed || state.connections[index]?.isOpen == true { return false }
                state.connections[index] = newConnection
                state.lastFailure = nil
                return true
            }
            if isKept { options.onNotice?(.connected(address)) } else { newConnection.close() }
        }
        return isUp
    }
}
