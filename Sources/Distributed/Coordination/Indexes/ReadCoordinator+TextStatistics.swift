package import Cluster
package import DataModel
import Environment
package import Primitives
package import Storage

/// A token range and its replicas.
package typealias ReplicatedTokens = (tokens: ClosedRange<Token>, plan: ReplicaPlan)

/// The statistics of a full-text index over a whole table. Each range is counted by one of its replicas, so that the sums do not
/// depend on the replication factor or on the number of nodes.
extension ReadCoordinator {
    /// The timeout of each round of requests, after which other replicas are queried.
    private static let statisticsTimeoutsMilliseconds: [UInt32] = [500, 2_000, 8_000]

    /// Never fails: the result is partial if no replica of some range has responded.
    package func textStatistics(
        of terms: [[UInt8]], table: UUID, index: UInt64, _ ranges: [ReplicatedTokens], _ level: Consistency,
        timeoutMilliseconds: UInt32, trace: RequestTrace?
    ) async -> TextStatistics {
        var total: TextStatistics = TextStatistics(termCount: terms.count)
        var (remaining, failed): ([ReplicatedTokens], Set<NodeID>) = (ranges, [])
        for attemptMilliseconds in ReadCoordinator.statisticsTimeoutsMilliseconds where !remaining.isEmpty {
            let timeout: UInt32 = max(1, min(attemptMilliseconds, timeoutMilliseconds / 3))
            let assignments: [(node: NodeID, ranges: [ReplicatedTokens])] = assign(&remaining, level, avoiding: failed)
            let searches: [AwaitedSearch] = assignments.map {
                (assignment: (node: NodeID, ranges: [ReplicatedTokens])) in
                var command: IndexCommand = IndexCommand(index: index, terms: [], partitions: .all, placeLimit: 0)
                command.text = TextSearch(.statistics(terms: terms, TokenRanges(assignment.ranges.map(\.tokens))))
                command.deadlineNanoseconds = host.time.monotonicNanoseconds + UInt64(timeout) * 1_000_000
                return search(assignment.node, IndexSearchRequest(table: table, command: command), timeout, trace)
            }
            let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(timeout))) {
                for search in searches { search.finish(.failed("it did not answer in time")) }
            }
            let speculation = SpareTimer(on: loop) { [self, isFirst = failed.isEmpty] in
                for (assignment, search) in zip(assignments, searches)
                where isFirst && search.end == nil && isFarBehind(assignment.node, in: assignment.ranges[0].plan, level)
                {
                    search.finish(.failed("it is far behind another replica"))
                }
                return !isFirst
            }
            defer {
                timer.cancel()
                speculation.cancel()
            }
            for (assignment, search) in zip(assignments, searches) {
                let isLast: Bool = attemptMilliseconds == ReadCoordinator.statisticsTimeoutsMilliseconds.last
                let tried: Set<NodeID> = failed.union([assignment.node])
                var response: StatisticsResponse = await search.wait()
                if case .counted(let part) = response, part.isPartial, !isLast,
                    assignment.ranges.contains(where: { !tried.isSuperset(of: liveReplicas($0.plan, level)) })
                {
                    response = .failed("it is still building the index")
                }
                switch response {
                case .counted(let part):
                    total.add(part)
                    guard part.isPartial else { continue }
                    trace?.add(
                        "Partial term statistics from \(view.messages.traceText(of: assignment.node)): it is still building the index"
                    )
                case .failed(let cause):
                    trace?.add("No term statistics from \(view.messages.traceText(of: assignment.node)): \(cause)")
                    failed.insert(assignment.node)
                    remaining += assignment.ranges
                }
            }
        }
        guard !remaining.isEmpty else { return total }
        trace?.add("The term statistics lack \(remaining.count) token ranges, of which no replica has answered")
        total.isPartial = true
        return total
    }

    /// These requests are untimed, so this also probes the replicas, and the next queries avoid a slow one.
    private func isFarBehind(_ node: NodeID, in plan: ReplicaPlan, _ level: Consistency) -> Bool {
        let alive: UInt64 = plan.alive(view.liveness) & plan.readRule(level).members
        let (ranking, awaited): (ReplicaRanking, UInt64) = (
            view.ranking(alive, of: plan), plan.positions { plan.set.node(at: $0) == node }
        )
        return ranking.first(of: alive & ~awaited).map { ranking.isFarBehind(awaited, spare: $0) } ?? false
    }

    /// Assigns each range to a live replica, preferring those already chosen. Unassigned ones stay in `ranges`.
    private func assign(
        _ ranges: inout [ReplicatedTokens], _ level: Consistency, avoiding failed: Set<NodeID>
    ) -> [(node: NodeID, ranges: [ReplicatedTokens])] {
        var assignments: [(node: NodeID, ranges: [ReplicatedTokens])] = []
        var unassigned: [ReplicatedTokens] = []
        for range in ranges {
            let live: [NodeID] = liveReplicas(range.plan, level)
            let notFailed: [NodeID] = live.filter { !failed.contains($0) }
            let candidates: [NodeID] = notFailed.isEmpty ? live : notFailed
            let healthy: [NodeID] = Positions(view.preferredReaders(of: range.plan)).map(range.plan.set.node(at:))
            if let index = assignments.firstIndex(where: {
                candidates.contains($0.node) && ($0.node == candidates.first || healthy.contains($0.node))
            }) {
                assignments[index].ranges.append(range)
            } else if let node = candidates.first {
                assignments.append((node, [range]))
            } else {
                unassigned.append(range)
            }
        }
        ranges = unassigned
        return assignments
    }

    /// Returns the live replicas, best first.
    private func liveReplicas(_ plan: ReplicaPlan, _ level: Consistency) -> [NodeID] {
        let alive: UInt64 = plan.alive(view.liveness) & plan.readRule(level).members
        return view.ranking(alive, of: plan).order.map(plan.set.node(at:))
    }

    private func search(
        _ id: NodeID, _ request: IndexSearchRequest, _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?
    ) -> AwaitedSearch {
        let search: AwaitedSearch = AwaitedSearch()
        guard id != view.local else {
            let node: NodeReplica = self.node
            host.background.run("search an index", on: loop) {
                do {
                    search.receive(try await node.searchIndex(request))
                } catch { search.finish(.failed("\(error)")) }
            }
            return search
        }
        trace?.add("Asking \(view.messages.traceText(of: id)) for term statistics")
        let link: PeerLink = view.messages.link(to: id, lane: .bulk)
        let outcome: SendOutcome = link.begin(
            .findPlaces, for: search, tag: 0, timeoutMilliseconds: timeoutMilliseconds, placement: 0, trace: trace)
        if let failure = outcome.failure(of: id) {
            search.failed(0, from: id, failure)
            return search
        }
        request.write(to: &link.output)
        link.end()
        return search
    }
}

private enum StatisticsResponse {
    case counted(TextStatistics)
    case failed(String)
}

/// Waits for one node's response. Confined to its loop; `Sendable` is unchecked for that reason.
private final class AwaitedSearch: Awaited<StatisticsResponse>, ReplyReceiver, @unchecked Sendable {
    func receive(_ response: IndexResponse) {
        guard case .statistics(let statistics) = response else {
            return finish(.failed("it does not have the index, or has run out of time"))
        }
        finish(.counted(statistics))
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .read : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        do {
            receive(try IndexSearchRequest.readResponse(body))
        } catch { failed(tag, from: node, .malformed(node, "\(error)")) }
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) { finish(.failed(failure.description)) }
}
