import Cluster
import Environment
import Primitives

/// The outcome of reading one page from several replicas.
enum PageOutcome: Sendable {
    case met
    /// So many replicas have failed that the consistency level cannot be met.
    case failed
    case timedOut
}

/// Collects the replicas' responses for one page of a read, until the consistency level is met or can no longer be met.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PageResponseCollector: Awaited<PageOutcome>, ReplyReceiver, @unchecked Sendable {
    let rule: ConsistencyRequirement
    private let plan: ReplicaPlan
    /// Whether at least one response must contain data rather than a digest.
    private let needsData: Bool
    private(set) var pages: [Int: ReadPage] = [:]
    private(set) var failures: [NodeID: ReplicaFailure] = [:]
    private(set) var responded: UInt64 = 0
    private(set) var asked: UInt64 = 0
    private var failed: UInt64 = 0
    /// Replicas that have not been queried, best first.
    var spare: [Int] = []
    /// Whether it has waited for a replica that is far behind, so that its latency is not typical.
    var hasMetLaggard = false
    /// Whether a replica knows of a newer placement.
    private(set) var isStale = false
    /// Called when a replica fails while the outcome is still open, so that a spare can be queried.
    var replicaFailed: () -> Void = {}

    init(_ rule: ConsistencyRequirement, _ plan: ReplicaPlan, needsData: Bool) {
        self.rule = rule
        self.plan = plan
        self.needsData = needsData
    }

    /// Replicas that have responded or still may.
    var possible: UInt64 { asked & ~failed }
    var awaited: UInt64 { possible & ~responded }
    var hasData: Bool { pages.values.contains { !$0.isDigest } }

    func markQueried(_ position: Int) { asked |= 1 << UInt64(position) }

    /// Puts first a spare of a datacenter whose awaited replica is far behind it. Returns false if there is none.
    func preferSpareForLaggard(_ ranking: ReplicaRanking) -> Bool {
        guard let best = ranking.spare(among: spare, forLaggardIn: awaited, responded: responded, rule) else {
            return false
        }
        spare = [best] + spare.filter { $0 != best }
        hasMetLaggard = true
        return true
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .read : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        do throws(DecodingError) {
            receive(Int(truncatingIfNeeded: tag), try ReadPage(decoding: body))
        } catch {
            fail(Int(truncatingIfNeeded: tag), .unknown)
        }
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        case .timedOut: finish(.timedOut)
        case .refused(_, TransportFailure.stalePlacement, _):
            isStale = true
            fail(Int(truncatingIfNeeded: tag), .unknown)
        case .refused(_, let code, _): fail(Int(truncatingIfNeeded: tag), ReplicaFailure(refusal: code))
        default: fail(Int(truncatingIfNeeded: tag), .nodeDown)
        }
    }

    func receive(_ position: Int, _ page: ReadPage) {
        guard end == nil else { return }
        // Never replace a replica's data with its digest.
        if let known = pages[position], !known.isDigest { return }
        pages[position] = page
        responded |= 1 << UInt64(position)
        if rule.isMet(by: responded), !needsData || hasData { finish(.met) }
    }

    func fail(_ position: Int, _ reason: ReplicaFailure) {
        guard end == nil else { return }
        failures[plan.set.node(at: position)] = reason
        failed |= 1 << UInt64(position)
        replicaFailed()
        if end == nil, !rule.isMet(by: possible) || possible == responded && needsData && !hasData { finish(.failed) }
    }
}
