import DataModel

/// Determines whether the user-defined types in a Cassandra 3 SSTable are frozen.
///
/// Before Cassandra 3.6 all were frozen, and headers call them `UserType(…)`. Since then the same name, in the same
/// formats, means one cell per field (CASSANDRA-15035). The schema cannot always decide it: it may be missing, or the
/// column dropped. So the SSTable is decoded both ways until one fails, which is normally at the first row with such a
/// column.
enum UserTypeProbe {
    /// The header that describes the file's rows.
    static func header(of table: CassandraSSTable) async throws(CassandraFileError) -> SerializationHeader {
        let written: SerializationHeader = table.header
        guard written.format.isCassandra3, (written.statics + written.regulars).contains(where: \.isUnfrozenUserType)
        else {
            return written
        }
        let frozen: SerializationHeader = written.changingUnfrozenUserTypes { $0.type = $0.type.frozen }
        var readers: [CassandraReader] = []
        let outcome: Result<SerializationHeader, CassandraFileError>
        do throws(CassandraFileError) {
            for header in [written, frozen] { readers.append(try await table.reader(header)) }
            outcome = .success(try await choose((written, readers[0]), (frozen, readers[1]), path: table.path))
        } catch { outcome = .failure(error) }
        for reader in readers { await reader.close() }
        return try outcome.get()
    }

    private typealias Candidate = (header: SerializationHeader, reader: CassandraReader)

    private static func choose(
        _ written: Candidate, _ frozen: Candidate, path: String
    ) async throws(CassandraFileError) -> SerializationHeader {
        var isAmbiguous: Bool = false
        while true {
            switch (try await next(written.reader), try await next(frozen.reader)) {
            case (.failure(let error), .failure): throw error
            case (.success, .failure): return written.header
            case (.failure, .success): return frozen.header
            case (_, .success(.row(let row))):
                let columns: [SerializationHeader.Column] = written.header.columns(isStatic: row.isStatic)
                let others: [SerializationHeader.Column] = frozen.header.columns(isStatic: row.isStatic)
                // Freezing a column also changes the numbers of the others.
                if row.cells.contains(where: { columns[$0.column] != others[$0.column] }) { isAmbiguous = true }
            case (_, .success(nil)):
                guard isAmbiguous else { return written.header.changingUnfrozenUserTypes { $0.isUnused = true } }
                throw .unsupported(
                    path: path,
                    what: "it does not show whether its user-defined types are frozen. "
                        + "Export this table with COPY TO instead.")
            default: continue
            }
        }
    }

    /// Returns decoding errors and throws all others, which reveal nothing about the types.
    private static func next(
        _ reader: CassandraReader
    ) async throws(CassandraFileError) -> Result<CassandraItem?, CassandraFileError> {
        do throws(CassandraFileError) { return .success(try await reader.next()) } catch {
            guard case .corrupt(_, _, .contents, _) = error else { throw error }
            return .failure(error)
        }
    }
}
