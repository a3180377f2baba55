import Synchronization

/// Sums the CPU time of server processes. The sum never decreases when one of them exits or restarts.
package final class ServerClock: Sendable {
    /// Finds the current process of one server; nil while it is down.
    package typealias Lookup = @Sendable () -> Int32?

    private struct State {
        var servers: [(process: Int32, lookup: Lookup)]
        /// The last reading of every process so far.
        var readings: [Int32: UInt64] = [:]
    }

    /// The processes that were found at the start, ascending. Other servers are not on this machine.
    package let processes: [Int32]
    private let state: Mutex<State>
    private let read: @Sendable (Int32) -> UInt64?

    /// - Parameter read: returns the CPU nanoseconds of a process; nil once it has exited.
    package init(_ lookups: [Lookup], read: @escaping @Sendable (Int32) -> UInt64?) {
        let servers: [(process: Int32, lookup: Lookup)] = lookups.compactMap { lookup in lookup().map { ($0, lookup) } }
        self.processes = Set(servers.map(\.process)).sorted()
        self.state = Mutex(State(servers: servers))
        self.read = read
    }

    package func nanoseconds() -> UInt64 {
        state.withLock { state in
            for (index, server) in state.servers.enumerated() {
                if let used = read(server.process) {
                    state.readings[server.process] = used
                } else if let successor = server.lookup(), let used = read(successor) {
                    state.servers[index].process = successor
                    state.readings[successor] = used
                }
            }
            return state.readings.values.reduce(0, +)
        }
    }
}
