import Cluster
import Coordination
import Primitives

/// A request with the verb `viewStatus` (docs/formats/views.md).
struct StatusRequest: Equatable, Sendable {
    enum Kind: Equatable, Sendable {
        case buildStatus, wantCheck, beginCheck
        case endCheck(CheckSchedule.End)
    }

    let view: UUID
    let kind: Kind

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(view)
        switch kind {
        case .buildStatus: writer.write(UInt8(0))
        case .wantCheck: writer.write(UInt8(1))
        case .beginCheck: writer.write(UInt8(2))
        case .endCheck(let end):
            writer.write(UInt8(3))
            writer.write(end.request)
            writer.write(UInt32(clamping: end.fixedRowCount))
            writer.writeFlag(end.overrides)
            if let failure = end.failure { writer.writeSized(failure.utf8) }
        }
        return writer.array()
    }
}

extension StatusRequest {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        view = try reader.readIdentifier()
        switch try reader.readUInt8() {
        case 0: kind = .buildStatus
        case 1: kind = .wantCheck
        case 2: kind = .beginCheck
        case 3:
            var end: CheckSchedule.End = CheckSchedule.End(
                request: try reader.readInt64(), fixedRowCount: Int(try reader.readUInt32()),
                overrides: try reader.readFlag())
            if !reader.isAtEnd { end.failure = try reader.readSizedText() }
            kind = .endCheck(end)
        default: throw .invalid(offset: reader.offset, what: "an unknown request about a view")
        }
    }
}

/// A request with the verb `viewCheck`. It carries all that a replica needs, so replicas keep no sessions.
struct ScanRequest: Equatable, Sendable {
    enum Kind: Equatable, Sendable {
        /// Continues to add up hashes.
        case sum
        /// Continues to compare and fix the rows of some leaves, ascending.
        case compare(leaves: [UInt16])
        /// Requests the hashes of individual rows.
        case probe([RowKey])
    }

    let view: UUID
    let placementEpoch: UInt64
    let excluded: [NodeID]
    let nowSeconds: Int64
    var side: ViewSide = .base
    var position: ScanPosition?
    var kind: Kind = .sum

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(view)
        writer.write(placementEpoch)
        writer.writeLength(excluded.count)
        for node in excluded { writer.writeIdentifier(node.uuid) }
        writer.write(nowSeconds)
        writer.writeFlag(side == .view)
        ScanPosition.write(position, to: &writer)
        switch kind {
        case .sum: writer.write(UInt8(0))
        case .compare(let leaves):
            writer.write(UInt8(1))
            for leaf in leaves { writer.write(leaf) }
        case .probe(let keys):
            writer.write(UInt8(2))
            for key in keys {
                writer.writeSized(key.partition)
                writer.writeSized(key.clustering)
            }
        }
        return writer.array()
    }
}

extension ScanRequest {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        view = try reader.readIdentifier()
        placementEpoch = try reader.readUInt64()
        var nodes: [NodeID] = []
        for _ in 0..<(try reader.readLength()) { nodes.append(NodeID(try reader.readIdentifier())) }
        excluded = nodes
        nowSeconds = try reader.readInt64()
        side = try reader.readFlag() ? .view : .base
        position = try ScanPosition.read(from: &reader)
        switch try reader.readUInt8() {
        case 0: kind = .sum
        case 1:
            var leaves: [UInt16] = []
            while !reader.isAtEnd { leaves.append(try reader.readUInt16()) }
            kind = .compare(leaves: leaves)
        case 2:
            var keys: [RowKey] = []
            while !reader.isAtEnd {
                keys.append(RowKey(partition: try reader.readSized(), clustering: try reader.readSized()))
            }
            kind = .probe(keys)
        default: throw .invalid(offset: reader.offset, what: "an unknown step of a view check")
        }
    }
}

/// The response to a sum or compare request.
struct ViewScanResponse: Equatable, Sendable {
    /// Nil when the scan is complete.
    var position: ScanPosition?
    var findings: CheckFindings = CheckFindings()
    var leaves: LeafSums = LeafSums()

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        ScanPosition.write(position, to: &writer)
        findings.write(to: &writer)
        for leaf in leaves.sums.keys.sorted() {
            writer.write(leaf)
            writer.write(leaves.sums[leaf, default: 0])
        }
        return writer.array()
    }
}

extension ViewScanResponse {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        position = try ScanPosition.read(from: &reader)
        findings = try CheckFindings(from: &reader)
        while !reader.isAtEnd {
            let leaf: UInt16 = try reader.readUInt16()
            leaves.add(try reader.readUInt64(), to: leaf)
        }
    }
}
