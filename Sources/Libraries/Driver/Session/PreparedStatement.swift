public import CQL
import Synchronization

/// A prepared statement. It may be executed on any connection, any number of times.
public final class PreparedStatement: Sendable {
    private struct Metadata {
        var markers: PreparedMetadata
        var metadataID: [UInt8]
        var columns: [ColumnSpecification]
    }

    /// The CQL text that was prepared.
    public let text: String
    /// The keyspace of its unqualified names: the one given to `prepare`, or else the connection's at that time.
    public let keyspace: String?
    /// The ID that servers use for the statement.
    public let statementID: [UInt8]
    private let metadata: Mutex<Metadata>

    init(
        text: String, keyspace: String?, statementID: [UInt8], markers: PreparedMetadata, resultMetadataID: [UInt8],
        columns: [ColumnSpecification]
    ) {
        self.text = text
        self.keyspace = keyspace
        self.statementID = statementID
        self.metadata = Mutex(Metadata(markers: markers, metadataID: resultMetadataID, columns: columns))
    }

    /// The bind markers and their types. They may change if the table is dropped and recreated.
    public var markers: PreparedMetadata { metadata.withLock { $0.markers } }

    /// The result columns and their metadata ID (empty before v5). Both change when the table does.
    public var result: (metadataID: [UInt8], columns: [ColumnSpecification]) {
        metadata.withLock { ($0.metadataID, $0.columns) }
    }

    /// The columns of the result; empty for statements without one.
    public var resultColumns: [ColumnSpecification] { result.columns }

    func setResult(resultMetadataID: [UInt8], columns: [ColumnSpecification]) {
        metadata.withLock { metadata in
            metadata.metadataID = resultMetadataID
            metadata.columns = columns
        }
    }

    func update(from other: PreparedStatement) {
        let newer: Metadata = other.metadata.withLock { $0 }
        metadata.withLock { $0 = newer }
    }
}

/// One statement of a batch, either text or prepared, with its values.
public struct BatchStatement: Sendable {
    private enum Source {
        case text(String)
        case prepared(PreparedStatement)
    }

    private let source: Source
    private let values: [(any CQLEncodable)?]
    /// The values in serialized form, if they were provided that way.
    private var bound: [BoundValue]?

    /// Creates an unprepared statement with values for its markers.
    public init(_ text: String, values: [(any CQLEncodable)?] = []) {
        self.source = .text(text)
        self.values = values
    }

    /// Creates a prepared statement with values for its markers.
    public init(_ statement: PreparedStatement, values: [(any CQLEncodable)?] = []) {
        self.source = .prepared(statement)
        self.values = values
    }

    /// - Parameter bound: values that are already serialized for the statement's markers.
    package init(_ statement: PreparedStatement, bound: [BoundValue]) {
        self.source = .prepared(statement)
        self.values = []
        self.bound = bound
    }

    /// Nil for an unprepared statement.
    var prepared: PreparedStatement? {
        if case .prepared(let statement) = source { statement } else { nil }
    }

    func encoded() throws -> BatchedStatement {
        var bound: [BoundValue] = []
        switch source {
        case .text(let text):
            for value in values { bound.append(try value?.boundValue(as: nil) ?? .null) }
            return BatchedStatement(.text(text), values: bound)
        case .prepared(let statement):
            if let bound = self.bound { return BatchedStatement(.prepared(statement.statementID), values: bound) }
            let columns: [ColumnSpecification] = statement.markers.columns
            guard columns.count == values.count else {
                throw ClientError.wrongValueCount(expected: columns.count, given: values.count)
            }
            for (value, column) in zip(values, columns) {
                bound.append(try value?.boundValue(as: column.type) ?? .null)
            }
            return BatchedStatement(.prepared(statement.statementID), values: bound)
        }
    }
}
