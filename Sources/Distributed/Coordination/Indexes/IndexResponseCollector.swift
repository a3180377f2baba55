import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Collects the replicas' responses to an index search, until the consistency level is met or can no longer be met.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class IndexResponseCollector: Awaited<PageOutcome>, ReplyReceiver, @unchecked Sendable {
    private let rule: ConsistencyRequirement
    private let plan: ReplicaPlan
    private var spare: [Int]
    /// Whether a replica's further matches all sort after those it returned. This is not true of nearest neighbors.
    private let isInOrder: Bool
    private var responses: [IndexResponse] = []
    private(set) var responded: UInt64 = 0
    private(set) var failures: [NodeID: ReplicaFailure] = [:]
    private(set) var isStale = false
    /// Replicas that are still building the index.
    private(set) var unready: [Int] = []
    /// The unready replicas for which a spare was queried instead.
    private var replaced: [Int] = []
    /// Replicas that were queried and have neither responded nor failed.
    private(set) var awaited: UInt64 = 0
    var rows: MatchCollector?
    var sendRequest: (Int) -> Void = { _ in }

    init(_ rule: ConsistencyRequirement, _ plan: ReplicaPlan, spare: [Int], isInOrder: Bool) {
        self.rule = rule
        self.plan = plan
        self.spare = spare
        self.isInOrder = isInOrder
    }

    func query(_ position: Int) {
        awaited |= 1 << UInt64(position)
        sendRequest(position)
    }

    /// The best replica that could stand in for an awaited one.
    var nextSpare: Int? {
        var spare: [Int] = spare
        return end == nil ? rule.takeSpare(from: &spare, expected: responded) : nil
    }

    func spareForLaggard(_ ranking: ReplicaRanking) -> Int? {
        ranking.spare(among: spare, forLaggardIn: awaited, responded: responded, rule)
    }

    func querySpare(_ position: Int) {
        spare.removeAll { $0 == position }
        query(position)
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .read : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        do throws(DecodingError) {
            receive(Int(truncatingIfNeeded: tag), try SearchAnswer(decoding: body))
        } catch {
            fail(Int(truncatingIfNeeded: tag), .unknown)
        }
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        let position = Int(truncatingIfNeeded: tag)
        switch failure {
        case .timedOut: finish(.timedOut)
        case .refused(_, TransportFailure.stalePlacement, _):
            isStale = true
            finish(.failed)
        case .refused(_, let code, _): fail(position, ReplicaFailure(refusal: code))
        default: fail(position, .nodeDown)
        }
    }

    func receive(_ position: Int, _ answer: SearchAnswer) {
        guard end == nil else { return }
        let response: IndexResponse = answer.response
        rows?.add(answer, from: plan.set.node(at: position))
        awaited &= ~(1 << UInt64(position))
        if response == .notReady {
            unready.append(position)
            // A replica that has the index finds the same rows sooner. At EACH_QUORUM, spares are not interchangeable.
            if !spare.isEmpty, rule.others.isEmpty {
                replaced.append(position)
                return query(spare.removeFirst())
            }
        }
        count(position, response)
    }

    private func count(_ position: Int, _ response: IndexResponse) {
        responses.append(response)
        responded |= 1 << UInt64(position)
        if rule.isMet(by: responded) { finish(.met) }
    }

    func fail(_ position: Int, _ reason: ReplicaFailure) {
        guard end == nil else { return }
        failures[plan.set.node(at: position)] = reason
        awaited &= ~(1 << UInt64(position))
        if rule.isMet(by: responded | awaited) { return }
        while let next = rule.takeSpare(from: &spare, expected: responded | awaited) {
            query(next)
            if end != nil || rule.isMet(by: responded | awaited) { return }
        }
        // Fall back to a replica without the index. The query then scans the table.
        guard let position = replaced.popLast() else { return finish(.failed) }
        count(position, .notReady)
    }

    /// The union of all matches, up to the point that every replica has searched.
    var response: IndexResponse {
        if responses.contains(.notReady) { return .notReady }
        return isInOrder ? IndexResponse(inOrder: responses) : IndexResponse(joining: responses)
    }
}
