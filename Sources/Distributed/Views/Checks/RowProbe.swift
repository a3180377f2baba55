import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// What one replica has of a base row or a view row.
struct RowProbe: Equatable, Sendable {
    /// The hash of the view row that it is or implies; 0 if that is not visible.
    private(set) var hash: UInt64 = 0
    /// The key of a visible row in the other table, if it can have one.
    private(set) var counterpart: RowKey?

    static let invisible: RowProbe = RowProbe()

    private init() {}

    init(_ row: DecodedRow, at key: RowKey, _ side: ViewSide, _ content: VisibleContent) throws(DecodingError) {
        guard let digest = try content.digest(of: row, at: key, side) else { return }
        hash = digest.hash
        counterpart = side == .base ? digest.viewKey : try content.projection.baseKey(of: row, at: key)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        hash = try reader.readUInt64()
        if try reader.readFlag() { counterpart = try reader.readKey() }
    }

    /// Answers a probe request. Called on loop 0.
    static func answer(_ keys: [RowKey], _ side: ViewSide, _ content: VisibleContent, _ registry: ViewRegistry)
        async throws -> [UInt8]
    {
        let replica: NodeReplica = registry.node.replica
        let groups: [(key: Int, value: [Int])] = Dictionary(grouping: keys.indices) {
            replica.slices.shard(of: keys[$0].token)
        }.sorted { $0.key < $1.key }
        let results: [Result<[RowProbe], any Error>] = await registry.concurrently(groups) { group in
            try await replica.run(on: group.key) { try await read(group.value.map { keys[$0] }, side, content, on: $0) }
        }
        var probes: [RowProbe] = keys.map { _ in .invisible }
        for (group, result) in zip(groups, results) {
            for (index, probe) in zip(group.value, try result.get()) { probes[index] = probe }
        }
        var writer: ByteWriter = ByteWriter()
        for probe in probes {
            writer.write(probe.hash)
            writer.writeFlag(probe.counterpart != nil)
            if let key = probe.counterpart { writer.write(key: key) }
        }
        return writer.array()
    }

    private static func read(_ keys: [RowKey], _ side: ViewSide, _ content: VisibleContent, on replica: ReplicaShard)
        async throws -> [RowProbe]
    {
        let id: UUID = side == .base ? content.projection.base.id : content.projection.view.id
        var probes: [RowProbe] = []
        for key in keys {
            if probes.count % 8 == 7 { await Task.yield() }
            guard let table = replica.store.table(id) else { throw ViewFailure.dropped }
            let row: RowScan.Row? = try await RowScan(table.unmeteredCursor(key.command)).next()
            probes.append(try RowProbe(DecodedRow(row?.body ?? []), at: key, side, content))
        }
        return probes
    }
}
