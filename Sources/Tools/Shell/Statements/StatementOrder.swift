package import CQL

/// Determines which statements may be executed concurrently with their neighbors in a script.
///
/// A server executes the requests of one connection concurrently, so two statements may run in either order. That is
/// harmless for plain writes, because each carries a client timestamp and the higher one wins. It matters for
/// statements that read existing data: queries, conditions and list operations.
package enum StatementOrder {
    /// Whether a statement's effect is independent of execution order, given a timestamp in script order.
    package static func isOrderIndependent(_ text: String) -> Bool { tables(ifOrderIndependent: text) != nil }

    /// Returns the tables that a statement writes; nil unless it is order-independent.
    package static func tables(ifOrderIndependent text: String) -> [QualifiedName]? {
        // The first letter rules out most other statements without parsing.
        guard let start = text.utf8.first, "IiUuDdBb".utf8.contains(start) else { return nil }
        guard let parsed = try? CQLParser.parse(text), parsed.bindMarkers.isEmpty else { return nil }
        let writes: [Modification]
        switch parsed.statement {
        case .insert(let insert): writes = [.insert(insert)]
        case .insertJSON(let insert): writes = [.insertJSON(insert)]
        case .update(let update): writes = [.update(update)]
        case .delete(let delete): writes = [.delete(delete)]
        case .batch(let batch): writes = batch.statements
        default: return nil
        }
        return writes.allSatisfy { isOrderIndependent($0) } ? writes.map(\.table) : nil
    }

    /// Whether an order-independent statement may be retried after Overloaded. A batch or an IN may have written some
    /// of its partitions, and writing a list twice with one timestamp duplicates its elements.
    package static func mayBeResent(_ text: String) -> Bool {
        let words: [Substring] = text.uppercased().split { !$0.isLetter }
        return !text.contains("[") || words.first == "INSERT" || words.first != "BEGIN" && !words.contains("IN")
    }

    private static func isOrderIndependent(_ modification: Modification) -> Bool {
        switch modification {
        case .insert(let insert): !insert.ifNotExists
        case .insertJSON(let insert): !insert.ifNotExists
        case .update(let update): update.condition == .none && update.assignments.allSatisfy { isOrderIndependent($0) }
        case .delete(let delete): delete.condition == .none && delete.deletions.allSatisfy { isOrderIndependent($0) }
        }
    }

    private static func isOrderIndependent(_ assignment: Assignment) -> Bool {
        switch assignment {
        case .set, .setField: true
        case .add(_, let value), .subtract(_, let value): isCommutative(value)
        // A list position depends on the list's contents, and a map cannot be distinguished from a list here.
        case .prepend, .setElement: false
        }
    }

    private static func isOrderIndependent(_ deletion: DeletionTarget) -> Bool {
        if case .element = deletion { false } else { true }
    }

    /// Whether a term can be added only to a counter, a set or a map, for which the order does not matter.
    private static func isCommutative(_ value: Term) -> Bool {
        switch value {
        case .literal(.integer), .set, .map: true
        default: false
        }
    }
}
