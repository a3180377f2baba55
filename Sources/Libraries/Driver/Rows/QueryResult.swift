public import CQL
public import Environment
public import Primitives

/// What came of a request.
public struct QueryResult: Sendable {
    /// What a request can come to.
    public enum Outcome: Sendable {
        /// It was done, and there is nothing to tell.
        case void
        /// Rows, of which there may be none.
        case rows(ResultRows)
        /// Unqualified names are of another keyspace from now on.
        case setKeyspace(String)
        /// A keyspace, a table or the like was created, changed or dropped.
        case schemaChange(SchemaChange)
    }

    /// What it came to.
    public let outcome: Outcome
    /// The session under which the server recorded what it did, when that was asked for.
    public let tracingID: UUID?
    /// The server's warnings, and the driver's if a schema change did not reach schema agreement.
    public internal(set) var warnings: [String]
    /// The node that carried the request out.
    public let coordinator: SocketAddress

    init(_ reply: DecodedReply, from coordinator: SocketAddress, knownColumns: [ColumnSpecification] = []) throws {
        self.tracingID = reply.prefix.tracingID
        self.warnings = reply.prefix.warnings
        self.coordinator = coordinator
        switch reply.response {
        case .void: self.outcome = .void
        case .rows(let rows):
            let columns: [ColumnSpecification] = rows.metadata.columns.isEmpty ? knownColumns : rows.metadata.columns
            guard columns.count == rows.metadata.columnCount else {
                throw ClientError.malformedResponse("rows whose columns differ from those of the prepared statement")
            }
            self.outcome = .rows(ResultRows(body: reply.body, columns: columns, rows))
        case .setKeyspace(let name): self.outcome = .setKeyspace(name)
        case .schemaChange(let change): self.outcome = .schemaChange(change)
        default: throw ClientError.malformedResponse("a response that is not a result")
        }
    }

    /// The rows of this page; none for statements without a result.
    public var rows: ResultRows {
        if case .rows(let rows) = outcome { rows } else { ResultRows.none }
    }

    /// Where the next page starts; nil after the last.
    public var pagingState: [UInt8]? { rows.pagingState }

    /// What a conditional statement says in its column `[applied]`; nil for other statements.
    public var wasApplied: Bool? {
        guard let first = rows.first(where: { _ in true }), let index = first.index(of: "[applied]") else { return nil }
        return first.bytes(at: index).map { $0 != [0] }
    }
}
