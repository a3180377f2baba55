package import Storage

/// How a repair compares replicas, and whether it fixes the differences.
package struct RepairStrategy: Hashable, Sendable {
    /// Which replicas hash concurrently.
    package enum Parallelism: String, CaseIterable, Sendable {
        case sequential
        case parallel
        /// One replica per datacenter at a time.
        case datacenterParallel = "dc_parallel"
    }

    package var mode: HashMode = .cached
    package var parallelism: Parallelism = .parallel
    /// Whether differences are only counted.
    package var isPreview = false

    package init() {}
}
