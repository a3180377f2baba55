import CQL
import Cluster
import Environment
import NodeMetrics
import Primitives
import Synchronization

/// Holds this node's metric history, and the mirrored histories of its neighbors, in memory.
final class HistoryStore: Sendable {
    private struct State {
        var own: MetricHistory = MetricHistory()
        var mirrored: [NodeID: MetricHistory] = [:]
        /// How far the clock of each mirrored node was ahead of this one's at its last sample.
        var leadSeconds: [NodeID: Int64] = [:]
        var down: Set<NodeID> = []
    }

    private let state: Mutex<State> = Mutex(State())
    private let time: any TimeSource
    private let uptime: Uptime

    init(time: any TimeSource, uptime: Uptime) {
        self.time = time
        self.uptime = uptime
    }

    var own: MetricHistory { state.withLock { $0.own } }

    /// Restores a saved history, keeping the events recorded since startup. Called before the first sample.
    func restore(_ saved: MetricHistory) {
        state.withLock { state in
            let recent: [HistoryEvent] = state.own.events
            state.own = saved
            for event in recent { state.own.add(event) }
        }
    }

    func add(_ sample: MetricSample) {
        state.withLock { $0.own.add(sample) }
    }

    /// - Parameter predicate: the event's text after the member's address.
    func note(_ kind: HistoryEvent.Kind, _ member: Member, _ predicate: String) {
        note(kind, subject: member.id.description, text: "\(member.internode.hostText) \(predicate)")
    }

    func note(_ change: SchemaChange) {
        note(.schema, subject: "", text: HistoryEvent.text(of: change))
    }

    /// A starting node sees all its peers come up, which is not recorded as an event.
    func noteLiveness(of member: Member, isAlive: Bool) {
        let hasChanged: Bool = state.withLock {
            isAlive ? $0.down.remove(member.id) != nil : $0.down.insert(member.id).inserted
        }
        if hasChanged { note(isAlive ? .up : .down, member, isAlive ? "is up" : "is down") }
    }

    func keepMirrored(where isKept: (NodeID) -> Bool) {
        state.withLock { state in
            state.mirrored = state.mirrored.filter { isKept($0.key) }
            state.leadSeconds = state.leadSeconds.filter { isKept($0.key) }
        }
    }

    /// Handles the verb `metricHistory` on the node `local`.
    func answer(_ message: IncomingMessage, local: NodeID) throws(DecodingError) -> [UInt8] {
        switch try HistoryMessage(bytes: message.body) {
        case .sample(let sample):
            // A new sample is stamped with the middle of its interval.
            let lead: Int64 = Int64(clamping: sample.seconds &+ MetricHistory.sampleSeconds / 2) &- time.wallSeconds
            state.withLock { state in
                state.mirrored[message.sender, default: MetricHistory()].add(sample)
                state.leadSeconds[message.sender] = lead
            }
            return []
        case .query(let query):
            let history: MetricHistory = state.withLock {
                query.node == local ? $0.own : $0.mirrored[query.node] ?? MetricHistory()
            }
            let lead: Int64 = state.withLock { $0.leadSeconds[query.node] ?? 0 }
            let now: UInt64 = UInt64(clamping: time.wallSeconds &+ lead)
            return HistoryExcerpt(
                nowSeconds: now, uptimeSeconds: uptime.nanoseconds / 1_000_000_000, latest: history.latest,
                samples: history.samples(stepSeconds: query.stepSeconds, since: query.sinceSeconds),
                events: history.events.filter { $0.seconds &+ MetricHistory.spanSeconds >= now }
            ).bytes
        }
    }

    private func note(_ kind: HistoryEvent.Kind, subject: String, text: String) {
        let event: HistoryEvent = HistoryEvent(
            seconds: UInt64(clamping: time.wallSeconds), kind: kind, subject: subject, text: text)
        state.withLock { $0.own.add(event) }
    }
}
