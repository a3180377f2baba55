import AdminProtocol
import Cluster
import DataModel
import Definitions
import NodeCore

/// Manages the cluster-wide CIDR groups, which restrict the addresses from which roles may log in.
struct NetworkRoutes: Sendable {
    private let source: ServiceSource<any NetworkServices>

    init(_ lifecycle: NodeLifecycle) {
        self.source = ServiceSource(lifecycle) { $0 }
    }

    var routes: [AdminRoute] {
        [
            .get("/networks") { (request) throws(AdminFailure) in
                try self.networks(named: request.parameter("name"), with: request.parameter("address"))
            },
            .change("/networks") { (request) throws(AdminFailure) in
                let name: String = try NetworkRoutes.networkName(request)
                var ranges: [AddressRange] = []
                for text in request.parameters("range") {
                    guard let range = AddressRange(text) else {
                        throw .invalid("\(text) is not a CIDR range such as 10.1.0.0/16.")
                    }
                    ranges.append(range)
                }
                if ranges.isEmpty { throw .invalid("The parameter range is required.") }
                try await self.changeNetworks { [ranges] (rules) throws(AdminFailure) in rules.set(ranges, for: name) }
            },
            .change("/networks/drop") { (request) throws(AdminFailure) in
                let name: String = try NetworkRoutes.networkName(request)
                try await self.changeNetworks { (rules) throws(AdminFailure) in
                    guard rules.networks[name] != nil else { throw .invalid("There is no CIDR group \(name).") }
                    let users: [String] = rules.roles.values.filter { $0.networks.contains(name) }.map(\.name).sorted()
                    guard users.isEmpty else {
                        throw .invalid(
                            "The CIDR group \(name) is used by \(users.joined(separator: ", ")): change that "
                                + "first with ALTER ROLE … WITH ACCESS FROM CIDRS.")
                    }
                    rules.set(nil, for: name)
                }
            },
        ]
    }

    private static func networkName(_ request: HTTPRequest) throws(AdminFailure) -> String {
        guard let name = request.parameter("name"), (1...Role.maximumNameByteCount).contains(name.utf8.count) else {
            throw .invalid("The parameter name is required, with at most \(Role.maximumNameByteCount) bytes.")
        }
        // Such a name would be indistinguishable from the range itself.
        if AddressRange(name) != nil { throw .invalid("\(name) is a CIDR range, not a group name.") }
        return name
    }

    private func networks(named name: String?, with address: String?) throws(AdminFailure) -> JSONValue {
        var networks: [String: [AddressRange]] = try source.current().metadata.access.networks
        if let name {
            guard networks[name] != nil else { throw .invalid("There is no CIDR group \(name).") }
            networks = networks.filter { $0.key == name }
        }
        if let address {
            guard let bytes = InternetAddressText.bytes(address) else {
                throw .invalid("\(address) is not an IP address.")
            }
            networks = networks.filter { $0.value.contains { $0.contains(bytes) } }
        }
        let shown: [JSONValue] = networks.keys.sorted().map { name in
            .record(["name": .string(name), "ranges": .texts((networks[name] ?? []).map(\.description))])
        }
        return .record(["networks": .array(shown)])
    }

    private func changeNetworks(
        _ change: @escaping @Sendable (inout AccessRules) throws(AdminFailure) -> Void
    ) async throws(AdminFailure) {
        let metadata: MetadataLog = try source.current().services.metadata
        _ = try await withAdminFailure {
            try await metadata.change(timeout: .seconds(10), isRequested: true, confirmsNoChange: true) { before in
                try RoleChanges.checkFormats(of: before)
                var after: ClusterMetadata = before
                try change(&after.access)
                return after
            }
        }
    }
}

/// The node services that `NetworkRoutes` uses.
protocol NetworkServices: Sendable {
    var metadata: MetadataLog { get }
}

extension Node.Services: NetworkServices {}
