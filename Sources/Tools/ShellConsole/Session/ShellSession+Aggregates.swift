import CQL
import Driver
import Environment
import Shell

/// Waits for an aggregate beyond the default timeout, as long as the server lists it with its progress.
extension ShellSession {
    func firstPage(of statement: String, _ requestOptions: QueryOptions, isTraced: Bool, _ client: CQLSession)
        async throws
        -> QueryResult
    {
        var request = SessionRequest(.text(statement, values: []), options: requestOptions)
        request.isTraced = isTraced
        // A comment can precede the keyword. Other statements still time out, because the server lists no progress.
        guard options.waitsForAggregates, statement.contains("("), statement.lowercased().contains("select") else {
            return try await client.send(request)
        }
        request.hasTimeout = false
        let timeout: Duration = options.requestTimeout
        return try await withThrowingTaskGroup(of: QueryResult?.self) { [request, host] group in
            defer { group.cancelAll() }
            group.addTask { try await client.send(request) }
            group.addTask {
                // Only a server that has shown progress gets further chances if it does not answer.
                var chanceCount: Int = 1
                while chanceCount > 0 {
                    try await host.time.sleep(for: timeout)
                    chanceCount = await self.showProgress().map { $0 ? 3 : 0 } ?? chanceCount - 1
                }
                return nil
            }
            guard case let result?? = try await group.next() else { throw ClientError.timedOut(timeout) }
            return result
        }
    }

    /// Returns false if the server lists no aggregate of this connection, and nil if it does not answer.
    private func showProgress() async -> Bool? {
        let percents: [Int32]? = await followUp { client in
            let running: QueryResult = try await client.query(
                "SELECT progress_percent FROM system_views.running_statements WHERE same_connection = true AND cancelled = false"
            )
            return try running.rows.compactMap { try $0[0, as: Int32.self] }
        }
        guard let percent = percents?.first else { return percents == nil ? nil : false }
        if isInteractive { terminal.writeError("Still running, at \(percent)%. Ctrl-C cancels it.\n") }
        return true
    }
}
