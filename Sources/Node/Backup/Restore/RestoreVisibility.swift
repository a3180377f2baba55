import Cluster
import Coordination
import Environment
import Primitives

/// Waits until all live nodes serve the tables of a restore. One that lags would answer from a replaced table, and
/// drivers do not wait for schema agreement after a statement that returns rows.
struct RestoreVisibility: Sendable {
    let context: BackupContext

    private static let limitNanoseconds: UInt64 = 30_000_000_000

    /// - Returns: a warning for each live node that has not confirmed in time.
    func wait(for job: BackupJob) async throws -> [String] {
        guard job.request.kind == .restore, job.state == .succeeded else { return [] }
        var writer: ByteWriter = ByteWriter()
        writer.write(job.epoch &+ 1)
        let body: [UInt8] = job.id.bytes + writer.array()
        let nodes: [NodeID] = context.liveMembers(in: try context.current()).filter { $0 != context.local }
        let warnings: [[String]] = try await context.map(nodes, width: nodes.count) { try await ask($0, body) }
        return warnings.flatMap(\.self)
    }

    private func ask(_ node: NodeID, _ body: [UInt8]) async throws -> [String] {
        let time: any TimeSource = context.host.time
        let start: UInt64 = time.monotonicNanoseconds
        while context.liveness.isAlive(node) {
            do {
                _ = try await context.messenger.request(.backupProgress, body, to: node, timeout: .seconds(3))
                return []
            } catch {
                if time.monotonicNanoseconds &- start > RestoreVisibility.limitNanoseconds {
                    return [
                        "Node \(context.name(of: node)) may not serve the restored tables yet (\(error)). Do not use "
                            + "them until nodetool describecluster shows one schema version."
                    ]
                }
            }
            try await time.sleep(for: .milliseconds(100))
        }
        return []
    }

    /// Returns once this node has applied the epoch in a request, if there is one. On loop 0.
    func answer(_ bytes: [UInt8], _ sender: NodeID) async throws {
        if bytes.isEmpty { return }
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        let epoch: UInt64 = try reader.readUInt64()
        context.metadata.observed(epoch: epoch, at: sender)
        let applied: AppliedEpoch = context.coordination.parts.applied
        if await applied.wait(for: epoch, within: .seconds(2), on: context.host.loops[0]) { return }
        throw Refusal(code: 1, reason: applied.failure ?? "the node has not applied the restore")
    }
}
