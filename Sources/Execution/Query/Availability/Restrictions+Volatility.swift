import DataModel

extension Restrictions {
    /// Whether executions may select different partitions, as with `uuid()` or `now()` in the partition key.
    var hasVolatilePartitions: Bool {
        var expressions: [Expression] = (tokenLower?.values ?? []) + (tokenUpper?.values ?? [])
        for restriction in partitionKey {
            switch restriction {
            case .equal(let value), .isIn(.list(let value, _)): expressions.append(value)
            case .isIn(.expressions(let values)): expressions += values
            }
        }
        return expressions.contains(where: \.isVolatile)
    }

    /// Whether two evaluations may select different partitions or rows.
    var hasVolatileKeys: Bool { keyExpressions.contains(where: \.isVolatile) }

    /// Whether a clustering column equals `now()`, so that the row cannot exist yet.
    var namesNewRow: Bool {
        clustering.contains { (restriction: KeyRestriction) in
            guard case .equal(.call(let function, let arguments)) = restriction else { return false }
            return function.user == nil && arguments.isEmpty && function.returnType == .timeuuid
        }
    }

    var clusteringExpressions: [Expression] {
        var rows: Restrictions = self
        rows.partitionKey = []
        return rows.keyExpressions
    }

    func mappingPartitionKey(_ transform: (Expression) throws -> Expression) rethrows -> Restrictions {
        var copy: Restrictions = self
        copy.partitionKey = try partitionKey.map { try $0.mapping(transform) }
        return copy
    }

    /// Replaces each expression that restricts a column of the primary key.
    func mappingKeys(_ transform: (Expression) throws -> Expression) rethrows -> Restrictions {
        var copy: Restrictions = try mappingPartitionKey(transform)
        copy.clustering = try clustering.map { try $0.mapping(transform) }
        if let tail = clusteringTuples {
            copy.clusteringTuples?.parts = try tail.parts.map { try $0.mapping(transform) }
        }
        if let lower = clusteringRange?.lower { copy.clusteringRange?.lower?.values = try lower.values.map(transform) }
        if let upper = clusteringRange?.upper { copy.clusteringRange?.upper?.values = try upper.values.map(transform) }
        return copy
    }
}

extension KeyRestriction {
    fileprivate func mapping(_ transform: (Expression) throws -> Expression) rethrows -> KeyRestriction {
        switch self {
        case .equal(let value): .equal(try transform(value))
        case .isIn(.expressions(let values)): .isIn(.expressions(try values.map(transform)))
        case .isIn(.list(let value, let element)): .isIn(.list(try transform(value), element: element))
        }
    }
}

extension ClusteringPart {
    fileprivate func mapping(_ transform: (Expression) throws -> Expression) rethrows -> ClusteringPart {
        switch self {
        case .column(let restriction): return .column(try restriction.mapping(transform))
        case .tuples(var tuples):
            tuples.choices = try tuples.choices.map { try $0.map(transform) }
            tuples.list = try tuples.list.map(transform)
            return .tuples(tuples)
        }
    }
}

extension Expression {
    /// Whether the expression may read the clock or draw random numbers. The native functions that do so are those
    /// without arguments.
    var isVolatile: Bool {
        switch self {
        case .constant, .marker: false
        case .list(let parts, _), .set(let parts, _, _), .tuple(let parts), .vector(let parts, _):
            parts.contains(where: \.isVolatile)
        case .map(let entries, _, _): entries.contains { $0.key.isVolatile || $0.value.isVolatile }
        case .call(let function, let arguments):
            (function.user?.isVolatile ?? arguments.isEmpty) || arguments.contains(where: \.isVolatile)
        case .documentField(let document, _): document.isVolatile
        }
    }
}

extension WriteCondition {
    var isVolatile: Bool {
        guard case .columns(let conditions) = self else { return false }
        return conditions.contains { (condition: ColumnCondition) in
            if case .element(let key) = condition.subject, key.isVolatile { return true }
            return switch condition.check {
            case .compare(_, let value), .contains(let value, _, _), .isIn(.list(let value, _)): value.isVolatile
            case .isIn(.expressions(let values)): values.contains(where: \.isVolatile)
            }
        }
    }
}
