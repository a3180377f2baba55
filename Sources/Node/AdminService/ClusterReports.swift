import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime

/// Collects the parts of a report from all nodes, through internode messages.
///
///     request := the JSON object {"name": …, …}        response := JSON
struct ClusterReports: Sendable {
    struct Parts {
        var answers: [(address: String, json: JSONValue)] = []
        /// The nodes that have not answered, each with `node` and `reason`.
        var missing: [JSONValue] = []
    }

    private static let timeout: Duration = .seconds(5)

    let source: ServiceSource<Node.Services>

    /// Starts answering for this node.
    static func serve(_ messenger: any Messenger, _ parts: [String: @Sendable (JSONValue) async throws -> JSONValue]) {
        messenger.handle(.report) { message in
            let request = try JSONValue(parsing: String(decoding: message.body, as: UTF8.self))
            guard let part = parts[request["name"].plainText] else { throw Refusal(code: 1, reason: "No such report") }
            do { return Array(try await part(request).compactText.utf8) } catch let failure as AdminFailure {
                throw Refusal(code: 2, reason: failure.reason)
            }
        }
    }

    func collect(_ request: JSONValue) async throws(AdminFailure) -> Parts {
        let (services, metadata): (Node.Services, ClusterMetadata) = try source.current()
        let members: [Member] = metadata.members.filter { $0.state != .left }.sorted {
            $0.internode.host.lexicographicallyPrecedes($1.internode.host)
        }
        let requests = RequestFanOut<Member, JSONValue>("collect a report", to: members, of: services.host) { member in
            guard services.gossip.liveness.isAlive(member.id) else { throw MessageFailure.unreachable(member.id) }
            let bytes: [UInt8] = try await services.messages.service.request(
                .report, Array(request.compactText.utf8), to: member.id, timeout: ClusterReports.timeout)
            return try JSONValue(parsing: String(decoding: bytes, as: UTF8.self))
        }
        var parts = Parts()
        for (member, result) in zip(members, await requests.results()) {
            let address: String = metadata.address(of: member)
            do { parts.answers.append((address, try result.get())) } catch {
                parts.missing.append(
                    .record(["node": .string(address), "reason": .string(ClusterReports.reason(error))]))
            }
        }
        return parts
    }

    private static func reason(_ error: any Error) -> String {
        switch error {
        case MessageFailure.unreachable: "it is down"
        case MessageFailure.timedOut: "it does not respond"
        case MessageFailure.refused(_, TransportFailure.noHandler, _): "it is starting, or runs an earlier release"
        case MessageFailure.refused(_, _, let reason): reason
        default: "\(error)"
        }
    }
}
