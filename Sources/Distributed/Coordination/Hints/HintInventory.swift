import Cluster
import Environment
import Primitives

/// Which hint files the last process left, so that the next one notices files that were removed or truncated meanwhile.
///
///     payload of the record := is closed u8 · (target (16) · number u64 · length u64)*
///                              | 2 (running) · (table (16) · 0 (16))*
///
/// It is kept outside the hints directory, which may be lost as a whole.
struct HintInventory: Equatable, Sendable {
    /// False while the node runs, so that the hint files count as unknown after an unclean shutdown.
    var isClosed: Bool
    var byteCounts: [HintFileName: Int] = [:]
    /// While the node runs, the tables whose writes a crash can lose on their way to other nodes. Nil for all.
    var tables: Set<UUID>?

    /// `MLHI`.
    private static let magic: UInt32 = 0x4D4C_4849

    static func record(in directory: String, on disk: any Disk) -> DurableRecord {
        DurableRecord(disk: disk, directory: directory, name: "hint-inventory", magic: magic)
    }

    var payload: [UInt8] {
        var writer = ByteWriter(capacity: 16 + 32 * byteCounts.count)
        writer.write(UInt8(isClosed ? 1 : tables == nil ? 0 : 2))
        // Earlier releases read these as empty files.
        for table in tables?.sorted(by: { ($0.high, $0.low) < ($1.high, $1.low) }) ?? [] {
            writer.writeIdentifier(table)
            writer.writeIdentifier(UUID(high: 0, low: 0))
        }
        for (name, byteCount) in byteCounts.sorted(by: { $0.key < $1.key }) {
            writer.writeIdentifier(name.target.uuid)
            writer.write(name.number)
            writer.write(UInt64(byteCount))
        }
        return writer.array()
    }
}

extension HintInventory {
    init(_ payload: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(payload.span.bytes)
        let state: UInt8 = try reader.readUInt8()
        self.init(isClosed: state == 1, tables: state == 2 ? [] : nil)
        while state == 2, !reader.isAtEnd {
            tables?.insert(try reader.readIdentifier())
            try reader.skip(16)
        }
        while !reader.isAtEnd {
            let target = NodeID(try reader.readIdentifier())
            let name = HintFileName(target: target, number: try reader.readUInt64())
            byteCounts[name] = Int(clamping: try reader.readUInt64())
        }
    }
}
