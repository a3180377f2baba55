import Environment
import Primitives

/// The number of shards and the internal limits of a run's nodes. A pure value, drawn from the seed alone.
package struct NodeShape: Sendable {
    let shardCount: Int
    /// See `TestSwitches.hasSmallLimits`.
    let hasSmallLimits: Bool

    /// Most runs have few shards, because idle shards cost the simulator time too.
    package init(seed: UInt64) {
        var generator = SeededGenerator(seed: seed ^ 0x5A4A_7D5C_0117_5EED)
        shardCount = generator.pick([1, 1, 1, 2, 2, 2, 2, 3, 3, 4, 8, 16])
        hasSmallLimits = generator.oneIn(3)
    }

    /// Runs a simulation under these limits. They affect the whole process, so only `martlet-simulate` calls this.
    package func withLimits<Value>(_ body: () throws -> Value) rethrows -> Value {
        #if PLANTS
        if hasSmallLimits { TestSwitches.hasSmallLimits = true }
        defer { if hasSmallLimits { TestSwitches.hasSmallLimits = false } }
        #endif
        return try body()
    }
}
