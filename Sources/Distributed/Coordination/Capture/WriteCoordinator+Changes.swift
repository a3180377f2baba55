import Cluster
import DataModel
import Primitives

extension WriteCoordinator {
    /// Stores the hints that have waited for the end of a change, and lets readers pass it.
    @inline(never)
    func endChange(of operation: WriteOperation) {
        guard let change = operation.change.take() else { return }
        change.end()
        guard let plan = operation.plan else { return }
        for node in change.missingReplicas {
            operation.mutation.removeAll()
            operation.mutation.write(change.hint(for: node, plan, confirmed: operation.quorum.confirmed))
            hint(node, operation)
        }
    }
}
