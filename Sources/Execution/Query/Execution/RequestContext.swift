package import CQL
package import Cluster
package import Coordination
package import DataModel
package import Environment
package import Primitives
package import Storage

/// The execution options of one request.
package struct RequestContext: Sendable {
    package var consistency: Consistency
    package var serialConsistency: Consistency
    /// The level that the client has asked for, if `transactional_mode` has replaced it by a serial one.
    var plainConsistency: Consistency?
    /// Rows per page. Zero or less disables paging.
    package var pageSize: Int
    package var pagingState: [UInt8]?
    /// Microseconds since 1970, or nil to use the coordinator's clock.
    package var timestamp: Int64?
    /// The coordinator's timestamp, reserved early because later requests can overtake this one while it is planned.
    package var reservedTimestamp: Int64?
    /// Seconds since 1970, or nil to use the coordinator's clock.
    package var nowSeconds: Int64?
    package var keyspace: String?
    /// Records trace events, if the request is traced.
    package var trace: RequestTrace?
    /// The client's address, or nil for an internal request.
    package var client: SocketAddress?
    /// The authenticated role. Nil if authentication is disabled, and for internal requests.
    package var login: Login?
    /// The schema epoch that the statements were planned against, or nil for the current one.
    package var schemaEpoch: UInt64?
    /// Set when the node knows that its cluster metadata is out of date.
    package var staleness: StaleMetadata?
    /// The value of USING TIMEOUT; nil for the configured timeouts.
    package var timeout: Duration?
    /// When the client gets a timeout even if the work has not ended; nil if the response waits for the work.
    package var deadline: Deadline?
    /// The memory and priority of a read; nil for internal requests.
    package var permit: ReadPermit?
    /// How long the request has waited for admission.
    package var queuedNanoseconds: UInt64 = 0
    /// Set for a read that a client can cancel.
    package var cancellation: ReadCancellation?
    /// The statement that is executed. Replicas can evaluate a SELECT too.
    var statement: PreparedStatement?
    /// False for internal requests, and for requests that the hot path has already charged.
    package var isRateLimited: Bool = false

    package init(
        consistency: Consistency = .one, serialConsistency: Consistency = .serial, pageSize: Int = -1,
        pagingState: [UInt8]? = nil, timestamp: Int64? = nil, nowSeconds: Int64? = nil, keyspace: String? = nil,
        trace: RequestTrace? = nil
    ) {
        self.consistency = consistency
        self.serialConsistency = serialConsistency
        self.pageSize = pageSize
        self.pagingState = pagingState
        self.timestamp = timestamp
        self.nowSeconds = nowSeconds
        self.keyspace = keyspace
        self.trace = trace
    }

    /// Gives a request without a timeout of its own that of its service level, and subtracts its time in the queue.
    package mutating func applyTimeLimits(_ time: any TimeSource) {
        guard let limit = timeout ?? login?.serviceLevel.timeoutMilliseconds.map(Duration.milliseconds) else { return }
        let remaining: Duration = max(.zero, limit - .milliseconds(queuedNanoseconds / 1_000_000))
        timeout = remaining
        deadline = Deadline(remaining + Host.timeoutGrace, time).limited(by: deadline)
    }

    /// Returns the deadline for a limit that counts from the arrival of the request.
    func deadline(afterArrival limit: Duration, _ time: any TimeSource) -> Deadline {
        Deadline(limit - .nanoseconds(queuedNanoseconds), time).limited(by: deadline)
    }

    /// Binds values, with the request's time for the expressions that need one.
    func bindings(_ values: [TermValue], _ time: any TimeSource, _ identifiers: TimeUUIDSource) -> Bindings {
        let now: Int64 = nowSeconds.map { $0 &* 1_000_000 } ?? time.wallMicroseconds
        return Bindings(values: values, nowMicroseconds: now, timeUUIDs: identifiers)
    }
}

/// The result of a statement.
package struct QueryResult: Sendable {
    package enum Kind: Sendable {
        case void
        case rows(QueryRows)
        case setKeyspace(String)
        case schemaChange(SchemaChange)
    }

    package var kind: Kind
    package var warnings: [String] = []

    package init(_ kind: Kind, warnings: [String] = []) {
        self.kind = kind
        self.warnings = warnings
    }

    package static let void = QueryResult(.void)

    @inline(__always)
    func prepending(_ first: [String]) -> QueryResult {
        first.isEmpty ? self : QueryResult(kind, warnings: first + warnings)
    }

    /// Whether the result has rows whose columns differ from the prepared result metadata.
    package var hasOwnMetadata: Bool {
        if case .rows(let rows) = kind { rows.hasOwnMetadata } else { false }
    }
}

/// The rows of a result, each value already in the protocol's encoding.
package struct QueryRows: Sendable {
    /// `Sendable` is unchecked because it is never mutated after initialization.
    private final class Encoded: @unchecked Sendable {
        var writer = ByteWriter.unallocated()
    }

    package var metadata: ResultMetadata
    package var rowCount: Int
    private let encoded: Encoded
    package var pagingState: [UInt8]?
    /// Whether the columns differ from the prepared result metadata.
    package var hasOwnMetadata: Bool = false

    /// - Parameter rows: its buffer is moved into the result, leaving it empty.
    package init(
        metadata: ResultMetadata, rowCount: Int, taking rows: inout ByteWriter, pagingState: [UInt8]? = nil,
        hasOwnMetadata: Bool = false
    ) {
        self.metadata = metadata
        self.rowCount = rowCount
        self.encoded = Encoded()
        self.pagingState = pagingState
        self.hasOwnMetadata = hasOwnMetadata
        swap(&encoded.writer, &rows)
    }

    /// Encodes rows from individual values.
    package init(columns: [ColumnSpecification], rows: [[[UInt8]?]], hasOwnMetadata: Bool = true) {
        var writer = ByteWriter()
        for row in rows {
            for value in row {
                writer.write(Int32(truncatingIfNeeded: value?.count ?? -1))
                if let value { writer.write(value) }
            }
        }
        self.init(
            metadata: ResultMetadata(columns: columns), rowCount: rows.count, taking: &writer,
            hasOwnMetadata: hasOwnMetadata)
    }

    /// A copy of all rows.
    package var bytes: [UInt8] { encoded.writer.array() }

    /// All rows. Valid for the lifetime of this value.
    package var unsafeBytes: UnsafeRawBufferPointer { encoded.writer.unsafeBytes }
}
