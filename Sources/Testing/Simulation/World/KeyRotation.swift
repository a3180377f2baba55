import NodeCore

/// The master keys of a simulated node, which change with each of its starts.
package struct KeyRotation {
    /// Whether the node keeps all keys, as it must for disk images and for the backups of other nodes.
    private let keepsKeys: Bool
    private var startCount: Int = 0
    private var lastComplete: Int = 0

    package init(keepsKeys: Bool) { self.keepsKeys = keepsKeys }

    /// Returns nil for three seeds in four.
    static func drawn(from seed: UInt64, keepsKeys: Bool) -> KeyRotation? {
        seed % 4 == 3 ? KeyRotation(keepsKeys: keepsKeys) : nil
    }

    mutating func begin(_ configuration: inout NodeConfiguration) throws {
        startCount += 1
        // Every other start has no new key, and so depends on the wrapped ones alone.
        let numbers: [Int] =
            keepsKeys ? (0..<3).map { (startCount + $0) % 3 } : ((lastComplete / 2)...(startCount / 2)).reversed()
        configuration.fetchedKeys = numbers.flatMap { String(repeating: "\(1_000 + $0)", count: 16).utf8 + [0x0A] }
        try configuration.set("encryption_at_rest", startCount % 5 != 4 ? "all" : keepsKeys ? "none" : "backups")
    }

    mutating func complete() { lastComplete = startCount }
}
