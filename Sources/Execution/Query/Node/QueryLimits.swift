/// The thresholds at which a statement gets a warning or is rejected.
package struct QueryLimits: Sendable, Hashable {
    /// The size of a multi-partition batch (`batch_size_warn_threshold`, `batch_size_fail_threshold`).
    package var batchWarnByteCount = 5 << 10
    package var batchFailByteCount = 50 << 10
    /// Partitions of an unlogged batch (`unlogged_batch_across_partitions_warn_threshold`).
    package var unloggedBatchPartitionWarnCount = 10
    /// Tombstones scanned by one page of a read (`tombstone_warn_threshold`, `tombstone_failure_threshold`).
    package var tombstoneWarnCount = 1_000
    package var tombstoneFailureCount = 100_000
    /// `transactions_enabled`.
    package var acceptsTransactions: Bool = true
    /// `transaction_id_retention`.
    package var transactionIDRetention: Duration = .zero
    /// The settings at startup. `NodeGuardrails` has the current ones.
    package var guardrails: GuardrailSettings = GuardrailSettings()

    package init() {}
}
