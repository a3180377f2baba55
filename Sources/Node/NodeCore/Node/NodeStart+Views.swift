import Cluster
import DataModel
import NodeRuntime
import Primitives
import Query
package import Views

extension NodeStart {
    func startViews(_ data: DataServices, _ schema: Schema) async throws -> NodeViews {
        let views: NodeViews = NodeViews(
            data.coordination, outbox: SystemTables.viewUpdates, suspects: SystemTables.viewSuspects,
            directory: configuration.dataDirectory + "/metadata",
            log: logs.logger("views"))
        shutdownSequence.add(.views) { await views.stop() }
        await views.configure(configuration.views)
        try await views.start(schema)
        return views
    }

    func beginViews(_ services: Node.Services) async throws {
        try await services.views.begin {
            [group = services.group, hostID = services.local.hostID] keyspace, view, status in
            let table: String = "system_distributed.view_build_status"
            let text: String =
                status == nil
                ? "DELETE FROM \(table) WHERE host_id = ? AND keyspace_name = ? AND view_name = ?"
                : "INSERT INTO \(table) (host_id, keyspace_name, view_name, status) VALUES (?, ?, ?, ?)"
            let texts: [String] = [keyspace, view, status].compactMap(\.self)
            let values: [TermValue] = [TermValue.bytes(hostID.bytes)] + texts.map { TermValue.bytes(Array($0.utf8)) }
            try await group.run(on: 0) { executor in
                _ = try await executor.execute(
                    executor.parse(text, keyspace: nil), values, RequestContext(consistency: .one))
            }
        }
    }
}

extension NodeConfiguration {
    package var views: ViewOptions {
        var options: ViewOptions = ViewOptions()
        options.buildBytesPerSecond = self[.viewBuildThroughput]
        options.checkBytesPerSecond = self[.viewCheckThroughput]
        options.checkPeriod = self[.continuousRepair] ? self[.continuousRepairWindow] : nil
        options.syncsEveryWrite = self[.commitlogSync] != "periodic"
        return options
    }
}
