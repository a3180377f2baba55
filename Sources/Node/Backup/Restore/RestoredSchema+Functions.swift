import DataModel

/// Merges the functions and aggregates of a backup into an existing keyspace.
extension RestoredSchema {
    /// What happens to a function that differs from the one in the backup.
    enum FunctionConflict {
        case refuse, replace
        /// For a single table, whose masks then use the current function.
        case keep
    }

    static func mergeFunctions(
        of saved: KeyspaceDefinition, into live: inout KeyspaceDefinition, _ conflict: FunctionConflict
    ) throws {
        let untouchedTables: [TableDefinition] = live.sortedTables.filter { saved.tables[$0.name] == nil }
        for function in saved.sortedFunctions {
            if let existing = live[function: function.signature], existing != function {
                let problem: String =
                    "The function \(live.name).\(function.signature) differs from the one in the backup"
                // Aggregates and masks rely on the return type and null handling. `scalar` is nil for an aggregate.
                guard existing.returnType == function.returnType,
                    existing.scalar?.isCalledOnNullInput == function.scalar?.isCalledOnNullInput
                else { throw BackupError.invalid("\(problem). Drop it, or restore into another keyspace with AS.") }
                if conflict == .keep { continue }
                if conflict == .refuse { throw BackupError.invalid("\(problem). Use overwrite = true to replace it.") }
                for table in untouchedTables
                where table.columns.contains(where: { $0.mask?.userFunction == function.signature }) {
                    throw BackupError.invalid(
                        "\(problem), and masks a column of \(table.name), which is not restored. Drop that mask, or "
                            + "restore into another keyspace with AS.")
                }
            }
            live[function: function.signature] = function
        }
    }
}
