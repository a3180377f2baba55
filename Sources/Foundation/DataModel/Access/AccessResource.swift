/// A resource that permissions are granted on. A permission on a resource also applies to everything below it.
///
///     data ─▶ data/KEYSPACE ─▶ data/KEYSPACE/* ─▶ data/KEYSPACE/TABLE
///     functions ─▶ functions/KEYSPACE ─▶ functions/KEYSPACE/NAME[TYPES]
///     roles ─▶ roles/ROLE                      mbean ─▶ mbean/NAME
package enum AccessResource: Hashable, Sendable {
    case allKeyspaces
    case keyspace(String)
    case allTables(keyspace: String)
    case table(keyspace: String, name: String)
    case allFunctions
    case functions(keyspace: String)
    /// Argument types are identified by their CQL names, which ALTER TYPE does not change.
    case function(keyspace: String, name: String, types: [String])
    case allRoles
    case role(String)
    /// Administrative operations on nodes. Named after JMX MBeans, which operators and their tools expect.
    case allBeans
    case bean(String)

    package var parent: AccessResource? {
        switch self {
        case .allKeyspaces, .allFunctions, .allRoles, .allBeans: nil
        case .keyspace: .allKeyspaces
        case .allTables(let keyspace): .keyspace(keyspace)
        case .table(let keyspace, _): .allTables(keyspace: keyspace)
        case .functions: .allFunctions
        case .function(let keyspace, _, _): .functions(keyspace: keyspace)
        case .role: .allRoles
        case .bean: .allBeans
        }
    }

    /// This resource and all its ancestors, innermost first.
    package var chain: [AccessResource] { Array(sequence(first: self, next: \.parent)) }

    /// The permissions that apply to this kind of resource.
    package var permissions: PermissionSet {
        switch self {
        case .allKeyspaces, .keyspace, .allTables:
            [.create, .alter, .drop, .select, .modify, .authorize, .unmask, .selectMasked]
        case .table: [.alter, .drop, .select, .modify, .authorize, .unmask, .selectMasked]
        case .allFunctions, .functions: [.create, .alter, .drop, .authorize, .execute]
        case .function: [.alter, .drop, .authorize, .execute]
        case .allRoles: [.create, .alter, .drop, .authorize, .describe]
        case .role: [.alter, .drop, .authorize, .describe]
        case .allBeans, .bean: [.select, .modify, .authorize, .describe, .execute]
        }
    }

    /// The Cassandra class name, used in error messages.
    package var className: String {
        switch self {
        case .allKeyspaces, .keyspace, .allTables, .table: "DataResource"
        case .allFunctions, .functions, .function: "FunctionResource"
        case .allRoles, .role: "RoleResource"
        case .allBeans, .bean: "JMXResource"
        }
    }

    package var keyspace: String? {
        switch self {
        case .keyspace(let name), .allTables(let name), .table(let name, _), .functions(let name),
            .function(let name, _, _):
            name
        default: nil
        }
    }
}

extension AccessResource {
    /// The name stored in `system_auth` and in the cluster metadata.
    package var path: String {
        switch self {
        case .allKeyspaces: "data"
        case .keyspace(let keyspace): "data/\(keyspace)"
        case .allTables(let keyspace): "data/\(keyspace)/*"
        case .table(let keyspace, let name): "data/\(keyspace)/\(name)"
        case .allFunctions: "functions"
        case .functions(let keyspace): "functions/\(keyspace)"
        case .function(let keyspace, let name, let types):
            "functions/\(keyspace)/\(name)[\(types.joined(separator: "^"))]"
        case .allRoles: "roles"
        case .role(let name): "roles/\(name)"
        case .allBeans: "mbean"
        case .bean(let name): "mbean/\(name)"
        }
    }

    /// Parses a `path`. Returns nil if it is malformed.
    package init?(path: Substring) {
        let (kind, rest) = path.splitAtSlash()
        if let rest, rest.isEmpty { return nil }
        switch kind {
        case "roles": self = rest.map { .role(String($0)) } ?? .allRoles
        case "mbean": self = rest.map { .bean(String($0)) } ?? .allBeans
        case "data":
            guard let rest else {
                self = .allKeyspaces
                return
            }
            let (keyspace, name) = rest.splitAtSlash()
            guard !keyspace.isEmpty, name?.isEmpty != true, name?.splitAtSlash().rest == nil else { return nil }
            switch name {
            case nil: self = .keyspace(String(keyspace))
            case "*": self = .allTables(keyspace: String(keyspace))
            case let name?: self = .table(keyspace: String(keyspace), name: String(name))
            }
        case "functions":
            guard let rest else {
                self = .allFunctions
                return
            }
            guard let function = AccessResource.function(rest) else { return nil }
            self = function
        default: return nil
        }
    }

    private static func function(_ text: Substring) -> AccessResource? {
        let (keyspace, name) = text.splitAtSlash()
        guard !keyspace.isEmpty else { return nil }
        guard let name else { return .functions(keyspace: String(keyspace)) }
        guard name.hasSuffix("]"), let bracket = name.firstIndex(of: "["), bracket > name.startIndex else { return nil }
        let types: Substring = name[name.index(after: bracket)...].dropLast()
        return .function(
            keyspace: String(keyspace), name: String(name[..<bracket]),
            types: types.split(separator: "^").map { String($0) })
    }
}

extension Substring {
    /// Splits the string at the first slash. `rest` is nil if there is no slash.
    ///
    /// Compares bytes, not characters: a name may start with a combining mark, which would merge with the slash.
    package func splitAtSlash() -> (first: Substring, rest: Substring?) {
        guard let slash = utf8.firstIndex(of: UInt8(ascii: "/")) else { return (self, nil) }
        return (self[..<slash], self[utf8.index(after: slash)...])
    }
}

extension AccessResource: CustomStringConvertible {
    /// The name shown in error messages and listings.
    package var description: String {
        switch self {
        case .allKeyspaces: "<all keyspaces>"
        case .keyspace(let keyspace): "<keyspace \(keyspace)>"
        case .allTables(let keyspace): "<all tables in \(keyspace)>"
        case .table(let keyspace, let name): "<table \(keyspace).\(name)>"
        case .allFunctions: "<all functions>"
        case .functions(let keyspace): "<all functions in \(keyspace)>"
        case .function(let keyspace, let name, let types):
            "<function \(keyspace).\(name)(\(types.map(AccessResource.typeName).joined(separator: ", ")))>"
        case .allRoles: "<all roles>"
        case .role(let name): "<role \(name)>"
        case .allBeans: "<all mbeans>"
        case .bean(let name): "<mbean \(name)>"
        }
    }

    private static func typeName(_ className: String) -> String {
        MarshalClassName.scalarClasses.first { MarshalClassName.package + $0.name == className }
            .map { $0.type.cqlName } ?? className
    }
}
