import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Executes one `ScanRequest` on a replica. Runs on loop 0, and reads on the shards.
struct CheckStep: Sendable {
    /// A visible row in a leaf that differs.
    private struct Suspect: Sendable {
        let digest: VisibleContent.Digest
        let baseKey: RowKey?

        func key(_ side: ViewSide) -> RowKey? { side == .base ? baseKey : digest.viewKey }
    }

    private let request: ScanRequest
    private let registry: ViewRegistry
    private let throttle: ByteThrottle
    private let scope: ViewScope
    private let content: VisibleContent
    private let oversizedKeys: OversizedKeyWarning
    private var node: NodeCoordination { registry.node }

    private static let timeLimit: Duration = .seconds(5)
    private static let probeTimeout: Duration = .seconds(20)
    private static let concurrentFixCount: Int = 16
    /// The throttle cost of single-row reads, in bytes.
    private static let probeCost: Int = 1 << 10
    private static let fixCost: Int = 4 << 10

    init(_ request: ScanRequest, _ registry: ViewRegistry, _ throttle: ByteThrottle) throws {
        (self.request, self.registry, self.throttle) = (request, registry, throttle)
        scope = try registry.scope(of: request.view, without: request.excluded)
        content = VisibleContent(scope.projection, now: request.nowSeconds)
        oversizedKeys = try registry.entry(request.view).oversizedKeys
        try requireSameRing()
    }

    func execute() async throws -> [UInt8] {
        switch request.kind {
        case .sum: try await scan(comparing: nil).bytes
        case .compare(let leaves): try await scan(comparing: Set(leaves)).bytes
        case .probe(let keys): try await hashes(of: keys)
        }
    }

    private func requireSameRing() throws(ViewFailure) {
        if registry.isStopped { throw .stopping }
        guard registry.topology.epoch == request.placementEpoch else { throw .ringChange }
    }

    private func scan(comparing leaves: Set<UInt16>?) async throws -> ViewScanResponse {
        let ranges: TokenRanges = scope.tokens(of: node.services.local)
        let deadline: Duration = registry.now + CheckStep.timeLimit
        var response: ViewScanResponse = ViewScanResponse(position: request.position)
        while let step = response.position?.step(in: ranges, node.replica.slices) {
            guard try await throttle.settle(until: deadline) else { return response }
            try requireSameRing()
            let (page, sums, suspects): (LocalPage, LeafSums, [Suspect]) = try await node.replica.run(on: step.shard) {
                try await read(step.command, on: $0, comparing: leaves)
            }
            throttle.charge(page.cost + suspects.count * CheckStep.probeCost)
            response.leaves.add(sums)
            if !suspects.isEmpty { response.findings.add(try await fix(differing(among: suspects))) }
            response.position = step.position(after: page)
        }
        response.position = nil
        return response
    }

    private func read(
        _ command: ReadCommand, on replica: ReplicaShard, comparing leaves: Set<UInt16>?
    ) async throws -> (LocalPage, LeafSums, [Suspect]) {
        let (side, local): (ViewSide, NodeID) = (request.side, node.services.local)
        let page: LocalPage = try await LocalPage(command, of: scope.table(side), on: replica)
        var (sums, suspects): (LeafSums, [Suspect]) = (LeafSums(), [])
        try await page.decode { key, row in
            guard let digest = try content.digest(of: row, at: key, side) else {
                if side == .base {
                    try oversizedKeys.warnIfOversized(row, at: key, from: scope.projection, now: content.now)
                }
                return
            }
            if let leaves {
                guard leaves.contains(digest.leaf) else { return }
                let baseKey: RowKey? = side == .base ? key : try content.baseKey(of: row, at: key)
                return suspects.append(Suspect(digest: digest, baseKey: baseKey))
            }
            let replicas: [NodeID] = scope.replicas(of: key.token)
            guard let position = replicas.firstIndex(of: local) else { throw ViewFailure.ringChange }
            let weight: UInt64 = LeafSums.weight(side, position: position, replicaCount: replicas.count)
            sums.add(digest.hash &* weight, to: digest.leaf)
        }
        return (page, sums, suspects)
    }

    /// Compares hashes with the next replica of the same table and with the paired replica in the other table.
    ///
    /// Concurrent writes make leaves differ even if all their rows are correct. This step avoids reading those rows at
    /// ALL.
    private func differing(among suspects: [Suspect]) async throws -> [Suspect] {
        var differing: Set<Int> = Set(suspects.indices.filter { suspects[$0].baseKey == nil })
        var probes: [(node: NodeID, side: ViewSide, indexes: [Int])] = []
        for side in [ViewSide.base, .view] {
            var byNode: [NodeID: [Int]] = [:]
            for (index, suspect) in suspects.enumerated() {
                if let peer = peer(for: suspect, side) { byNode[peer, default: []].append(index) }
            }
            probes += byNode.sorted { $0.key < $1.key }.map { ($0.key, side, $0.value) }
        }
        let responses: [Result<[UInt8], any Error>] = await registry.concurrently(probes) { probe in
            var probeRequest: ScanRequest = request
            (probeRequest.side, probeRequest.position) = (probe.side, nil)
            probeRequest.kind = .probe(probe.indexes.compactMap { suspects[$0].key(probe.side) })
            return try await registry.sendRequest(
                probe.node, .viewCheck, probeRequest.bytes, timeout: CheckStep.probeTimeout)
        }
        for (probe, response) in zip(probes, responses) {
            let bytes: [UInt8] = try response.get()
            var reader: ByteReader = ByteReader(bytes.span.bytes)
            for index in probe.indexes where try reader.readUInt64() != suspects[index].digest.hash {
                differing.insert(index)
            }
        }
        return differing.sorted().map { suspects[$0] }
    }

    private func peer(for suspect: Suspect, _ side: ViewSide) -> NodeID? {
        guard let token = suspect.key(side)?.token, let localToken = suspect.key(request.side)?.token else {
            return nil
        }
        let (replicas, local): ([NodeID], NodeID) = (scope.replicas(of: token), node.services.local)
        if side == request.side {
            guard replicas.count > 1, let position = replicas.firstIndex(of: local) else { return nil }
            return replicas[(position + 1) % replicas.count]
        }
        // The pairing is symmetric.
        let others: ReplicaSet = scope.placement.replicas(of: token)
        let partner: NodeID? = ViewPairing.partner(
            of: local, base: scope.placement.replicas(of: localToken), view: others
        )
        .map { others.node(at: $0) }
        return replicas.first { $0 == partner } ?? replicas.first
    }

    private func fix(_ suspects: [Suspect]) async throws -> CheckFindings {
        let fixer: RowFixer = RowFixer(node: node, writers: registry.writers, scope: scope)
        var findings: CheckFindings = CheckFindings()
        for start in stride(from: 0, to: suspects.count, by: CheckStep.concurrentFixCount) {
            try requireSameRing()
            let group: [Suspect] = Array(suspects[start...].prefix(CheckStep.concurrentFixCount))
            throttle.charge(group.count * CheckStep.fixCost)
            let results: [Result<CheckFindings, any Error>] = await registry.concurrently(group) {
                try await fixer.fix($0.digest.viewKey, base: $0.baseKey)
            }
            for result in results { findings.add(try result.get()) }
        }
        return findings
    }

    /// A row that is not visible has the hash 0.
    private func hashes(of keys: [RowKey]) async throws -> [UInt8] {
        var hashes: [UInt64] = keys.map { _ in 0 }
        let byShard: [Int: [Int]] = Dictionary(grouping: keys.indices) { node.replica.slices.shard(of: keys[$0].token) }
        for (shard, indexes) in byShard.sorted(by: { $0.key < $1.key }) {
            let found: [UInt64] = try await node.replica.run(on: shard) { replica in
                var found: [UInt64] = []
                for index in indexes { found.append(try await hash(of: keys[index], on: replica)) }
                return found
            }
            for (index, hash) in zip(indexes, found) { hashes[index] = hash }
        }
        var writer: ByteWriter = ByteWriter()
        for hash in hashes { writer.write(hash) }
        return writer.array()
    }

    private func hash(of key: RowKey, on replica: ReplicaShard) async throws -> UInt64 {
        await Task.yield()
        guard let table = replica.store.table(scope.table(request.side)) else { throw ViewFailure.dropped }
        guard let row = try await RowScan(table.unmeteredCursor(key.command)).next() else { return 0 }
        return try content.digest(of: DecodedRow(row.body), at: key, request.side)?.hash ?? 0
    }
}
