/// How long a write may take to reach a replica (`propagation_delay_in_seconds`).
package enum PropagationDelay {
    package static let defaultSeconds: Int64 = 3_600
    /// How long a Paxos commit may be in flight. Up to this age, its mutation is treated as an ordinary write.
    package static var commitMicroseconds: Int64 { 5_000_000 }

    /// Reads the delay from a table's `tombstone_gc`.
    package static func seconds(in options: [String: String]) -> Int64 {
        options["propagation_delay_in_seconds"].flatMap { Int64($0) }.map { max(0, $0) } ?? defaultSeconds
    }
}
