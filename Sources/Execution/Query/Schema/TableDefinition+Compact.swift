package import DataModel

extension TableDefinition {
    package func hidesColumn(_ name: String) -> Bool { hiddenColumns.contains { $0.name == name } }

    /// A column's type as `DESCRIBE` and `system_schema` show it.
    package func displayName(of type: CQLType) -> String {
        type == .emptyType && options.compactStorage != nil ? "empty" : type.cqlName
    }
}
