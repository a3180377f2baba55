import Primitives

/// The keys of the partitions whose Paxos state holds the outcomes of transactions with IDs. They have no rows, so TRUNCATE
/// leaves them alone.
package enum OutcomeKey {
    private static let prefix: [UInt8] = [0] + "transaction".utf8 + [0]

    /// - Parameters:
    ///   - id: 16 bytes.
    ///   - role: empty since format 15.
    package static func make(id: [UInt8], role: String) -> [UInt8] { prefix + id + MD5.digest([UInt8](role.utf8)) }

    static func matches(_ key: [UInt8]) -> Bool { key.count == prefix.count + 32 && key.starts(with: prefix) }
}
