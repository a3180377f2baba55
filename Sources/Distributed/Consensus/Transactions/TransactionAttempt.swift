package import Coordination

/// What one attempt of a transaction has read, while it holds promises in all its partitions.
package struct TransactionAttempt: Sendable {
    /// Another request has overtaken the attempt. The coordinator starts the next one.
    struct Overtaken: Error {}

    /// In the order of the request's partitions.
    package let snapshots: [PartitionSnapshot]
    let parts: [TransactionPart]
    let resolver: TransactionResolver

    /// Reads more of a partition under the same ballot, and returns the pages of each read. Callers pass its errors on.
    package func read(_ reads: [PartitionRead], in partition: Int) async throws -> [[MergedPage]] {
        try await resolver.map([parts[partition]], by: \.token) { part, _ in try await part.readMore(reads) }[0]
    }
}
