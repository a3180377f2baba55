package import CQL
package import DataModel

/// What a statement does to one column of a row.
package struct ColumnChange: Sendable {
    package enum Action: Sendable {
        /// Overwrites the entire value. Null deletes it.
        case assign(Expression)
        /// Adds elements at the end or the start of a list.
        case append(Expression)
        case prepend(Expression)
        /// Adds elements to a set, or entries to a map.
        case add(Expression)
        /// Removes elements from a set, keys from a map, or all equal values from a list.
        case remove(Expression)
        /// `l[i] = v`, `m[k] = v`; a null value removes the entry.
        case assignElement(key: Expression, value: Expression)
        /// `u.f = v`.
        case assignField(index: Int, value: Expression)
        /// `DELETE l[i]`, `DELETE m[k]`, `DELETE s[v]`.
        case deleteElement(key: Expression)
        case deleteField(index: Int)
        /// `DELETE c`.
        case delete
        /// `c = c + n` or `c = c - n` on a counter.
        case count(Expression, isNegative: Bool)
        /// The same on another type, in a conditional update: the function and operands of a `ColumnArithmetic`.
        /// It is indirect, because a larger case makes every change more expensive to copy.
        indirect case compute(ScalarFunction, [Expression])
    }

    package let column: CompiledColumn
    package let action: Action

    var isComputed: Bool { if case .compute = action { true } else { false } }

    /// Whether the change requires a read-before-write.
    package var needsRead: Bool {
        switch (action, column.type) {
        case (.assignElement, .list), (.deleteElement, .list), (.remove, .list), (.compute, _): true
        default: false
        }
    }
}

/// The IF clause of a modification.
package enum WriteCondition: Sendable {
    case none
    case notExists
    case exists
    case columns([ColumnCondition])

    /// Whether a condition names a non-static column.
    package var hasRegularColumns: Bool {
        guard case .columns(let conditions) = self else { return false }
        return conditions.contains { $0.column.kind != .static }
    }

    package var isPresent: Bool {
        if case .none = self { return false }
        return true
    }
}

/// One condition on the current row.
package struct ColumnCondition: Sendable {
    package enum Subject: Sendable {
        case whole
        case element(Expression)
        case field(Int)
    }

    package enum Check: Sendable {
        case compare(ComparisonOperator, Expression)
        case isIn(Membership)
        /// An element of the collection, or a key of the map.
        case contains(Expression, element: CQLType, inKeys: Bool)
    }

    package let column: CompiledColumn
    package let subject: Subject
    package let check: Check
    /// The type of the compared value.
    package let type: CQLType
}

/// An INSERT, UPDATE or DELETE, ready to run.
package final class ModificationPlan: Sendable {
    package enum Kind: Sendable { case insert, update, delete }

    package let kind: Kind
    package let table: CompiledTable
    package let restrictions: Restrictions
    package let staticChanges: [ColumnChange]
    package let regularChanges: [ColumnChange]
    package let timestamp: Expression?
    package let timeToLive: Expression?
    package let condition: WriteCondition
    /// Whether the statement specifies the full key of one or more rows. False if it changes only static columns, an
    /// entire partition or a range.
    package let namesRows: Bool
    private let hasVolatileKeys: Bool
    /// The MD5 of the statement if its table has a `transactional_mode`; otherwise empty.
    let digest: [UInt8]
    /// What the client is told about each execution of a counter update.
    let warning: String?
    /// If clustering keys have been evaluated, the restrictions from before that. Their partition key is stable.
    let volatileRows: Restrictions?

    package init(
        kind: Kind, table: CompiledTable, restrictions: Restrictions, changes: [ColumnChange], timestamp: Expression?,
        timeToLive: Expression?, condition: WriteCondition, namesRows: Bool, digest: [UInt8] = [],
        warning: String? = nil
    ) {
        self.warning = warning
        self.digest = digest
        self.kind = kind
        self.table = table
        self.restrictions = restrictions
        self.staticChanges = changes.filter { $0.column.kind == .static }.sorted {
            $0.column.definition.id < $1.column.definition.id
        }
        self.regularChanges = changes.filter { $0.column.kind != .static }.sorted {
            $0.column.definition.id < $1.column.definition.id
        }
        self.timestamp = timestamp
        self.timeToLive = timeToLive
        self.condition = condition
        self.namesRows = namesRows
        self.hasVolatileKeys = restrictions.hasVolatileKeys
        self.volatileRows = nil
    }

    private init(_ plan: ModificationPlan, evaluating keys: Restrictions, _ bindings: Bindings) throws {
        func stable(_ key: Expression) throws -> Expression {
            key.isVolatile ? .constant(try key.evaluate(bindings).bytes) : key
        }
        let routed: Restrictions = try keys.mappingPartitionKey(stable)
        self.digest = plan.digest
        self.warning = plan.warning
        self.kind = plan.kind
        self.table = plan.table
        self.restrictions = try routed.mappingKeys(stable)
        self.volatileRows = routed.hasVolatileKeys ? routed : nil
        self.staticChanges = plan.staticChanges
        self.regularChanges = plan.regularChanges
        self.timestamp = plan.timestamp
        self.timeToLive = plan.timeToLive
        self.condition = plan.condition
        self.namesRows = plan.namesRows
        self.hasVolatileKeys = false
    }

    /// Evaluates volatile keys such as `now()` once, so that one execution reads, checks and writes the same row.
    func withStableKeys(_ bindings: Bindings) throws -> ModificationPlan {
        hasVolatileKeys ? try ModificationPlan(self, evaluating: restrictions, bindings) : self
    }

    /// Evaluates the clustering keys of a plan with stable keys again.
    func withRenewedRows(_ bindings: Bindings) throws -> ModificationPlan {
        try volatileRows.map { try ModificationPlan(self, evaluating: $0, bindings) } ?? self
    }

    /// Whether rows must be read before they can be written.
    package var needsRead: Bool {
        condition.isPresent || staticChanges.contains(where: \.needsRead) || regularChanges.contains(where: \.needsRead)
    }

    package var isCounter: Bool { table.isCounter }
}
