/// The timeout for each kind of request.
package struct RequestTimeouts: Sendable, Equatable {
    /// Reads by partition key (`read_request_timeout`).
    package var read: Duration = .seconds(5)
    /// Range scans (`range_request_timeout`).
    package var range: Duration = .seconds(10)
    /// Writes (`write_request_timeout`).
    package var write: Duration = .seconds(2)
    /// Counter writes (`counter_write_request_timeout`).
    package var counterWrite: Duration = .seconds(5)
    /// How long a lightweight transaction retries under contention (`cas_contention_timeout`).
    package var contention: Duration = .milliseconds(1_800)
    /// TRUNCATE (`truncate_request_timeout`).
    package var truncate: Duration = .seconds(60)
    /// Everything else, such as schema changes (`request_timeout`).
    package var other: Duration = .seconds(10)

    package init() {}
}

/// The node-wide limits on statement execution.
package struct ExecutionLimits: Sendable {
    package var timeouts = RequestTimeouts()
    /// The size of the prepared statement cache (`prepared_statements_cache_size`), which is the same on all shards.
    package var statementCacheByteCount = 10 << 20

    package init() {}
}

/// A write was not acknowledged in time; it may still become durable.
struct WriteTimedOut: Error {}
