import AdminProtocol
import DataModel

/// Writes at ANY whose hints stay pending while the operator performs an action.
struct HintedWrites {
    let site: OperatorSite
    let action: OperatorAction

    private var console: OperatorConsole { site.console }
    private var ledger: LedgerWorkload { site.traffic.ledger }

    /// Writes on a node while all others are down.
    ///
    /// - Returns: whether the rows must survive the action (docs/concepts/guarantees.md).
    func write() async throws -> Bool {
        let node: Int = site.generator.pick(site.cluster.present)
        try await site.pauseHints()
        try await site.traffic.paused {
            try await site.whileDown(site.cluster.present.filter { $0 != node }) {
                for _ in 0..<8 { await ledger.insert(.any, at: node, site.client) }
                await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
            }
            try await console.waitForStableRing()
        }
        return !action.destroysData && !site.hasShortenedGrace && ![.loseVoters, .grace, .restore].contains(action)
    }

    /// Waits until the hints are delivered, and then requires the rows at ALL.
    func audit() async throws {
        // Two rounds, because a hint may be transferred to a node that was already checked.
        for node in site.cluster.present + site.cluster.present {
            try await console.wait(until: "hints are delivered") {
                let pending: JSONValue = try await console.request(.get, "/hints/pending", at: node)
                return try PendingHintsReport(json: pending).targets.isEmpty ? nil : "node\(node + 1) has hints"
            }
        }
        ledger.noteHintsDelivered()
        try await site.audit(ledger, at: [.all])
    }
}
