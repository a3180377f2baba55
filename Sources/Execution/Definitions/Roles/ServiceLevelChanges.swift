import CQL
import Cluster
import DataModel
import Query

extension RoleChangeApplier {
    mutating func apply(_ statement: ServiceLevelStatement) throws(CQLError) {
        guard principal.isSuperuser else { throw .unauthorized(message: "Only superusers can change service levels") }
        guard metadata.formats >= .rangeStates else {
            throw .invalid(
                message:
                    "Service levels require the cluster to be upgraded to formats \(FormatVersion.rangeStates): see nodetool upgrade"
            )
        }
        switch statement {
        case .create(let name, let ifNotExists, let options):
            guard (1...Role.maximumNameByteCount).contains(name.utf8.count) else {
                throw .invalid(message: "The name of a service level must have 1 to \(Role.maximumNameByteCount) bytes")
            }
            let level: ServiceLevel = try ServiceLevel().applying(options)
            if rules.serviceLevels[name] == nil {
                outcome.rules.serviceLevels[name] = level
            } else if !ifNotExists {
                throw .invalid(message: "Service level \(name) already exists")
            }
        case .alter(let name, let options):
            outcome.rules.serviceLevels[name] = try rules.requiredLevel(name).applying(options)
        case .drop(let name, let ifExists):
            if !ifExists { _ = try rules.requiredLevel(name) }
            outcome.rules.serviceLevels[name] = nil
            for role in rules.roles.values where role.serviceLevel == name { try attach(nil, to: role.name) }
        case .attach(let name, let role):
            _ = try rules.requiredLevel(name)
            try attach(name, to: role)
        case .detach(let role): try attach(nil, to: role)
        case .list, .listAttached, .listEffective: break
        }
    }

    private mutating func attach(_ level: String?, to name: String) throws(CQLError) {
        try checkExist([name])
        guard var role = rules.roles[name] else { return }
        role.serviceLevel = level
        outcome.rules.set(role)
    }
}

extension AccessRules {
    func requiredLevel(_ name: String) throws(CQLError) -> ServiceLevel {
        guard let level = serviceLevels[name] else { throw .invalid(message: "Service level \(name) doesn't exist") }
        return level
    }
}

extension ServiceLevel {
    fileprivate func applying(_ options: [ServiceLevelStatement.Option]) throws(CQLError) -> ServiceLevel {
        var (level, seen): (ServiceLevel, Set<String>) = (self, [])
        for option in options {
            func parsed<Value>(expecting expected: String, _ parse: (String) -> Value?) throws(CQLError) -> Value? {
                guard let text = option.value else { return nil }
                guard let value = parse(text) else {
                    throw .invalid(message: "Invalid value \(text) for \(option.name): expected \(expected)")
                }
                return value
            }
            guard seen.insert(option.name).inserted else {
                throw .syntaxError(message: "Multiple definitions for property '\(option.name)'")
            }
            switch option.name {
            case "shares":
                level.shares = try parsed(expecting: "a number from 1 to \(ServiceLevel.fullShares)") {
                    Int($0).flatMap { (1...ServiceLevel.fullShares).contains($0) ? $0 : nil }
                }
            case "workload_type":
                level.workload =
                    try parsed(expecting: "interactive, batch or unspecified") { Workload(rawValue: $0.lowercased()) }
                    ?? .unspecified
            case "timeout":
                level.timeoutMilliseconds = try parsed(
                    expecting: "whole milliseconds from 1ms to 24h", ServiceLevel.milliseconds)
            default:
                throw .syntaxError(
                    message: "Unknown property '\(option.name)': expected shares, timeout or workload_type")
            }
        }
        return level
    }

    private static func milliseconds(_ text: String) -> Int? {
        guard let duration = try? CQLDuration(text: text), duration.months == 0, duration.days == 0,
            duration.nanoseconds % 1_000_000 == 0,
            (1...86_400_000).contains(duration.nanoseconds / 1_000_000)
        else { return nil }
        return Int(duration.nanoseconds / 1_000_000)
    }
}
