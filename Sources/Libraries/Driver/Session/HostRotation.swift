import CQL
import Environment
import Synchronization

/// Connections to a fixed list of hosts, used round-robin.
///
/// A closed connection is reopened when it is next selected. If that fails, the next one is used.
final class HostRotation: Sendable, RequestTransport {
    private struct Slot {
        let address: SocketAddress
        var connection: CQLConnection?
    }

    private struct State {
        var slots: [Slot]
        var next = 0
        var keyspace: String?
        var isClosed = false
    }

    private let state: Mutex<State>
    private let options: SessionOptions
    let host: Host

    private init(slots: sending [Slot], options: SessionOptions, host: Host) {
        self.state = Mutex(State(slots: slots, keyspace: options.keyspace))
        self.options = options
        self.host = host
    }

    /// Connects to all of `addresses`. At least one must respond.
    ///
    /// - Throws: the error of the first address if none responds.
    static func connect(
        to addresses: [SocketAddress], options: SessionOptions, host: Host
    ) async throws -> HostRotation {
        var slots: [Slot] = []
        var firstError: (any Error)?
        for _ in 0..<max(1, options.connectionsPerHost) {
            for address in addresses {
                let loop: any Loop = host.loops[slots.count % host.loops.count]
                var connection: CQLConnection?
                do {
                    connection = try await CQLConnection.connect(
                        to: address, on: loop, network: host.network, options: options.connection)
                } catch {
                    firstError = firstError ?? error
                }
                slots.append(Slot(address: address, connection: connection))
            }
        }
        guard slots.contains(where: { $0.connection != nil }) else { throw firstError ?? ClientError.noHosts }
        let initialSlots: [Slot] = slots
        return HostRotation(slots: initialSlots, options: options, host: host)
    }

    var requestTimeout: Duration { options.connection.requestTimeout }
    var isClosed: Bool { state.withLock { $0.isClosed } }

    var openConnections: [CQLConnection] {
        state.withLock { state in state.slots.compactMap { $0.connection }.filter { $0.isOpen } }
    }

    var keyspace: String? { state.withLock { $0.keyspace } }

    func send(_ request: SessionRequest) async throws -> QueryResult {
        let connection = try await nextConnection(for: request)
        var result: QueryResult = try await connection.send(request)
        // Wait for schema agreement, because the next statement may go to another host.
        if case .schemaChange = result.outcome, openConnections.contains(where: { $0.address != connection.address }) {
            let warning: String? = await connection.awaitSchemaAgreement(host.time) { address in
                openConnections.contains { $0.address == address }
            }
            if let warning { result.warnings.append(warning) }
        }
        if case .setKeyspace(let name) = result.outcome { state.withLock { $0.keyspace = name } }
        return result
    }

    /// Prepares a statement on one connection to every host. Only the first must succeed.
    func prepare(_ text: String) async throws -> PreparedStatement {
        let connection = try await nextConnection()
        let statement = try await connection.prepare(text)
        var preparedAddresses: [SocketAddress] = [connection.address]
        for other in openConnections where !preparedAddresses.contains(other.address) {
            preparedAddresses.append(other.address)
            // If this fails, the statement is prepared on that host on first execution.
            _ = try? await other.prepare(text)
        }
        return statement
    }

    func close() {
        let connections: [CQLConnection] = state.withLock { state in
            state.isClosed = true
            return state.slots.compactMap { $0.connection }
        }
        for connection in connections { connection.close() }
    }

    /// Returns the next open connection, round-robin, switched to the session's keyspace.
    private func nextConnection(for request: SessionRequest? = nil) async throws -> CQLConnection {
        let count: Int = state.withLock { $0.slots.count }
        var lastError: any Error = ClientError.noHosts
        for _ in 0..<count {
            let (index, slot, isClosed): (Int, Slot, Bool) = state.withLock { state in
                let index: Int = state.next
                state.next = (state.next + 1) % state.slots.count
                return (index, state.slots[index], state.isClosed)
            }
            if isClosed { throw ClientError.connectionClosed(nil) }
            do {
                let connection = try await ensureConnected(index, slot)
                try await switchKeyspace(connection, for: request)
                return connection
            } catch let error as ClientError {
                lastError = error
            }
        }
        throw lastError
    }

    private func ensureConnected(_ index: Int, _ slot: Slot) async throws -> CQLConnection {
        if let connection = slot.connection, connection.isOpen { return connection }
        let loop: any Loop = host.loops[index % host.loops.count]
        let newConnection = try await CQLConnection.connect(
            to: slot.address, on: loop, network: host.network, options: options.connection)
        // Another task may have connected first, or the session may have been closed meanwhile.
        let kept: CQLConnection? = state.withLock { state in
            if state.isClosed { return nil }
            if let present = state.slots[index].connection, present.isOpen { return present }
            state.slots[index].connection = newConnection
            return newConnection
        }
        if kept !== newConnection { newConnection.close() }
        guard let kept else { throw ClientError.connectionClosed(nil) }
        return kept
    }

    private func switchKeyspace(_ connection: CQLConnection, for request: SessionRequest?) async throws {
        guard let target = keyspace, connection.keyspace != target else { return }
        // Skip this for a USE, which must work even if the current keyspace has been dropped.
        if case .text(let text, _)? = request?.content, case .use? = (try? CQLParser.parse(text))?.statement { return }
        _ = try await connection.query("USE \(Identifier.quoted(target))")
    }
}
