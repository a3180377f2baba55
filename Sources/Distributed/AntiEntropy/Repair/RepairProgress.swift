import Cluster
import DataModel
package import Primitives

/// The ranges that a cluster repair has finished, so that it can skip them when it resumes or plans again. A pure value.
///
/// A range is identified by a hash of its table, bounds and replicas: if any of them changes, it is repaired again.
/// Watermarks never depend on this.
package struct RepairProgress: Hashable, Sendable {
    /// Further ranges are not recorded, and are repaired again by a resumed repair.
    private static let countLimit: Int = 1 << 22

    private var fingerprints: Set<Int64> = []

    package init() {}

    /// Records a range whose repair has succeeded.
    package mutating func insert(_ target: RepairTarget, isVerified: Bool) {
        guard fingerprints.count < RepairProgress.countLimit else { return }
        fingerprints.insert(RepairProgress.fingerprint(target, isVerified: isVerified))
    }

    /// Whether a range can be skipped. An unverified one cannot if another repair could verify it.
    package func contains(_ target: RepairTarget) -> Bool {
        if fingerprints.isEmpty { return false }
        return isVerified(target)
            || !target.isComplete && fingerprints.contains(RepairProgress.fingerprint(target, isVerified: false))
    }

    func isVerified(_ target: RepairTarget) -> Bool {
        fingerprints.contains(RepairProgress.fingerprint(target, isVerified: true))
    }

    /// Writes the `progress` of docs/formats/repair.md.
    package func write(to writer: inout ByteWriter) {
        writer.write(UInt32(clamping: fingerprints.count))
        for fingerprint in fingerprints.sorted() { writer.write(fingerprint) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let count: UInt32 = try reader.readUInt32()
        for _ in 0..<count { fingerprints.insert(try reader.readInt64()) }
    }

    private static func fingerprint(_ target: RepairTarget, isVerified: Bool) -> Int64 {
        var writer: ByteWriter = ByteWriter(capacity: 256)
        writer.write(target.table.id.bytes)
        writer.write(target.range.start.value)
        writer.write(target.range.end.value)
        writer.write(UInt8(isVerified ? 1 : 0))
        for replica in target.replicas.sorted() { writer.write(Array(replica.description.utf8)) }
        return Token(ofKey: writer.span).value
    }
}
