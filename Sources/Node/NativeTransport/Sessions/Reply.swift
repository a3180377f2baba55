import CQL
import Primitives
import Query

/// The body of a RESULT message and its prefix.
struct Reply: Sendable {
    enum Body: Sendable {
        case void
        case rows(QueryRows, isSkipped: Bool, isChanged: Bool)
        case setKeyspace(String)
        case prepared(PreparedStatement)
        case schemaChange(SchemaChange)
    }

    var body: Body
    var prefix: ResponsePrefix = .none

    /// The encoded rows that follow the head; valid for the lifetime of this value.
    var rows: UnsafeRawBufferPointer {
        if case .rows(let rows, _, _) = body { rows.unsafeBytes } else { UnsafeRawBufferPointer(start: nil, count: 0) }
    }

    /// Appends everything but the rows.
    func writeHead(to output: inout ByteWriter, version: ProtocolVersion) {
        switch body {
        case .void: output.writeVoidResult()
        case .rows(let rows, let isSkipped, let isChanged):
            let rowsStart = output.beginRows(
                rows.metadata, version: version, pagingState: rows.pagingState,
                isSkipped: isSkipped && !rows.hasOwnMetadata, isChanged: isChanged)
            output.endRows(rowsStart, rowCount: rows.rowCount)
        case .setKeyspace(let name): output.writeSetKeyspaceResult(name)
        case .prepared(let statement):
            output.writePreparedResult(
                statementID: statement.id.bytes, markers: statement.markers, result: statement.result, version: version)
        case .schemaChange(let change): output.writeSchemaChangeResult(change, version: version)
        }
    }
}

extension PreparedStatement {
    /// Whether the result metadata ID sent by a v5 client matches this statement's.
    ///
    /// Hot: once per EXECUTE of v5.
    func matchesResultMetadataID(_ id: RawSpan) -> Bool {
        guard let own = resultID else { return true }
        return StatementID(id) == own
    }
}
