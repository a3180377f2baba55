import DataModel
import Primitives

/// The cluster metadata entries for roles and permissions.
///
///     role/NAME       bits 1: superuser, may log in, has a password │ the password hash, if any │ roles that it is
///                     a member of │ datacenters │ networks: each a count and texts │ the epoch of its creation 8
///     grant/RESOURCE  count, then each role: name │ its permissions 2 (PermissionSet)
///     identity/NAME   the role's name, UTF-8
///     network/NAME    count, then each address range as text
enum AccessEntries {
    typealias Entry = (key: String, value: [UInt8])

    private static let kinds: [Substring] = ["role", "grant", "identity", "network", "level"]
    /// A larger count in an entry means corruption.
    private static let maximumCount = 1_000_000

    static func all(of rules: AccessRules) -> [Entry] {
        changes(from: AccessRules(), to: rules).new
    }

    /// Returns the entries that differ between two values, in their old and their new form.
    static func changes(from before: AccessRules, to after: AccessRules) -> (old: [Entry], new: [Entry]) {
        if before == after { return ([], []) }
        return (differing(before, from: after), differing(after, from: before))
    }

    private static func differing(_ rules: AccessRules, from other: AccessRules) -> [Entry] {
        var entries: [Entry] = []
        for (name, role) in rules.roles where other.roles[name] != role {
            entries.append(("role/\(name)", encode(role)))
        }
        for (resource, granted) in rules.grants where other.grants[resource] != granted {
            entries.append(("grant/\(resource.path)", encode(granted)))
        }
        for (identity, role) in rules.identities where other.identities[identity] != role {
            entries.append(("identity/\(identity)", Array(role.utf8)))
        }
        for (name, ranges) in rules.networks where other.networks[name] != ranges {
            var writer = ByteWriter()
            writer.writeTexts(ranges.map(\.description))
            entries.append(("network/\(name)", writer.array()))
        }
        for (name, level) in rules.serviceLevels where other.serviceLevels[name] != level {
            var writer: ByteWriter = ByteWriter()
            writer.write(UInt16(clamping: level.shares ?? 0))
            writer.write(UInt32(clamping: level.timeoutMilliseconds ?? 0))
            writer.writeText(level.workload.rawValue)
            entries.append(("level/\(name)", writer.array()))
        }
        return entries
    }

    private static func encode(_ role: Role) -> [UInt8] {
        var writer = ByteWriter()
        let bits: UInt8 = (role.isSuperuser ? 1 : 0) | (role.canLogin ? 2 : 0) | (role.passwordHash == nil ? 0 : 4)
        writer.write(bits | (role.serviceLevel == nil ? 0 : 8))
        if let hash = role.passwordHash { writer.writeText(hash) }
        writer.writeTexts(role.memberOf)
        writer.writeTexts(role.datacenters)
        writer.writeTexts(role.networks)
        writer.write(role.creationEpoch)
        if let level = role.serviceLevel { writer.writeText(level) }
        return writer.array()
    }

    private static func encode(_ granted: [String: PermissionSet]) -> [UInt8] {
        var writer = ByteWriter()
        writer.writeLength(granted.count)
        for name in granted.keys.sorted(by: MetadataEntries.precedes) {
            writer.writeText(name)
            writer.write(granted[name]?.rawValue ?? 0)
        }
        return writer.array()
    }

    /// Applies an entry to the rules, or removes it if `value` is nil. Returns false if the key is not an access entry.
    static func applyEntry(
        _ key: String, _ value: [UInt8]?, into rules: inout AccessRules
    ) throws(DecodingError) -> Bool {
        let (kind, name) = key[...].splitAtSlash()
        guard let name, kinds.contains(kind) else { return false }
        guard !name.isEmpty else { throw MetadataEntries.mismatch }
        try apply(kind, String(name), value, to: &rules)
        return true
    }

    /// - Parameter name: arbitrary text.
    private static func apply(
        _ kind: Substring, _ name: String, _ value: [UInt8]?, to rules: inout AccessRules
    ) throws(DecodingError) {
        switch kind {
        case "role":
            if let value { rules.set(try role(name, value)) } else { rules.drop(role: name) }
        case "grant":
            guard let resource = AccessResource(path: name[...]) else { throw MetadataEntries.mismatch }
            rules.set(try value.map { (bytes) throws(DecodingError) in try granted(bytes) }, on: resource)
        case "level":
            rules.serviceLevels[name] = try value.map { (bytes) throws(DecodingError) in try serviceLevel(bytes) }
        case "identity":
            rules.bind(name, to: try value.map { (bytes) throws(DecodingError) in try text(bytes) })
        default:
            rules.set(try value.map { (bytes) throws(DecodingError) in try ranges(bytes) }, for: name)
        }
    }

    private static func role(_ name: String, _ bytes: [UInt8]) throws(DecodingError) -> Role {
        var reader = ByteReader(bytes.span.bytes)
        let bits: UInt8 = try reader.readUInt8()
        guard bits < 16 else { throw .invalid(offset: 0, what: "an unknown property of a role") }
        var role = Role(name: name, isSuperuser: bits & 1 != 0, canLogin: bits & 2 != 0)
        if bits & 4 != 0 { role.passwordHash = try reader.readText(limit: MetadataEntries.maximumKeyByteCount) }
        role.memberOf = try reader.readTexts(limit: maximumCount)
        role.datacenters = try reader.readTexts(limit: maximumCount)
        role.networks = try reader.readTexts(limit: maximumCount)
        role.creationEpoch = try reader.readUInt64()
        if bits & 8 != 0 { role.serviceLevel = try reader.readText(limit: MetadataEntries.maximumKeyByteCount) }
        try reader.end()
        return role
    }

    private static func granted(_ bytes: [UInt8]) throws(DecodingError) -> [String: PermissionSet] {
        var reader = ByteReader(bytes.span.bytes)
        let count: Int = try reader.readCount(ofAtLeast: 3, limit: maximumCount)
        var granted: [String: PermissionSet] = [:]
        for _ in 0..<count {
            let name: String = try reader.readText(limit: MetadataEntries.maximumKeyByteCount)
            let permissions = PermissionSet(rawValue: try reader.readUInt16())
            guard !permissions.isEmpty, PermissionSet.all.isSuperset(of: permissions) else {
                throw .invalid(offset: reader.offset, what: "an unknown permission")
            }
            granted[name] = permissions
        }
        try reader.end()
        guard count > 0, granted.count == count else {
            throw .invalid(offset: 0, what: "grants with no role or a duplicate role")
        }
        return granted
    }

    private static func serviceLevel(_ bytes: [UInt8]) throws(DecodingError) -> ServiceLevel {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        let (shares, timeout): (Int, Int) = (Int(try reader.readUInt16()), Int(try reader.readUInt32()))
        guard let workload = ServiceLevel.Workload(rawValue: try reader.readText(limit: 64)) else {
            throw .invalid(offset: reader.offset, what: "an unknown workload type")
        }
        try reader.end()
        var level: ServiceLevel = ServiceLevel()
        (level.shares, level.timeoutMilliseconds, level.workload) = (
            shares == 0 ? nil : shares, timeout == 0 ? nil : timeout, workload
        )
        return level
    }

    private static func ranges(_ bytes: [UInt8]) throws(DecodingError) -> [AddressRange] {
        var reader = ByteReader(bytes.span.bytes)
        var ranges: [AddressRange] = []
        for text in try reader.readTexts(limit: maximumCount) {
            guard let range = AddressRange(text) else {
                throw .invalid(offset: reader.offset, what: "an invalid address range")
            }
            ranges.append(range)
        }
        try reader.end()
        return ranges
    }

    private static func text(_ bytes: [UInt8]) throws(DecodingError) -> String {
        guard let text = String(validating: bytes, as: UTF8.self), !text.isEmpty else {
            throw .invalid(offset: 0, what: "an invalid role name")
        }
        return text
    }
}

extension ByteWriter {
    fileprivate mutating func writeTexts(_ texts: [String]) {
        writeLength(texts.count)
        for text in texts { writeText(text) }
    }
}

extension ByteReader {
    fileprivate mutating func readTexts(limit: Int) throws(DecodingError) -> [String] {
        let count: Int = try readCount(ofAtLeast: 1, limit: limit)
        var texts: [String] = []
        for _ in 0..<count { texts.append(try readText(limit: MetadataEntries.maximumKeyByteCount)) }
        return texts
    }
}
