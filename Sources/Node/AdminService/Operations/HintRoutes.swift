import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives

/// Reports and controls hinted handoff.
struct HintRoutes: HandoffControl {
    private let source: ServiceSource<any HintServices>
    private let settings: SettingRoutes

    init(_ lifecycle: NodeLifecycle, settings: SettingRoutes) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.settings = settings
    }

    var routes: [AdminRoute] {
        [
            .change("/hints/pause") { (_) throws(AdminFailure) in
                await (try self.source.current()).services.delivery.pause()
            },
            .change("/hints/resume") { (_) throws(AdminFailure) in
                await (try self.source.current()).services.delivery.resume()
            },
            .get("/hints/delivery") { (_) throws(AdminFailure) in
                .record(["paused": .boolean(await (try self.source.current()).services.delivery.isDeliveryPaused())])
            },
            .change("/hints/datacenter") { (request) throws(AdminFailure) in
                let (services, metadata) = try self.source.current()
                guard let name = request.parameter("name"), let isEnabled = try request.boolean("enabled") else {
                    throw .invalid("The parameters name and enabled are required.")
                }
                guard metadata.members.contains(where: { $0.datacenter == name }) else {
                    throw .invalid("There is no datacenter \(name).")
                }
                await services.hints.setEnabled(isEnabled, datacenter: name)
            },
        ]
    }

    func handoff() async throws(AdminFailure) -> HandoffReport {
        let status = try await source.current().services.hints.handoffStatus()
        return HandoffReport(isEnabled: status.isEnabled, disabledDatacenters: status.disabledDatacenters)
    }

    func setHandoff(enabled: Bool) async throws(AdminFailure) {
        _ = try await settings.change("hinted_handoff_enabled", String(enabled))
    }

    func pendingHints() async throws(AdminFailure) -> PendingHintsReport {
        let (services, metadata) = try source.current()
        // The newest hints are in memory, and are counted only once flushed.
        await services.hints.flush()
        let backlog: [HintStore.Backlog] = await services.hints.backlog()
        return PendingHintsReport(
            targets: backlog.map { waiting in
                let member: Member? = metadata.member(waiting.target)
                return PendingHintsReport.Target(
                    id: waiting.target.description, endpoint: member.map { Endpoint($0.internode) },
                    datacenter: member?.datacenter, rack: member?.rack,
                    isUp: services.gossip.liveness.isAlive(waiting.target), fileCount: waiting.fileCount,
                    byteCount: waiting.byteCount, oldestMicroseconds: waiting.oldestMicroseconds.map { Int($0) },
                    newestMicroseconds: waiting.newestMicroseconds.map { Int($0) })
            })
    }

    func truncateHints(of node: String?) async throws(AdminFailure) {
        let (services, metadata) = try source.current()
        // The ranges of the hints are not looked up, so mark all ranges for early verification.
        if await !services.hints.backlog().isEmpty { services.repair.missed.noteUnknownLoss() }
        guard let node else { return await services.hints.truncate() }
        // A node that has left may still have hints here, and may be known only by its ID.
        let matches: [Member] = metadata.members.filter { member in
            member.id.description == node || member.internode.hostText == node || member.internode.description == node
        }
        // A replacement may have the address of a node that has left.
        let member: Member? = matches.first { $0.state != .left } ?? matches.first
        guard let target = member?.id ?? UUID(text: node).map({ NodeID($0) }) else {
            throw .invalid("There is no node \(node).")
        }
        await services.hints.truncate(target)
    }
}

/// The node services that `HintRoutes` uses.
protocol HintServices: Sendable {
    var gossip: GossipLoop { get }
    var hints: HintStore { get }
    var delivery: HintDelivery { get }
    var repair: NodeRepair { get }
}

extension Node.Services: HintServices {}
