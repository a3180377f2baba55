import Cluster
import Coordination
import DataModel

extension ReadProxy {
    /// Returns what replicas may leave out. The liveness of a view's row, and a text's score, can depend on any cell.
    ///
    /// - Parameter statement: nil if the replicas should only leave out columns.
    /// - Parameter onlyFilters: whether they must return every match by itself.
    func pushdown(of statement: PreparedStatement?, for run: SelectRun, _ level: Consistency, onlyFilters: Bool = false)
        -> Pushdown?
    {
        guard coordination.view.messages.formats >= .pushdown, !level.isSerial, !run.plan.table.views.isView,
            run.bindings.texts == nil
        else { return nil }
        let pushed: PushedStatement? = statement.flatMap {
            PushedStatement($0, for: run, in: configuration.catalog, onlyFilters: onlyFilters)
        }
        return Pushdown(columns: run.plan.fetchedColumnIDs, statement: pushed?.encoded ?? [])
    }
}
