/// User-defined types are embedded by value, so a change to one must be propagated to all types that refer to it.
extension CQLType {
    /// Whether this type is or contains the named user-defined type.
    package func refersToUserType(_ name: String) -> Bool {
        if case .userDefined(let type, _) = self, type.name == name { return true }
        return parts.contains { $0.refersToUserType(name) }
    }

    /// Returns this type with `changed` substituted for every user-defined type of the same name.
    package func replacingUserType(_ changed: UserDefinedType) -> CQLType {
        switch self {
        case .list(let element, let isMultiCell):
            return .list(element.replacingUserType(changed), isMultiCell: isMultiCell)
        case .set(let element, let isMultiCell):
            return .set(element.replacingUserType(changed), isMultiCell: isMultiCell)
        case .map(let key, let value, let isMultiCell):
            return .map(
                key.replacingUserType(changed), value.replacingUserType(changed), isMultiCell: isMultiCell)
        case .tuple(let fields): return .tuple(fields.map { $0.replacingUserType(changed) })
        case .vector(let element, let dimension):
            return .vector(element.replacingUserType(changed), dimension: dimension)
        case .userDefined(let type, let isMultiCell):
            if type.name == changed.name { return .userDefined(changed, isMultiCell: isMultiCell) }
            return .userDefined(type.replacingUserType(changed), isMultiCell: isMultiCell)
        default: return self
        }
    }

    /// This type with user-defined types replaced by tuples, because a dropped column may outlive them.
    package var withoutUserTypes: CQLType {
        switch self {
        case .list(let element, let isMultiCell): .list(element.withoutUserTypes, isMultiCell: isMultiCell)
        case .set(let element, let isMultiCell): .set(element.withoutUserTypes, isMultiCell: isMultiCell)
        case .map(let key, let value, let isMultiCell):
            .map(key.withoutUserTypes, value.withoutUserTypes, isMultiCell: isMultiCell)
        case .tuple(let fields): .tuple(fields.map(\.withoutUserTypes))
        case .vector(let element, let dimension): .vector(element.withoutUserTypes, dimension: dimension)
        case .userDefined(let type, _): .tuple(type.fieldTypes.map(\.withoutUserTypes))
        default: self
        }
    }

    /// Appends the user-defined types in this type to `known`, each once and after its dependencies.
    package func addUserTypes(to known: inout [UserDefinedType]) {
        if case .userDefined(let type, _) = self {
            guard !known.contains(where: { $0.name == type.name }) else { return }
            for field in type.fieldTypes { field.addUserTypes(to: &known) }
            known.append(type)
        } else {
            for part in parts { part.addUserTypes(to: &known) }
        }
    }

    /// Returns the number of types in the expanded type tree, at most `limit`.
    ///
    /// Nested user-defined types can double the count at every level, so an unbounded count could take forever.
    package func partCount(upTo limit: Int) -> Int {
        var count = 1
        for part in parts {
            if count >= limit { return limit }
            count += part.partCount(upTo: limit - count)
        }
        return min(count, limit)
    }
}

extension UserDefinedType {
    package func replacingUserType(_ changed: UserDefinedType) -> UserDefinedType {
        var copy = self
        copy.fieldTypes = fieldTypes.map { $0.replacingUserType(changed) }
        return copy
    }
}

extension KeyspaceDefinition {
    /// The types, each after its dependencies and otherwise sorted by name.
    package var typesInDependencyOrder: [UserDefinedType] {
        if types.isEmpty { return [] }
        var ordered: [UserDefinedType] = []
        var visited: Set<String> = []
        func visit(_ type: UserDefinedType) {
            guard visited.insert(type.name).inserted else { return }
            for other in sortedTypes where other.name != type.name {
                if type.fieldTypes.contains(where: { $0.refersToUserType(other.name) }) { visit(other) }
            }
            ordered.append(type)
        }
        for type in sortedTypes { visit(type) }
        return ordered
    }

    /// Returns the keyspace with `changed` substituted for the type of the same name in all types, functions and
    /// tables.
    package func replacingUserType(_ changed: UserDefinedType) -> KeyspaceDefinition {
        var copy = self
        copy.types[changed.name] = changed
        for type in types.values where type.name != changed.name {
            copy.types[type.name] = type.replacingUserType(changed)
        }
        copy.functions = functions.mapValues { $0.replacingUserType(changed) }
        func isAffected(_ column: ColumnDefinition) -> Bool {
            column.type.refersToUserType(changed.name) || column.mask?.userFunction != nil
        }
        for table in tables.values where table.columns.contains(where: isAffected) {
            let columns: [ColumnDefinition] = table.columns.map { column in
                var replaced = column
                replaced.type = column.type.replacingUserType(changed)
                replaced.mask?.userFunction = column.mask?.userFunction?.replacingUserType(changed)
                return replaced
            }
            copy.tables[table.name] = table.replacingColumns(columns)
        }
        return copy
    }
}
