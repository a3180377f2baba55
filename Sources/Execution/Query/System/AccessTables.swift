internal import DataModel
internal import Primitives

/// The tables of `system_auth`, computed on read from the roles and permissions in the cluster metadata. Only role and
/// permission statements can change them.
enum AccessTables {
    static let roles: TableDefinition = make(
        "roles", "role definitions", [("role", .text)],
        regular: [
            ("can_login", .boolean), ("is_superuser", .boolean), ("member_of", .setOf(.text)), ("salted_hash", .text),
        ])
    static let members: TableDefinition = make(
        "role_members", "role memberships lookup table", [("role", .text)], clustering: [("member", .text)])
    static let permissions: TableDefinition = make(
        "role_permissions", "permissions granted to db roles", [("role", .text)], clustering: [("resource", .text)],
        regular: [("permissions", .setOf(.text))])
    /// The misspelled table name is Cassandra's.
    static let resources: TableDefinition = make(
        "resource_role_permissons_index", "index of db roles with permissions granted on a resource",
        [("resource", .text)], clustering: [("role", .text)])
    static let datacenters: TableDefinition = make(
        "network_permissions", "user network permissions", [("role", .text)], regular: [("dcs", .frozenSet(.text))])
    static let identities: TableDefinition = make(
        "identity_to_role", "mtls authorized identities lookup table", [("identity", .text)],
        regular: [("role", .text)])
    static let cidrPermissions: TableDefinition = make(
        "cidr_permissions", "user cidr permissions", [("role", .text)],
        regular: [("cidr_groups", .frozenSet(.text))])
    static let cidrGroups: TableDefinition = make(
        "cidr_groups", "cidr groups to cidrs mapping", [("cidr_group", .text)],
        regular: [("cidrs", .frozenSet(.tuple([.inet, .smallint])))])

    static let definitions: [TableDefinition] = [
        roles, members, permissions, resources, datacenters, identities, cidrPermissions, cidrGroups,
    ]

    static let all: [any ComputedTable] = [
        ComputedRows(roles) { $0.access.roles.values.map { row($0) } },
        ComputedRows(members) { context in
            context.access.roles.values.flatMap { role in
                role.memberOf.map { ["role": NativeValue.text($0), "member": NativeValue.text(role.name)] }
            }
        },
        ComputedRows(permissions) { context in
            context.access.grants.flatMap { resource, granted in
                granted.map { role, permissions in
                    [
                        "role": NativeValue.text(role),
                        "resource": NativeValue.text(resource.displayPath(in: context.schema)),
                        "permissions": NativeValue.set(permissions.permissions.map(\.rawValue)),
                    ]
                }
            }
        },
        ComputedRows(resources) { context in
            context.access.grants.flatMap { resource, granted in
                granted.keys.map {
                    [
                        "resource": NativeValue.text(resource.displayPath(in: context.schema)),
                        "role": NativeValue.text($0),
                    ]
                }
            }
        },
        ComputedRows(datacenters) { context in
            context.access.roles.values.filter { !$0.datacenters.isEmpty }.map {
                ["role": NativeValue.text("roles/\($0.name)"), "dcs": NativeValue.set($0.datacenters)]
            }
        },
        ComputedRows(identities) { context in
            context.access.identities.map {
                ["identity": NativeValue.text($0.key), "role": NativeValue.text($0.value)]
            }
        },
        ComputedRows(cidrPermissions) { context in
            context.access.roles.values.filter { !$0.networks.isEmpty }.map {
                ["role": NativeValue.text($0.name), "cidr_groups": NativeValue.set($0.networks)]
            }
        },
        ComputedRows(cidrGroups) { context in
            context.access.networks.map { name, ranges in
                [
                    "cidr_group": NativeValue.text(name),
                    "cidrs": CollectionValue.set(ranges.map(pair), of: .tuple([.inet, .smallint])),
                ]
            }
        },
    ]

    private static func row(_ role: Role) -> ComputedRows.Row {
        var row: ComputedRows.Row = [
            "role": NativeValue.text(role.name), "can_login": NativeValue.boolean(role.canLogin),
            "is_superuser": NativeValue.boolean(role.isSuperuser),
        ]
        if !role.memberOf.isEmpty { row["member_of"] = NativeValue.set(role.memberOf) }
        row["salted_hash"] = NativeValue.text(role.passwordHash)
        return row
    }

    /// Encodes an address and its prefix length as a tuple.
    private static func pair(_ range: AddressRange) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Int32(range.address.count))
        writer.write(range.address)
        writer.write(Int32(2))
        writer.write(Int16(truncatingIfNeeded: range.prefixBitCount))
        return writer.array()
    }

    private static func make(
        _ name: String, _ comment: String, _ partition: [(String, CQLType)], clustering: [(String, CQLType)] = [],
        regular: [(String, CQLType)] = []
    ) -> TableDefinition {
        var table = SystemTableDefinition(
            SystemKeyspaceNames.auth, name, comment, partition: partition, clustering: clustering, regular: regular)
        table.options.gcGraceSeconds = 90 * 86_400
        return table.build()
    }
}
