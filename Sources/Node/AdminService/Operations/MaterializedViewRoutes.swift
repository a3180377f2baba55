import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Views

/// Shows the state of materialized views, and checks them on request.
struct MaterializedViewRoutes: Sendable {
    private let source: ServiceSource<NodeViews>
    private let operations: Operations

    init(_ lifecycle: NodeLifecycle, operations: Operations) {
        self.source = ServiceSource(lifecycle) { $0.views }
        self.operations = operations
    }

    var routes: [AdminRoute] {
        [
            .get("/views") { (_) throws(AdminFailure) in
                .record(["views": .array(try await self.source.current().services.statuses().map(\.json))])
            },
            .get("/views/build") { (request) throws(AdminFailure) in try await self.builds(request) },
            .work("/views/check") { (request) throws(AdminFailure) in try self.check(request) },
        ]
    }

    private func builds(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let (views, metadata): (NodeViews, ClusterMetadata) = try source.current()
        let view: TableDefinition = try source.chosenTable(request)
        guard view.isView else { throw .invalid("\(view.keyspace).\(view.name) is not a materialized view.") }
        var (nodes, isBuilt): ([JSONValue], Bool) = ([], true)
        for (node, result) in try await withAdminFailure({ try await views.builds(of: view.id) }) {
            var (build, failure): (BuildProgress?, String?) = (nil, nil)
            do { build = try result.get() } catch { failure = "\(error)" }
            if build?.isBuilt != true { isBuilt = false }
            nodes.append(
                .record([
                    "host_id": .string("\(node)"), "address": .string(NodeRepair.name(of: node, in: metadata)),
                    "status": .string(build?.status ?? "UNKNOWN"), "rows": .optional(build?.rowCount),
                    "progress": build.map { JSONValue.decimal($0.share) } ?? .null, "failure": .optional(failure),
                ]))
        }
        return .record(["built": .boolean(isBuilt), "nodes": .array(nodes)])
    }

    private func check(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        try request.refuseParameters(except: "keyspace", "table")
        let (views, metadata): (NodeViews, ClusterMetadata) = try source.current()
        var chosen: [TableDefinition] = []
        for table in try source.chosenTables(request) {
            let found: [TableDefinition] =
                table.isView ? [table] : metadata.schema.keyspace(table.keyspace)?.views(of: table) ?? []
            if found.isEmpty, request.parameter("table") != nil {
                throw .invalid("\(table.keyspace).\(table.name) is not a materialized view and has none.")
            }
            for view in found where !chosen.contains(where: { $0.id == view.id }) { chosen.append(view) }
        }
        return operations.begin("checkviews") { [chosen] operation in
            var (results, failures): ([JSONValue], [String]) = ([], [])
            for (index, view) in chosen.enumerated() {
                let name: String = "\(view.keyspace).\(view.name)"
                operation.note(name)
                do {
                    let count: Int = try await views.check(view.id) { share in
                        operation.note(done: (index * 100 + Int(share * 100)) / chosen.count, of: 100, unit: "%")
                        return !operation.isStopRequested
                    }
                    results.append(.record(["view": .string(name), "fixed_rows": .integer(count)]))
                } catch {
                    try operation.checkCancellation()
                    failures.append("The check of \(name) is incomplete: \(error).")
                }
            }
            guard failures.isEmpty else { throw AdminFailure.unavailable(failures.joined(separator: " ")) }
            return .record(["views": .array(results)])
        }
    }
}
