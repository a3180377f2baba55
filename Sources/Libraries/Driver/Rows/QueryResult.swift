public import CQL
public import Environment
public import Primitives

/// The result of a request.
public struct QueryResult: Sendable {
    /// The kinds of result.
    public enum Outcome: Sendable {
        /// The statement succeeded and returned nothing.
        case void
        /// A possibly empty page of rows.
        case rows(ResultRows)
        /// A USE changed the keyspace of unqualified names.
        case setKeyspace(String)
        /// A keyspace, table or other schema element was created, altered or dropped.
        case schemaChange(SchemaChange)
    }

    /// The kind of result and its contents.
    public let outcome: Outcome
    /// The tracing session ID, if tracing was requested.
    public let tracingID: UUID?
    /// The server's warnings, and the driver's if a schema change did not reach schema agreement.
    public internal(set) var warnings: [String]
    /// The node that coordinated the request.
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

    /// The rows of this page. Empty for statements that return no rows.
    public var rows: ResultRows {
        if case .rows(let rows) = outcome { rows } else { ResultRows.none }
    }

    /// Where the next page starts; nil for the last page.
    public var pagingState: [UInt8]? { rows.pagingState }

    /// The `[applied]` column of a conditional statement. Nil for other statements.
    public var wasApplied: Bool? {
        guard let first = rows.first(where: { _ in true }), let index = first.index(of: "[applied]") else { return nil }
        return first.bytes(at: index).map { $0 != [0] }
    }
}
