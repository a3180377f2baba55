import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Follows a node's `ChangeGaps` until they are filled or their changes expire, and keeps them across restarts.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class GapKeeper: @unchecked Sendable {
    private let node: NodeCoordination
    private let gaps: ChangeGaps
    private let record: DurableRecord
    private var saved: [UUID: [ChangeGap]] = [:]

    private static let magic: UInt32 = 0x4D4C_4347

    init(_ node: NodeCoordination, _ gaps: ChangeGaps, directory: String) {
        (self.node, self.gaps) = (node, gaps)
        record = DurableRecord(
            disk: node.services.host.disk, directory: directory, name: "change-gaps", magic: GapKeeper.magic)
    }

    /// - Parameter bases: the tables that still have a feed.
    func load(bases: Set<UUID>) async throws {
        let payload: [UInt8] = try await record.load() ?? []
        var reader: ByteReader = ByteReader(payload.span.bytes)
        while !reader.isAtEnd {
            let (base, stored): (UUID, [ChangeGap]) = (try reader.readIdentifier(), try ChangeGap.read(from: &reader))
            saved[base] = stored
            if bases.contains(base) { gaps.change(base) { $0 = stored } }
        }
    }

    /// Has the change log repaired where hints were lost. Returns whether changes up to `cutoff` expire before that.
    func review(_ base: UUID, log: UUID, cutoff: Int64) async -> Bool {
        guard gaps.all[base]?.contains(where: { $0.pending != nil }) == true else { return false }
        let targets: [NodeID] = await node.services.hints.backlog().map(\.target)
        let view: ClusterView = node.shards[0].view
        guard let replication = node.tables.find(base), let sets = try? view.placement(of: replication).distinctSets
        else { return false }
        var hinted: Set<String> = []
        for plan in sets.map({ view.plan(for: $0, replication.counts) }) {
            hinted.formUnion(
                ChangeGaps.datacenters(withQuorumIn: plan.positions { (node: NodeID) in targets.contains(node) }, plan))
        }
        let isMissed: Bool = node.services.missed?.copy(from: base, to: log) ?? false
        var hasLoss: Bool = false
        gaps.change(base) { gaps in
            for (index, gap) in gaps.enumerated() {
                guard let pending = gap.pending else { continue }
                if isMissed, pending.lowerBound <= cutoff {
                    gaps[index].lostThrough = max(gap.lostThrough, min(cutoff, pending.upperBound))
                    gaps[index].pending = cutoff < pending.upperBound ? (cutoff + 1)...pending.upperBound : nil
                    hasLoss = true
                } else if !isMissed, !hinted.contains(gap.datacenter), saved[base]?.contains(gap) == true {
                    // A gap that has changed since the last review may have hints on their way.
                    gaps[index].pending = nil
                }
            }
        }
        return hasLoss
    }

    func save() async throws {
        let current: [UUID: [ChangeGap]] = gaps.all
        if current == saved { return }
        var writer: ByteWriter = ByteWriter()
        for (base, list) in current.sorted(by: { ($0.key.high, $0.key.low) < ($1.key.high, $1.key.low) }) {
            writer.writeIdentifier(base)
            ChangeGap.write(list, to: &writer)
        }
        // Without its marks, a gap would seem filled after a restart.
        try await node.services.missed?.save()
        try await record.store(writer.array())
        saved = current
    }
}
