import Cluster
import DataModel
import Primitives
import Testing

/// Some of everything that rules have.
func richRules() -> AccessRules {
    var rules = AccessRules()
    var ann = Role(name: "ann", canLogin: true, passwordHash: "$2a$10$abc")
    ann.memberOf = ["staff", "\u{301}/odd"]
    ann.datacenters = ["dc1"]
    ann.networks = ["10.0.0.0/8", "office"]
    for role in [ann, Role(name: "staff"), Role(name: "\u{301}/odd", isSuperuser: true)] { rules.set(role) }
    rules.set([.select, .selectMasked], of: "ann", on: .table(keyspace: "one", name: "t"))
    rules.set(.all.subtracting([.backup, .restore]), of: "staff", on: .allKeyspaces)
    rules.set(.alter, of: "ann", on: .role("\u{301}/odd"))
    rules.set(.alter, of: "staff", on: .role("\u{301}/odd"))
    rules.bind("spiffe://x/y", to: "ann")
    rules.bind("\u{308}", to: "staff")
    rules.set([AddressRange("10.1.0.0/16"), AddressRange("::1")].compactMap { $0 }, for: "office")
    return rules
}

/// Who may do what, in the cluster's metadata.
@Suite struct AccessEntriesTests {
    private let id = UUID(high: 3, low: 4)

    private func metadata(_ rules: AccessRules) -> ClusterMetadata {
        var value: ClusterMetadata = ClusterTests.metadata(2)
        value.formats = .roles
        value.access = rules
        return value
    }

    @Test func rulesComeBackFromTheirBytes() throws {
        for rules in [AccessRules(), richRules()] {
            let value: ClusterMetadata = metadata(rules)
            #expect(try MetadataCodec.decodeMetadata(MetadataCodec.encode(value)) == value)
        }
    }

    @Test func anEditChangesRolesAndTablesAtOnce() throws {
        let before: ClusterMetadata = metadata(richRules())
        var after: ClusterMetadata = before
        var schema: Schema = before.schema
        schema.keyspaces["one"] = richKeyspace("one")
        after.set(schema)
        after.access.removeRole("staff")
        after.access.set(Role(name: "new"))
        after.access.set(nil, for: "office")
        let edit = MetadataEdit(from: before, to: after, id: id)
        #expect(
            edit.changes.map(\.key) == [
                "grant/data", "grant/roles/\u{301}/odd", "identity/\u{308}", "keyspace/one", "network/office",
                "role/ann",
                "role/new", "role/staff", "schema", "table/one/t", "type/one/a_outer", "type/one/z_inner",
            ])
        let reached = try before.applying(try MetadataCodec.decodeEdit(MetadataCodec.encode(edit)))
        after.epoch = before.epoch + 1
        #expect(reached == after)
    }

    @Test func anEditOfRolesLeavesTheTablesAlone() throws {
        let before: ClusterMetadata = metadata(AccessRules())
        var after: ClusterMetadata = before
        after.access = richRules()
        for (from, to) in [(before, after), (after, before)] {
            let edit = MetadataEdit(from: from, to: to, id: id)
            let reached = try from.applying(try MetadataCodec.decodeEdit(MetadataCodec.encode(edit)))
            #expect(reached.access == to.access && reached.schema == from.schema)
        }
    }

    /// What stands under a key, written on purpose and with a good checksum.
    private func applying(_ key: String, _ value: [UInt8]) throws -> AccessRules {
        let before: ClusterMetadata = metadata(richRules())
        let edit = MetadataEdit(epoch: before.epoch + 1, id: id, changes: [.init(key: key, value: value)])
        return try before.applying(edit).access
    }

    @Test func damageUnderEachKeyIsAnError() throws {
        /// A text of one letter, and with a right behind it.
        let name: [UInt8] = [1, 97]
        let granted: [UInt8] = name + [0, 1]
        let corrupted: [(key: String, value: [UInt8])] = [
            ("role/", [0, 0, 0, 0]), ("role/x", []), ("role/x", [8, 0, 0, 0]), ("role/x", [4, 127, 0, 0, 0]),
            ("role/x", [4] + name), ("role/x", [0, 127]), ("role/x", [0, 0, 0]), ("role/x", [0, 0, 0, 0, 0]),
            ("role/x", [UInt8](repeating: 0, count: 13)),
            ("role/x", [0, 1, 1, 0xFF, 0, 0]), ("grant/nothing", [1] + granted), ("grant/data/", [1] + granted),
            ("grant/data", []), ("grant/data", [0]), ("grant/data", [1] + name + [0, 0]),
            ("grant/data", [1] + name + [16, 0]), ("grant/data", [2] + granted),
            ("grant/data", [2] + granted + granted),
            ("grant/data", [127]), ("grant/data", [1] + granted + [0]), ("identity/x", []), ("identity/x", [0xFF]),
            ("network/x", []), ("network/x", [1] + name), ("network/x", [0, 0]), ("roles/x", [0]), ("grant", [0]),
        ]
        for (key, value) in corrupted {
            #expect(throws: DecodingError.self, "\(key) \(value)") { try applying(key, value) }
        }
        #expect(try applying("role/x", [UInt8](repeating: 0, count: 12)).roles["x"] == Role(name: "x"))
        #expect(try applying("grant/data", [1] + granted).grants[.allKeyspaces] == ["a": .create])
    }
}
