package import Cluster
import DataModel
import Environment
import Logging

/// Upgrades the cluster's format version once all nodes support it, and announces this irreversible step in advance.
struct UpgradeWatch {
    private let services: Node.Services
    private let log: Logger

    private static let period: Duration = .seconds(5)
    private static let changeTimeout: Duration = .seconds(5)

    init(_ services: Node.Services, _ log: Logger) {
        self.services = services
        self.log = log
    }

    /// `upgrade_delay` runs on this node's monotonic clock, from when it saw the last node start. A wall clock that
    /// jumps ahead must not cut the rollback window short.
    func run() async {
        var seen: (due: Int64, at: UInt64)?
        while await services.host.time.tick(UpgradeWatch.period) {
            guard let current = services.metadata.current, current.formats < services.configuration.formats else {
                continue
            }
            let status: UpgradeStatus = await services.upgradeStatus(current)
            guard let next = status.next, let due = status.dueSeconds(after: services.upgradeDelay) else {
                seen = nil
                continue
            }
            let now: UInt64 = services.host.time.monotonicNanoseconds
            if seen?.due != due {
                seen = (due, now)
                announce(next, due)
            }
            let waited: Duration = .nanoseconds(Int64(clamping: now &- (seen?.at ?? now)))
            if waited >= services.upgradeDelay, status.proposer == NodeID(services.local.hostID) {
                await upgradeFormats(status)
            }
        }
    }

    private func announce(_ next: FormatVersion, _ due: Int64) {
        log.notice(
            "All nodes support newer formats. After the cluster upgrades to them, nodes cannot be downgraded to the previous release",
            metadata: ["formats": "\(next)", "at": "\(TimestampText.text(due * 1_000))"])
    }

    private func upgradeFormats(_ status: UpgradeStatus) async {
        do {
            _ = try await services.metadata.change(timeout: UpgradeWatch.changeTimeout) { status.upgrading(from: $0) }
        } catch {
            // There may be no majority. The next iteration retries.
        }
    }
}

extension Node.Services {
    package var upgradeDelay: Duration { configuration[.upgradeDelay] }

    /// Returns the cluster's upgrade status as this node sees it.
    package func upgradeStatus(_ metadata: ClusterMetadata) async -> UpgradeStatus {
        let liveness: Liveness = gossip.liveness
        return UpgradeStatus(metadata, endpoints: await gossip.endpoints()) {
            $0 == NodeID(local.hostID) || liveness.isAlive($0)
        }
    }
}
