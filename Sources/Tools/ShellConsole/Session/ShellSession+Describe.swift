import CQL
import DataModel
import Driver
import Shell

/// DESCRIBE: the server returns rows, which are printed as text.
extension ShellSession {
    func describe(_ statement: String, _ subject: String) async {
        guard let client else { return reportError("not connected") }
        do {
            var options = QueryOptions(consistency: .localOne)
            var rows: [Row] = []
            var warnings: [String] = []
            options.pageSize = settings.isPaging ? settings.pageSize : nil
            while true {
                let page = try await client.query(statement, options: options)
                rows += page.rows
                warnings += page.warnings
                guard let state = page.pagingState else { break }
                options.pagingState = state
            }
            show(try DescriptionText.drawn(rows, subject: subject, namesKeyspaces: client.keyspace == nil))
            showWarnings(warnings)
        } catch let error as CQLError {
            reportError(error.message)
        } catch {
            reportError(ErrorText.text(error))
        }
    }
}
