import Cluster
import Environment
import Logging
import NodeMetrics
import Primitives

/// Sends samples to other nodes and fetches their histories.
///
/// Each node's samples are mirrored by the two members that follow it, so that the dashboard can show what led up to a
/// failure while the node is still down.
struct HistoryExchange: Sendable {
    let messenger: any Messenger
    let liveness: Liveness
    let members: [Member]
    let failures: HistoryFailures
    let log: Logger
    /// The clock that the times in queries and responses refer to; nil for the recording node's clock.
    var clock: (any TimeSource)?

    private static let mirrorCount: Int = 2
    private static let timeout: Duration = .seconds(2)

    func mirrors(of node: NodeID) -> [NodeID] {
        let ringMembers: [NodeID] = members.filter { $0.state != .left }.map(\.id)
        guard let index: Int = ringMembers.firstIndex(of: node) else { return [] }
        return Array((ringMembers[(index + 1)...] + ringMembers[..<index]).prefix(Self.mirrorCount))
    }

    func publish(_ sample: MetricSample, of local: NodeID) {
        for mirror in mirrors(of: local) where liveness.isAlive(mirror) {
            messenger.send(.metricHistory, HistoryMessage.sample(sample).bytes, to: mirror)
        }
    }

    func fetch(_ query: HistoryQuery, from node: NodeID) async throws(MessageFailure) -> HistoryExcerpt {
        let excerpt: HistoryExcerpt = try await request(query, from: node)
        guard let clock else { return excerpt }
        let lagSeconds: Int64 = clock.wallSeconds &- Int64(clamping: excerpt.nowSeconds)
        // A smaller difference may be the time in transit.
        guard lagSeconds.magnitude >= MetricHistory.sampleSeconds else { return excerpt }
        let since: UInt64 = UInt64(clamping: Int64(clamping: query.sinceSeconds) &- lagSeconds)
        let shiftedQuery: HistoryQuery = HistoryQuery(
            node: query.node, stepSeconds: query.stepSeconds, sinceSeconds: since)
        return try await request(shiftedQuery, from: node).shifted(
            bySeconds: lagSeconds, stepSeconds: query.stepSeconds)
    }

    private func request(_ query: HistoryQuery, from node: NodeID) async throws(MessageFailure) -> HistoryExcerpt {
        guard liveness.isAlive(node) else { throw .unreachable(node) }
        let bytes: [UInt8] = try await messenger.request(
            .metricHistory, HistoryMessage.query(query).bytes, to: node, timeout: Self.timeout)
        do throws(DecodingError) {
            return try HistoryExcerpt(bytes: bytes)
        } catch {
            throw .malformed(node, "\(error)")
        }
    }

    /// Returns the most complete excerpt that any mirror has, or nil if none has one.
    func fetchMirrored(_ query: HistoryQuery) async -> HistoryExcerpt? {
        var found: [HistoryExcerpt] = []
        for mirror in mirrors(of: query.node) where liveness.isAlive(mirror) {
            let excerpt: HistoryExcerpt? = await failures.attempt(.fetch(mirror: mirror), log) {
                do {
                    return try await fetch(query, from: mirror)
                } catch MessageFailure.refused(_, TransportFailure.noHandler, _) {
                    // A node that is starting, or runs an earlier release, has mirrored nothing.
                    return nil
                }
            }
            if let excerpt, excerpt.latest != nil { found.append(excerpt) }
        }
        return found.max { $0.samples.count < $1.samples.count }
    }
}
