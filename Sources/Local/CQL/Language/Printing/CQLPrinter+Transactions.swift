/// BEGIN TRANSACTION.
extension CQLPrinter {
    func transaction(_ statement: TransactionStatement) -> String {
        var options: [String] = [
            statement.id.map { "ID " + term($0) }, statement.timeout.map { "TIMEOUT " + term($0) },
        ]
        .compactMap(\.self)
        // Print bind markers in their original order, so that they keep their indexes.
        if case .bindMarker(let marker)? = statement.timeout, marker.index == 0 { options.reverse() }
        var text: String =
            "BEGIN TRANSACTION " + (options.isEmpty ? "" : "USING \(options.joined(separator: " AND ")) ")
        for variable in statement.variables { text += "LET \(name(variable.name)) = (\(select(variable.select))); " }
        switch statement.resultClause {
        case .none: break
        case .select(let answer): text += select(answer) + "; "
        case .references(let outputs):
            text +=
                "SELECT "
                + list(outputs) { (output: TransactionStatement.Output) in
                    let value: String =
                        switch output.value {
                        case .reference(let column): reference(column)
                        case .call(let function): function.rawValue + "()"
                        }
                    return output.alias.map { "\(value) AS \(name($0))" } ?? value
                }
            text += "; "
        }
        for write in statement.leadingWrites { text += modification(write) + "; " }
        for (index, branch) in statement.branches.enumerated() {
            if index > 0 { text += "ELSE " }
            if let condition = branch.condition { text += "IF \(self.condition(condition)) THEN " }
            for modification in branch.modifications { text += self.modification(modification) + "; " }
        }
        if !statement.branches.isEmpty { text += "END IF " }
        for write in statement.trailingWrites { text += modification(write) + "; " }
        return text + "COMMIT TRANSACTION"
    }

    func reference(_ reference: RowReference) -> String {
        reference.parts.reduce(name(reference.row) + "." + name(reference.column)) { text, part in
            switch part {
            case .field(let field): text + "." + name(field)
            case .element(let key): text + "[" + term(key) + "]"
            }
        }
    }

    private func condition(_ condition: TransactionCondition) -> String {
        switch condition {
        case .all(let parts): "(" + joined(parts, " AND ", self.condition) + ")"
        case .any(let parts): "(" + joined(parts, " OR ", self.condition) + ")"
        case .compare(let left, let comparison, let right): "\(term(left)) \(comparison.rawValue) \(term(right))"
        case .not(let inner): "NOT " + self.condition(inner)
        case .isAmong(let value, let choices): "\(term(value)) IN (\(list(choices) { term($0) }))"
        case .isIn(let value, let collection): "\(term(value)) IN \(term(collection))"
        case .contains(let collection, let value, let inKeys):
            "\(term(collection)) CONTAINS \(inKeys ? "KEY " : "")\(term(value))"
        case .isNull(let value, let isNull): term(value) + (isNull ? " IS NULL" : " IS NOT NULL")
        case .isMissing(let row, let isMissing): name(row) + (isMissing ? " IS NULL" : " IS NOT NULL")
        }
    }
}
