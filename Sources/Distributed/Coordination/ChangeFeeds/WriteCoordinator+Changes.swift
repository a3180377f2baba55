import Primitives

extension WriteCoordinator {
    /// Finishes a change: releases its time for readers and stores its deferred hints.
    @inline(never)
    func endChange(of operation: WriteOperation) {
        guard let change = operation.change.take() else { return }
        guard let plan = operation.plan else { return change.end() }
        change.end(plan, operation.quorum)
        for node in change.missingReplicas {
            operation.mutation.removeAll()
            operation.mutation.write(change.hint(for: node, plan, confirmed: operation.quorum.confirmed))
            hint(node, operation)
        }
    }
}
