package import Cluster
import DataModel
import Environment
package import Primitives

/// How the drivers of a plan work together. The driver of its oldest change takes the steps for all.
extension RingOperations {
    nonisolated func registerPlanVerbs() {
        services.messenger.handle(.ringProgress) { [weak self] message in
            let id: UUID = try RingMessages.decodeChange(message.body).id
            return await self?.progress(of: id).map { RingMessages.encode($0) } ?? []
        }
        services.messenger.handle(.ringReady) { [weak self] message in
            let id: UUID = try RingMessages.decodeChange(message.body).id
            guard let self, let change = services.log.current?.change(id), change.phase == .finishing else {
                throw Refusal(code: RingMessages.unknownChangeCode, reason: "The change \(id) is not finishing here")
            }
            return Array((await ownObstacle(toEndOf: change) ?? "").utf8)
        }
    }

    /// Reports the progress of the change that takes the steps for another.
    func accompany(_ leader: RingChange, with change: RingChange) async throws {
        guard isAlive(leader.driver) else {
            return try await pause(
                change,
                leader.advice(waitingFor: [leader.driver], among: services.log.current?.companions(of: leader) ?? []))
        }
        if let known = await progress(askingDriverOf: leader) { report(change, known) }
        try await host.time.sleep(for: settings.interval)
    }

    /// Returns nil if the driver cannot tell.
    func progress(askingDriverOf change: RingChange) async -> Progress? {
        if change.driver == local { return progress[change.id] }
        guard isAlive(change.driver), services.log.current?.formats ?? .first >= .rangeStates else { return nil }
        let response: [UInt8]? = try? await services.messenger.request(
            .ringProgress, RingMessages.encode(change), to: change.driver, timeout: .seconds(1))
        return response.flatMap { try? RingMessages.decodeProgress($0) }
    }

    /// Returns `reports`, with the progress of the changes that other nodes drive.
    package func reportsWithProgress() async -> [Report] {
        var (all, known): ([Report], [UUID: Progress?]) = (reports, [:])
        for index in all.indices where !all[index].isQueued && all[index].progress == nil {
            guard let leader = services.log.current?.leader(of: all[index].change) else { continue }
            if known[leader.id] == nil { known[leader.id] = .some(await progress(askingDriverOf: leader)) }
            all[index].progress = known[leader.id] ?? nil
            if all[index].waitReason.isEmpty { all[index].waitReason = all[index].progress?.waitReason ?? "" }
        }
        return all
    }

    /// Returns what a change must wait for before it ends with its companions, or nil.
    func obstacleToEnd(of change: RingChange, in metadata: ClusterMetadata) async -> String? {
        var reasons: [String?] = []
        for companion in metadata.companions(of: change) {
            // A leaving node may have returned after another has resumed its change.
            let node: NodeID =
                companion.isPlanned && companion.kind == .leave && isAlive(companion.node)
                ? companion.node : companion.driver
            if node == local {
                reasons.append(await ownObstacle(toEndOf: companion))
            } else if !isAlive(node) {
                reasons.append(companion.advice(waitingFor: [node], among: metadata.companions(of: change)))
            } else {
                let response: [UInt8]? = try? await services.messenger.request(
                    .ringReady, RingMessages.encode(companion), to: node, timeout: settings.beginTimeout)
                if response?.isEmpty == true { continue }
                reasons.append(
                    "\(node): " + (response.map { String(decoding: $0, as: UTF8.self) } ?? "no answer yet"))
            }
        }
        return reasons.compactMap(\.self).first
    }

    private func ownObstacle(toEndOf change: RingChange) async -> String? {
        change.kind == .leave && change.node == local ? await services.drainBeforeLeaving() : nil
    }

    /// Starts the moves of a rebalance as one plan, and returns their IDs.
    package func begin(_ rebalance: Rebalance) async throws -> [UUID] {
        let moves: [(change: RingChange, member: Member)] = rebalance.nodes.filter { $0.movedTokenCount > 0 }.map {
            node in
            let id: UUID = .version4(high: host.entropy.next(), low: host.entropy.next())
            return (
                RingChange(id: id, kind: .move, node: node.member.id, tokens: node.tokens, driver: local), node.member
            )
        }
        guard let first = moves.first?.change else { return [] }
        try await begin(within: settings.beginTimeout, waitsForTurn: false, yieldsToReplication: false) { before in
            guard before.formats >= .rangeStates else { throw RingFailure.needsUpgrade }
            if let other = before.changes.first { throw RingChangeRefused.busy(with: other) }
            guard before.members.count(where: \.state.isOwner) == rebalance.nodes.count,
                rebalance.nodes.allSatisfy({ before.member($0.member.id)?.tokens == $0.member.tokens })
            else { throw RingFailure.outdatedRebalance }
            let down: [NodeID] = rebalance.nodes.map(\.member.id).filter { !self.isAlive($0) }
            guard down.isEmpty else { throw RingFailure.noBarrier(down) }
            let begun: ClusterMetadata = try moves.reduce(before) {
                try $0.beginning($0.planned($1.change), before.member($1.member.id) ?? $1.member)
            }
            return (begun.change(first.id) ?? first, begun)
        }
        return moves.map(\.change.id)
    }

    /// Aborts all moves in one step, so that none of them completes without the others. Returns their IDs.
    @discardableResult
    package func abortMoves() async throws -> [UUID] {
        let ids: [UUID] = services.log.current?.changes.filter { $0.kind == .move }.map(\.id) ?? []
        guard !ids.isEmpty else { throw RingChangeRefused.noSuchChange }
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { [local] before in
            try ids.reduce(before) { try $0.aborting($1, by: local) ?? $0 }
        }
        aborted.formUnion(ids)
        return ids
    }
}
