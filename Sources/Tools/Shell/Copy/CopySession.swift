package import CQL
package import Driver
package import Environment

/// What COPY needs of the shell session in which it runs.
package protocol CopySession: Actor {
    var client: CQLSession? { get }
    var host: Host { get }
    var terminal: any ShellTerminal { get }
    var files: any ShellFiles { get }
    var inputLines: InputLines { get }
    var queryOptions: QueryOptions { get }
    var timestamps: WriteTimestamps { get set }
    var errorCount: Int { get }
    var stopsOnError: Bool { get }
    /// Whether statements come from standard input, rather than from a file or the command line.
    var readsStatementsFromInput: Bool { get }
    /// Whether writing results to standard output has failed.
    var isOutputLost: Bool { get }

    /// Shows a result, or appends it to the CAPTURE file.
    func show(_ text: String)
    /// Prints an informational line. With CSV or JSON output, it goes to standard error.
    func printLine(_ text: String)
    /// Like `printLine`, without the newline.
    func printText(_ text: String)
    func reportError(_ text: String)
}

/// COPY: finds the table and its columns, and starts the export, import or dry run.
extension CopySession {
    package func copy(_ command: CopyCommand, prefix: LevelPrefix?) async {
        guard let client else { return reportError("not connected") }
        guard let keyspace = command.keyspace ?? client.keyspace else {
            return reportError("No keyspace specified and no current keyspace")
        }
        if !command.options.ignoredOptions.isEmpty {
            let names: String = command.options.ignoredOptions.sorted().joined(separator: ", ")
            terminal.writeError("Warning: these COPY options have no effect: \(names.uppercased()).\n")
        }
        do {
            let tableColumns: [CopyColumn] = try await copyColumns(keyspace, command.table, client)
            if tableColumns.isEmpty { return reportError("Table \(keyspace).\(command.table) not found.") }
            var columns: [CopyColumn] = []
            for name in command.columns {
                guard let column = tableColumns.first(where: { $0.isNamed(name) }) else {
                    return reportError("Invalid column name \(name)")
                }
                columns.append(column)
            }
            var table = CopyTable(
                keyspace: keyspace, name: command.table, columns: columns.isEmpty ? tableColumns : columns,
                partitionKey: tableColumns.filter { $0.kind == .partitionKey }.map(\.name))
            switch command.direction {
            case .to:
                // Do not reopen standard output: if it is redirected, the summary would overwrite the rows.
                let isOutput: Bool = ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].contains(command.path)
                let path: String? = isOutput ? nil : command.path.map { expandingTilde($0) }
                try await CopyExport(client: client, table: table, path: path, options: command.options).run(in: self)
            case .from:
                table.isSerial = try await SerialTables.read(client).mayContain(table.name, in: keyspace)
                let header = CopyHeader(
                    table: table.shownName, tableColumns: tableColumns, listed: columns,
                    skipped: command.options.skippedColumns)
                if command.options.isDryRun {
                    let dryRun: CopyDryRun = CopyDryRun(client: client, table: table, header: header, prefix: prefix)
                    return try await dryRun.run(command, in: self)
                }
                var input: CopyInput = try await copyInput(command, header, &table)
                try await copy(&input, into: table, command.options, client)
                await input.close()
            }
        } catch is CancellationError {
            reportError("Interrupted: no rows were copied.")
        } catch {
            reportError(ErrorText.text(error))
        }
    }

    /// Returns the columns of a table in the order of `SELECT *`.
    private func copyColumns(
        _ keyspace: String, _ table: String, _ client: CQLSession
    ) async throws -> [CopyColumn] {
        let isVirtual: Bool = keyspace == "system_views" || keyspace.hasPrefix("system_virtual")
        let declared: [TableColumn] = try await TableColumn.declared(isVirtual: isVirtual) {
            try await client.query($0, values: [keyspace, table])
        }
        let columns: [CopyColumn] = declared.map {
            CopyColumn(
                name: $0.name, kind: CopyColumn.Kind($0.kind), position: $0.position, isCounter: $0.type == "counter",
                isNonFrozenList: $0.type.hasPrefix("list<"), isStatic: $0.kind == "static")
        }
        return columns.sorted()
    }

    package func expandingTilde(_ path: String) -> String {
        guard path == "~" || path.hasPrefix("~/"), let home = terminal.environmentVariable("HOME") else { return path }
        return home + path.dropFirst()
    }
}
