package import Cluster
import DataModel
import Environment
import Logging
import Primitives

/// Upgrades the cluster's format version once all nodes support it, and announces this irreversible step in advance.
struct UpgradeWatch {
    private let parts: Node.Parts
    private let log: Logger

    private static let period: Duration = .seconds(5)
    private static let changeTimeout: Duration = .seconds(5)

    init(_ parts: Node.Parts, _ log: Logger) {
        self.parts = parts
        self.log = log
    }

    func begin() -> any BackgroundWork {
        parts.host.background.run("watch upgrades", on: parts.host.loops[0]) { await run() }
    }

    /// `upgrade_delay` runs on this node's monotonic clock, from when it saw the last node start. A wall clock that
    /// jumps ahead must not cut the rollback window short.
    private func run() async {
        var seen: (due: Int64, at: UInt64)?
        while true {
            do throws(CancellationError) {
                try await parts.host.time.sleep(for: UpgradeWatch.period)
            } catch { return }
            guard let present = parts.metadata.current, present.formats < parts.configuration.formats else { continue }
            let status: UpgradeStatus = await parts.upgradeStatus(present)
            guard let next = status.next, let due = status.dueSeconds(after: parts.upgradeDelay) else {
                seen = nil
                continue
            }
            let now: UInt64 = parts.host.time.monotonicNanoseconds
            if seen?.due != due {
                seen = (due, now)
                announce(next, due)
            }
            let waited: Duration = .nanoseconds(Int64(clamping: now &- (seen?.at ?? now)))
            if waited >= parts.upgradeDelay, status.proposer == NodeID(parts.local.hostID) {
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
            _ = try await parts.metadata.change(timeout: UpgradeWatch.changeTimeout) { status.upgrading(from: $0) }
        } catch {
            // There may be no majority. The next iteration retries.
        }
    }
}

extension Node.Parts {
    package var upgradeDelay: Duration { configuration[.upgradeDelay] }

    /// Returns the cluster's upgrade status as this node sees it.
    package func upgradeStatus(_ metadata: ClusterMetadata) async -> UpgradeStatus {
        let liveness: Liveness = gossip.liveness
        return UpgradeStatus(metadata, told: await gossip.endpoints()) {
            $0 == NodeID(local.hostID) || liveness.isAlive($0)
        }
    }
}
