import Cluster
import Coordination
import DataModel
import Primitives

/// A request with the verb `viewStatus` (docs/formats/views.md).
struct StatusRequest: Equatable, Sendable {
    enum Kind: Equatable, Sendable {
        case buildStatus
        /// The disk space that builds may still take.
        case space
        /// The outcome of a check; `isComplete` if it has covered the whole view.
        case report(fixedRowCount: Int, isComplete: Bool)
    }

    let view: UUID
    let kind: Kind

    static let timeout: Duration = .seconds(5)

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(view)
        writer.write(UInt8(kind == .buildStatus ? 0 : kind == .space ? 5 : 4))
        if case .report(let count, let isComplete) = kind {
            writer.write(UInt32(clamping: count))
            writer.writeFlag(isComplete)
        }
        return writer.array()
    }
}

extension StatusRequest {
    init(_ bytes: [UInt8]) throws {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        view = try reader.readIdentifier()
        switch try reader.readUInt8() {
        case 0: kind = .buildStatus
        case 5: kind = .space
        case 4: kind = .report(fixedRowCount: Int(try reader.readUInt32()), isComplete: try reader.readFlag())
        default: throw ViewFailure.mixedReleases
        }
    }
}

/// A request with the verb `viewCheck`.
struct CheckRequest: Equatable, Sendable {
    enum Kind: Equatable, Sendable {
        /// Checks the beginning of a range. Any check that began within the last `ageNanoseconds` will do.
        case step(CheckPass, ClosedRange<Token>, ageNanoseconds: Int64)
        case probe(ViewSide, [RowKey])
    }

    let view: UUID
    let placementEpoch: UInt64
    let excluded: [NodeID]
    let nowSeconds: Int64
    let kind: Kind

    init(_ kind: Kind, _ scope: ViewScope, nowSeconds: Int64) {
        (view, placementEpoch, excluded) = (scope.table(.view), scope.epoch, scope.excluded)
        (self.nowSeconds, self.kind) = (nowSeconds, kind)
    }

    init(_ bytes: [UInt8]) throws {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        (view, placementEpoch) = (try reader.readIdentifier(), try reader.readUInt64())
        (excluded, nowSeconds) = (try reader.readNodes(), try reader.readInt64())
        switch (CheckPass(rawValue: try reader.readUInt8()), try reader.readUInt8()) {
        case (let pass?, 3): kind = .step(pass, try reader.readRun(), ageNanoseconds: max(0, try reader.readInt64()))
        case (let pass?, 4):
            var keys: [RowKey] = []
            while !reader.isAtEnd { keys.append(try reader.readKey()) }
            kind = .probe(pass.side, keys)
        default: throw ViewFailure.mixedReleases
        }
    }

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(view)
        writer.write(placementEpoch)
        writer.write(nodes: excluded)
        writer.write(nowSeconds)
        switch kind {
        case .step(let pass, let tokens, let age):
            writer.write([pass.rawValue, 3])
            writer.write(run: tokens)
            writer.write(age)
        case .probe(let side, let keys):
            writer.write([(side == .view ? CheckPass.view : .base).rawValue, 4])
            for key in keys { writer.write(key: key) }
        }
        return writer.array()
    }
}

/// The response to a step.
struct StepOutcome: Equatable, Sendable {
    /// The first token that is not checked yet; nil if there is none.
    var next: Token?
    var findings: CheckFindings = CheckFindings()
    /// Why some rows could not be checked, and became suspects.
    var obstacle: String?

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeFlag(next != nil)
        if let next { writer.write(next.value) }
        findings.write(to: &writer)
        if let obstacle { writer.writeSized(obstacle.utf8) }
        return writer.array()
    }
}

extension StepOutcome {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        if try reader.readFlag() { next = Token(try reader.readInt64()) }
        findings = try CheckFindings(from: &reader)
        if !reader.isAtEnd { obstacle = try reader.readSizedText() }
    }
}

extension ByteWriter {
    mutating func write(key: RowKey) {
        writeSized(key.partition)
        writeSized(key.clustering)
    }

    mutating func write(nodes: [NodeID]) {
        writeLength(nodes.count)
        for node in nodes { writeIdentifier(node.uuid) }
    }
}

extension ByteReader {
    mutating func readKey() throws(DecodingError) -> RowKey {
        RowKey(partition: try readSized(), clustering: try readSized())
    }

    mutating func readNodes() throws(DecodingError) -> [NodeID] {
        var nodes: [NodeID] = []
        for _ in 0..<(try readLength()) { nodes.append(NodeID(try readIdentifier())) }
        return nodes
    }
}
