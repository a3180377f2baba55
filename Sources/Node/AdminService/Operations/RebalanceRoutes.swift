import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeCore
import Primitives
import RingChanges

/// The routes of `nodetool rebalance`.
struct RebalanceRoutes: Sendable {
    let source: ServiceSource<any MembershipServices>
    let operations: Operations
    let draining: DrainState

    var routes: [AdminRoute] {
        [
            .get("/ring/rebalance") { (_) throws(AdminFailure) in
                let metadata: ClusterMetadata = try source.current().metadata
                if let change = metadata.changes.first { throw .unavailable("\(RingChangeRefused.busy(with: change))") }
                return RebalanceRoutes.json(await Rebalance(metadata))
            },
            .work("/ring/rebalance") { (request) throws(AdminFailure) in
                try request.refuseParameters(except: "abort")
                try draining.requireNotDraining()
                let (services, metadata) = try source.current()
                let ring: RingOperations = services.ring
                guard request.parameter("abort") == "true" else {
                    return operations.begin("rebalance") { try await RebalanceRoutes.run($0, ring, metadata) }
                }
                return operations.begin("abort") { _ in
                    for id in try await ring.abortMoves() { _ = try await ring.end(of: id) }
                    return .null
                }
            },
        ]
    }

    private static func run(_ operation: Operation, _ ring: RingOperations, _ metadata: ClusterMetadata) async throws
        -> JSONValue
    {
        let rebalance: Rebalance = await Rebalance(metadata)
        let ids: [UUID] = try await ring.begin(rebalance)
        if !ids.isEmpty { operation.whenStopped { try await ring.abortMoves() } }
        if !ids.isEmpty, operation.isStopRequested { try await ring.abortMoves() }
        for id in ids {
            let outcome: RingChangeOutcome = try await ring.end(of: id) { progress in
                operation.note(done: Int(progress.share * 1_000), of: 1_000, unit: "thousandths")
                if !progress.waitReason.isEmpty {
                    operation.note(MembershipRoutes.withAddresses(progress.waitReason, metadata))
                }
            }
            guard outcome == .done else {
                throw AdminFailure.unavailable(
                    "A move of the rebalance was aborted. See 'nodetool ringchanges' for the others.")
            }
        }
        return json(rebalance)
    }

    private static func json(_ rebalance: Rebalance) -> JSONValue {
        let nodes: [JSONValue] = rebalance.nodes.map { (node: Rebalance.Node) -> JSONValue in
            .record([
                "node": .string(node.member.id.description), "address": .string(node.member.internode.hostText),
                "datacenter": .string(node.member.datacenter), "rack": .string(node.member.rack),
                "share_before": .decimal(node.shareBefore), "share_after": .decimal(node.shareAfter),
                "moved_tokens": .integer(node.movedTokenCount), "tokens": .array(node.tokens.map { .big($0.value) }),
            ])
        }
        return .record(["nodes": .array(nodes)])
    }
}
