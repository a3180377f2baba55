import Cluster
import DataModel
package import Primitives
import Synchronization

/// The changes of a table that this node has acknowledged although a whole read quorum lacked them.
package struct ChangeGap: Equatable, Sendable {
    /// The datacenter whose readers at LOCAL_QUORUM are concerned; empty for all other readers.
    package let datacenter: String
    /// The times of the changes that hints or a repair have yet to bring.
    package var pending: ClosedRange<Int64>?
    /// The latest time of a change that may have expired before that; 0 if none has.
    package var lostThrough: Int64 = 0

    package static func write(_ gaps: [ChangeGap], to writer: inout ByteWriter) {
        writer.writeLength(gaps.count)
        for gap in gaps {
            writer.writeSized(gap.datacenter.utf8)
            for time in [gap.pending?.lowerBound ?? 0, gap.pending?.upperBound ?? 0, gap.lostThrough] {
                writer.write(time)
            }
        }
    }

    package static func read(from reader: inout ByteReader) throws(DecodingError) -> [ChangeGap] {
        var gaps: [ChangeGap] = []
        for _ in 0..<(try reader.readLength()) {
            let (name, first, last): (String, Int64, Int64) = (
                try reader.readSizedText(), try reader.readInt64(), try reader.readInt64()
            )
            gaps.append(
                ChangeGap(
                    datacenter: name, pending: first > 0 ? first...max(first, last) : nil,
                    lostThrough: try reader.readInt64()))
        }
        return gaps
    }
}

/// The gaps of a node's feeds, by the ID of the base table. Used on any loop.
package final class ChangeGaps: Sendable {
    private let tables: Mutex<[UUID: [ChangeGap]]> = Mutex([:])

    package var all: [UUID: [ChangeGap]] { tables.withLock { $0 } }

    package func change(_ table: UUID, _ body: (inout [ChangeGap]) -> Void) {
        tables.withLock { tables in
            body(&tables[table, default: []])
            tables[table]?.removeAll { $0.pending == nil && $0.lostThrough == 0 }
            if tables[table] == [] { tables[table] = nil }
        }
    }

    /// Records an acknowledged change that some replicas have not confirmed.
    func note(_ time: Int64, of table: UUID, _ plan: ReplicaPlan, confirmed: UInt64) {
        let lacking: UInt64 = plan.allPositions & ~confirmed
        for name in ChangeGaps.datacenters(withQuorumIn: lacking, plan) {
            change(table) { gaps in
                guard let index = gaps.firstIndex(where: { $0.datacenter == name }) else {
                    return gaps.append(ChangeGap(datacenter: name, pending: time...time))
                }
                let known: ClosedRange<Int64> = gaps[index].pending ?? time...time
                gaps[index].pending = min(time, known.lowerBound)...max(time, known.upperBound)
            }
        }
    }

    /// The `ChangeGap.datacenter` of the readers for whom some replicas are enough.
    package static func datacenters(withQuorumIn lacking: UInt64, _ plan: ReplicaPlan) -> [String] {
        var names: [String] = plan.readRule(.quorum).isMet(by: lacking) ? [""] : []
        for datacenter in plan.counts.datacenters
        where plan.counts.isDatacenterAware && plan.counts.datacenters.count > 1 {
            let members: UInt64 = plan.positions { plan.set.datacenter(at: $0) == datacenter.name }
            if (members & lacking).nonzeroBitCount > datacenter.factor / 2 { names.append(datacenter.name) }
        }
        return names
    }
}
