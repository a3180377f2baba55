/// A statement that changes or lists service levels, in ScyllaDB's syntax.
package enum ServiceLevelStatement: Hashable, Sendable {
    /// An option and its value as text. The value is nil for null.
    package struct Option: Hashable, Sendable {
        package let name: String
        package let value: String?
    }

    case create(String, ifNotExists: Bool, [Option])
    case alter(String, [Option])
    case drop(String, ifExists: Bool)
    case attach(String, role: String)
    case detach(role: String)
    /// Nil lists all.
    case list(String?)
    case listAttached(role: String?)
    case listEffective(role: String)

    package var isList: Bool {
        switch self {
        case .list, .listAttached, .listEffective: true
        case .create, .alter, .drop, .attach, .detach: false
        }
    }
}
