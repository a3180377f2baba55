import CQL
import DataModel
import Primitives

extension Schema {
    func tables(droppedBy statement: Statement, in sessionKeyspace: String?) -> [UUID] {
        switch statement {
        case .dropKeyspace(let drop): keyspace(drop.keyspace)?.sortedTables.map(\.id) ?? []
        case .dropTable(let drop):
            table(drop.name.keyspace ?? sessionKeyspace ?? "", drop.name.name).map { [$0.id] } ?? []
        default: []
        }
    }
}
