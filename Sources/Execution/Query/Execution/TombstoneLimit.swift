import CQL
import DataModel

/// The number of tombstones that a read may scan before it fails.
package struct TombstoneLimit: Sendable {
    /// Whether tombstones are counted. They are not in local system tables and virtual tables.
    let isCounted: Bool
    private let count: Int
    private let consistency: Consistency
    private let address: InetAddress

    package init(_ table: CompiledTable, _ context: RequestContext, _ node: NodeContext) {
        let isCounted: Bool = !SystemKeyspaceNames.isLocal(table.keyspace) && !table.isComputed
        self.init(
            count: isCounted ? node.limits.tombstoneFailureCount : nil, consistency: context.consistency,
            address: node.local.broadcast.address)
    }

    /// - Parameter count: nil for no limit.
    init(count: Int?, consistency: Consistency, address: InetAddress) {
        self.isCounted = count != nil
        self.count = count ?? .max
        self.consistency = consistency
        self.address = address
    }

    /// Returns how many more tombstones a page may scan after `passed`, or nil for no limit.
    func left(after passed: Int) -> Int? { isCounted ? max(0, count - passed) : nil }

    func check(_ passed: Int) throws(CQLError) {
        guard passed > count else { return }
        throw .readFailure(
            consistency, received: 0, required: 1,
            failures: [ReplicaFailure(address: address, reason: .readTooManyTombstones)], isDataPresent: false)
    }
}
