package import CQL
package import DataModel

/// Rejects consistency levels that a statement does not support, before any work is done. `ConsistencyRequirement` and
/// `ReplicaPlan` determine how many replicas a level needs and whether they are up.
package enum ConsistencyCheck {
    package static func validateRead(_ consistency: Consistency) throws(CQLError) {
        if consistency == .any { throw .invalid(message: "ANY ConsistencyLevel is only supported for writes") }
    }

    /// - Parameter isConditional: whether the level is the commit level of a lightweight transaction.
    @inline(__always)
    package static func validateWrite(
        _ consistency: Consistency, _ table: CompiledTable, isConditional: Bool = false
    ) throws(CQLError) {
        switch consistency {
        case .any, .serial, .localSerial, .nodeLocal: try validateUnusualWrite(consistency, table, isConditional)
        default: break
        }
    }

    @inline(never)
    private static func validateUnusualWrite(
        _ consistency: Consistency, _ table: CompiledTable, _ isConditional: Bool
    ) throws(CQLError) {
        switch consistency {
        case .serial where isConditional, .localSerial where isConditional:
            throw .invalid(
                message:
                    "\(consistency.name) is not supported as conditional update commit consistency. Use ANY if you "
                    + "mean \"make sure it is accepted but I don't care how many replicas commit it for non-SERIAL reads\""
            )
        case .any where table.isCounter:
            throw .invalid(message: "Consistency level ANY is not yet supported for counter table \(table.name)")
        case .serial, .localSerial:
            throw .invalid(message: "You must use conditional updates for serializable writes")
        case .nodeLocal:
            throw .invalid(message: "NODE_LOCAL consistency level is not supported for writes")
        default: break
        }
    }

    /// Checks the level of a read-before-write, which uses the consistency level of the write.
    package static func validateReadBeforeWrite(_ consistency: Consistency) throws(CQLError) {
        guard consistency == .any else { return }
        throw .invalid(message: "Write operation require a read but consistency ANY is not supported on reads")
    }
}
