import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeCore
import Primitives
import RingChanges
import Storage

/// The routes of `nodetool rebalance`.
struct RebalanceRoutes: Sendable {
    let reports: ClusterReports
    let operations: Operations
    let draining: DrainState

    var routes: [AdminRoute] {
        [
            .get("/ring/rebalance") { (_) throws(AdminFailure) in
                let metadata: ClusterMetadata = try reports.source.current().metadata
                if let change = metadata.changes.first { throw .unavailable("\(RingChangeRefused.busy(with: change))") }
                return RebalanceRoutes.json(try await plan(metadata))
            },
            .work("/ring/rebalance") { (request) throws(AdminFailure) in
                try request.refuseParameters(except: "abort")
                try draining.requireNotDraining()
                let (services, metadata) = try reports.source.current()
                let ring: RingOperations = services.ring
                guard request.parameter("abort") == "true" else {
                    return operations.begin("rebalance") { try await run($0, ring, metadata) }
                }
                return operations.begin("abort") { _ in
                    for id in try await ring.abortMoves() { _ = try await ring.end(of: id) }
                    return .null
                }
            },
        ]
    }

    /// This node's part of the report `sizes`: the bytes of each table, with its keyspace.
    func ownSizes() async throws -> JSONValue {
        let (services, metadata): (Node.Services, ClusterMetadata) = try reports.source.current()
        let tables: [TableDefinition] = metadata.schema.sortedTables
        let sizes: [TableStatistics] = try await services.engine.tableMetrics(
            of: tables.map(\.id), withPartitions: false
        ).statistics
        return .array(
            zip(tables, sizes).map {
                .record(["keyspace": .string($0.keyspace), "bytes": .integer($1.diskByteCount + $1.memtableByteCount)])
            })
    }

    private func plan(_ metadata: ClusterMetadata) async throws(AdminFailure) -> Rebalance {
        let parts: ClusterReports.Parts = try await reports.collect(.record(["name": .string("sizes")]))
        var byteCounts: [String: Int] = [:]
        // Without the sizes of all nodes, the largest keyspace may look empty.
        for table in parts.answers.flatMap(\.json.elements) where parts.missing.isEmpty {
            byteCounts[table["keyspace"].plainText, default: 0] &+= table["bytes"].integerValue
        }
        return await Rebalance(metadata, byteCounts: byteCounts)
    }

    private func run(_ operation: Job, _ ring: RingOperations, _ metadata: ClusterMetadata) async throws -> JSONValue {
        let rebalance: Rebalance = try await plan(metadata)
        let ids: [UUID] = try await ring.begin(rebalance)
        if !ids.isEmpty { operation.whenStopped { try await ring.abortMoves() } }
        if !ids.isEmpty, operation.isStopRequested { try await ring.abortMoves() }
        for id in ids {
            let outcome: RingChangeOutcome = try await ring.end(of: id) { progress in
                operation.note(done: Int(progress.share * 1_000), of: 1_000, unit: "thousandths")
                operation.note(wait: MembershipRoutes.withAddresses(progress.waitReason, metadata))
            }
            guard outcome == .done else {
                throw AdminFailure.unavailable(
                    "A move of the rebalance was aborted. See 'nodetool ringchanges' for the others.")
            }
        }
        return RebalanceRoutes.json(rebalance)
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
