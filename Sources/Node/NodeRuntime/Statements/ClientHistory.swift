/// Statistics of client activity on one shard.
package struct ClientHistory: Sendable {
    package struct Origin: Hashable, Sendable {
        package let version: UInt8
        package let address: String

        package init(version: UInt8, address: String) {
            self.version = version
            self.address = address
        }
    }

    package var requestCount: Int64 = 0
    package var inFlightCount = 0
    /// Connections whose reads are paused because they have too much in flight.
    package var pausedCount = 0
    /// How often connections have been paused since startup.
    package var allTimePausedCount: Int = 0
    package var lastSeen: [Origin: Int64] = [:]

    package init() {}

    package mutating func add(_ other: ClientHistory) {
        requestCount += other.requestCount
        inFlightCount += other.inFlightCount
        pausedCount += other.pausedCount
        allTimePausedCount += other.allTimePausedCount
        lastSeen.merge(other.lastSeen) { max($0, $1) }
    }
}
