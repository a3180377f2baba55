/// A permission. The raw value is its CQL keyword.
package enum Permission: String, Hashable, Sendable, CaseIterable {
    case create = "CREATE"
    case alter = "ALTER"
    case drop = "DROP"
    case select = "SELECT"
    case modify = "MODIFY"
    case authorize = "AUTHORIZE"
    case describe = "DESCRIBE"
    case execute = "EXECUTE"
    case unmask = "UNMASK"
    case selectMasked = "SELECT_MASKED"
    case backup = "BACKUP"
    case restore = "RESTORE"

    package var set: PermissionSet {
        switch self {
        case .create: .create
        case .alter: .alter
        case .drop: .drop
        case .select: .select
        case .modify: .modify
        case .authorize: .authorize
        case .describe: .describe
        case .execute: .execute
        case .unmask: .unmask
        case .selectMasked: .selectMasked
        case .backup: .backup
        case .restore: .restore
        }
    }
}

/// A set of permissions. The bit values are persisted (docs/formats/metadata.md).
package struct PermissionSet: OptionSet, Hashable, Sendable {
    package let rawValue: UInt16

    package init(rawValue: UInt16) {
        self.rawValue = rawValue
    }

    package static let create = PermissionSet(rawValue: 1 << 0)
    package static let alter = PermissionSet(rawValue: 1 << 1)
    package static let drop = PermissionSet(rawValue: 1 << 2)
    package static let select = PermissionSet(rawValue: 1 << 3)
    package static let modify = PermissionSet(rawValue: 1 << 4)
    package static let authorize = PermissionSet(rawValue: 1 << 5)
    package static let describe = PermissionSet(rawValue: 1 << 6)
    package static let execute = PermissionSet(rawValue: 1 << 7)
    package static let unmask = PermissionSet(rawValue: 1 << 8)
    package static let selectMasked = PermissionSet(rawValue: 1 << 9)
    package static let backup: PermissionSet = PermissionSet(rawValue: 1 << 10)
    package static let restore: PermissionSet = PermissionSet(rawValue: 1 << 11)

    package static let all = PermissionSet(rawValue: (1 << 12) - 1)

    /// The members, in the order of `Permission.allCases`.
    package var permissions: [Permission] { Permission.allCases.filter { contains($0.set) } }
}
