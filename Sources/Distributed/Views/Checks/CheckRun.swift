import Cluster
import Environment
import Logging
import Primitives

/// Coordinates one check of a view on all its replicas.
///
///     begin ─▶ sum hashes ─┬─ all leaves cancel out ─────────────────────┬─▶ end
///                          └─ compare and fix the rows of the others ────┘
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class CheckRun: @unchecked Sendable {
    private let registry: ViewRegistry
    private let view: UUID
    private let progress: NodeViews.CheckProgress
    /// The last request of each member that this check covers.
    private var requests: [NodeID: Int64] = [:]
    private var leaves: LeafSums = LeafSums()
    private var findings: CheckFindings = CheckFindings()
    private var failure: (any Error)?
    private var share: Double = 0

    static let statusTimeout: Duration = .seconds(5)
    private static let stepTimeout: Duration = .seconds(60)

    init(_ view: UUID, _ registry: ViewRegistry, progress: @escaping NodeViews.CheckProgress = { _ in true }) {
        (self.view, self.registry, self.progress) = (view, registry, progress)
    }

    /// Returns how many rows were fixed; throws unless the whole view was checked.
    func run() async throws -> Int {
        do { try await check() } catch { failure = error }
        // A member that misses this message requests another check.
        _ = await registry.concurrently(registry.members) { [self] member in
            let end: CheckSchedule.End = CheckSchedule.End(
                request: requests[member] ?? .min, fixedRowCount: findings.fixedRowCount, overrides: findings.overrides,
                failure: failure.map { "\($0)" })
            return try await sendStatusRequest(member, .endCheck(end))
        }
        if findings.fixedRowCount > 0 {
            let metadata: Logger.Metadata = try registry.entry(view).logMetadata(["rows": "\(findings.fixedRowCount)"])
            registry.log.notice("Fixed rows of a view that differed from its base table", metadata: metadata)
        }
        if let failure { throw failure }
        return findings.fixedRowCount
    }

    private func check() async throws {
        let scope: ViewScope = try registry.scope(of: view, without: registry.lostNodes)
        let participants: [NodeID] = try scope.participants()
        try await begin(participants)
        var request: ScanRequest = ScanRequest(
            view: view, placementEpoch: scope.epoch, excluded: scope.excluded,
            nowSeconds: registry.host.time.wallSeconds)
        try await scan(request, on: participants)
        if leaves.sums.isEmpty { return }
        request.kind = .compare(leaves: leaves.sums.keys.sorted())
        leaves = LeafSums()
        try await scan(request, on: participants)
    }

    private func begin(_ participants: [NodeID]) async throws {
        let members: [NodeID] = registry.members
        let results: [Result<Void, any Error>] = await registry.concurrently(members) { [self] member in
            let response: [UInt8] = try await sendStatusRequest(member, .beginCheck)
            var reader: ByteReader = ByteReader(response.span.bytes)
            requests[member] = try reader.readInt64()
        }
        for (member, result) in zip(members, results) where participants.contains(member) { try result.get() }
    }

    private func sendStatusRequest(_ member: NodeID, _ kind: StatusRequest.Kind) async throws -> [UInt8] {
        try await registry.sendRequest(
            member, .viewStatus, StatusRequest(view: view, kind: kind).bytes, timeout: CheckRun.statusTimeout)
    }

    private func scan(_ request: ScanRequest, on participants: [NodeID]) async throws {
        // There are two passes over two tables.
        let weight: Double = 1 / Double(4 * participants.count)
        // All nodes finish the base table first: its fixes add the exact base key bytes to older view rows.
        for side in [ViewSide.base, .view] {
            _ = await registry.concurrently(participants) { [self] node in
                do { try await scan(request, side, on: node, weight: weight) } catch { failure = failure ?? error }
            }
        }
        if let failure { throw failure }
    }

    private func scan(_ first: ScanRequest, _ side: ViewSide, on node: NodeID, weight: Double) async throws {
        var request: ScanRequest = first
        (request.side, request.position) = (side, ScanPosition())
        while request.position != nil, failure == nil {
            guard progress(share) else { throw ViewFailure("an operator stopped the check") }
            let response: ViewScanResponse = try ViewScanResponse(
                try await registry.sendRequest(node, .viewCheck, request.bytes, timeout: CheckRun.stepTimeout))
            leaves.add(response.leaves)
            findings.add(response.findings)
            share +=
                weight * (ScanPosition.share(before: response.position) - ScanPosition.share(before: request.position))
            request.position = response.position
        }
    }
}
