/// The keys of cassandra-stress's tables `standard1` and `counter1`: the characters 0 to 9 and K to P.
package struct StressKey: Sendable {
    let byteCount: Int
    /// Turns a partition number into its seed.
    let multiplier: Int64
    private let salt: Int64 = StressValues.salt("randomstrkey")

    package init(byteCount: Int, multiplier: Int64) {
        self.byteCount = byteCount
        self.multiplier = multiplier
    }

    /// Whether cassandra-stress could have generated a key.
    package static func matches(_ key: [UInt8]) -> Bool {
        key.allSatisfy { byte in (0..<16).contains { character($0) == byte } }
    }

    /// Hot: once for the key, and once for each value that is derived from it.
    func forEachByte(of row: UInt64, _ body: (UInt8) -> Void) {
        var random: JavaRandom = JavaRandom(seed: (Int64(bitPattern: row) &* multiplier) ^ salt)
        // cassandra-stress uses the first random number for the key size, which is fixed here.
        _ = random.nextDouble()
        var digits: Int64 = 0
        for index in 0..<byteCount {
            if index & 15 == 0 { digits = ColumnValues.defaultPopulation.value(drawnBy: &random) }
            body(Self.character(UInt8(truncatingIfNeeded: digits & 15)))
            digits >>= 4
        }
    }

    private static func character(_ digit: UInt8) -> UInt8 {
        digit &+ (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "A"))
    }
}
