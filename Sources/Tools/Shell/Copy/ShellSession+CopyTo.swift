import CQL
import DataModel
import Driver
import Environment

/// COPY TO: the rows of a table, page after page, into a file.
extension ShellSession {
    func copy(_ command: CopyCommand) async {
        guard let client else { return complain("not connected") }
        guard let keyspace = command.keyspace ?? client.keyspace else {
            return complain("No keyspace specified and no current keyspace")
        }
        if !command.options.withoutEffect.isEmpty {
            let names: String = command.options.withoutEffect.sorted().joined(separator: ", ")
            terminal.writeError("Warning: these COPY options have no effect: \(names.uppercased()).\n")
        }
        do {
            let known: [CopyColumn] = try await copyColumns(keyspace, command.table, client)
            if known.isEmpty { return complain("Table \(keyspace).\(command.table) not found.") }
            var columns: [CopyColumn] = []
            for name in command.columns {
                guard let column = known.first(where: { $0.isNamed(name) }) else {
                    return complain("Invalid column name \(name)")
                }
                columns.append(column)
            }
            var table = CopyTable(
                keyspace: keyspace, name: command.table, columns: columns.isEmpty ? known : columns,
                partitionKey: known.filter { $0.kind == .partitionKey }.map(\.name))
            switch command.direction {
            case .to: try await copy(table, to: command.path.map { expanded($0) }, command.options, client)
            case .from:
                let header = CopyHeader(
                    table: table.shownName, known: known, listed: columns, skipped: command.options.skippedColumns)
                if command.options.isDryRun {
                    let dryRun: CopyDryRun = CopyDryRun(client: client, table: table, header: header)
                    return try await dryRun.run(command, in: self)
                }
                var input: CopyInput = try await copyInput(command, header, &table)
                try await copy(&input, into: table, command.options, client)
                await input.close()
            }
        } catch is CancellationError {
            complain("Interrupted: no rows were copied.")
        } catch {
            complain(ErrorText.text(error))
        }
    }

    /// The columns of a table in the order in which a result has them.
    private func copyColumns(
        _ keyspace: String, _ table: String, _ client: CQLSession
    ) async throws -> [CopyColumn] {
        let isVirtual: Bool = keyspace == "system_views" || keyspace.hasPrefix("system_virtual")
        let source: String = isVirtual ? "system_virtual_schema" : "system_schema"
        let text =
            "SELECT column_name, kind, position, type FROM \(source).columns WHERE keyspace_name = ? AND table_name = ?"
        var columns: [CopyColumn] = []
        for row in try await client.query(text, values: [keyspace, table]).rows {
            let kind: String = try row["kind", as: String.self] ?? ""
            columns.append(
                CopyColumn(
                    name: try row["column_name", as: String.self] ?? "", kind: CopyColumn.Kind(kind),
                    position: Int(try row["position", as: Int32.self] ?? 0),
                    isCounter: try row["type", as: String.self] == "counter"))
        }
        return columns.sorted()
    }

    private func copy(
        _ table: CopyTable, to path: String?, _ options: CopyOptions, _ client: CQLSession
    ) async throws {
        var progress = CopyProgress(options, host.time, isShown: path != nil && terminal.isOutputTerminal)
        var output = CopyOutput(path: path, disk: host.disk, rowsPerFile: options.rowsPerFile)
        if path != nil { say("\nStarting copy of \(table.shownName) with columns [\(table.shownColumns)].") }
        let values = CopyValues(options)
        let selection: String = table.selection(options)
        var sent: QueryOptions = queryOptions
        sent.pageSize = options.pageSize
        var page: QueryResult = try await client.query(selection, options: sent)
        var writer = CSVWriter(options.dialect)
        let names: [String] = table.columns.map(\.name)
        if options.hasHeader { writer.write(names) }
        var isInterrupted = false
        var losses: CopyLosses = CopyLosses(options)
        defer { for line in losses.warnings { terminal.writeError(line) } }
        while true {
            let state: [UInt8]? = page.pagingState
            sent.pagingState = state
            let wanted: QueryOptions = sent
            // The server reads the next page while this one is written.
            async let following: QueryResult? =
                state == nil ? nil : client.query(selection, options: wanted)
            for row in page.rows {
                var fields: [CSVField] = []
                for (index, column) in row.columns.enumerated() {
                    let bytes: [UInt8]? = row.bytes(at: index)
                    fields.append(values.csvField(of: bytes, type: column.type))
                    losses.note(bytes, type: column.type, writtenAs: fields[index])
                }
                writer.write(fields: fields)
                progress.rowCount += 1
                if try await output.countRow(&writer), options.hasHeader { writer.write(names) }
            }
            if path == nil {
                show(String(decoding: writer.take(), as: UTF8.self))
            } else {
                try await output.write(writer.take())
            }
            if let text = progress.report() { note(text) }
            do {
                guard let read = try await following else { break }
                page = read
            } catch is CancellationError {
                isInterrupted = true
                break
            }
        }
        try await output.close()
        if path != nil { note(progress.lastReport()) }
        if isInterrupted {
            complain(
                "Interrupted: \(path.map { "'\($0)'" } ?? "this") contains only the first \(progress.rowCount) rows.")
        }
        guard path != nil else { return }
        say("\(progress.rowCount) rows exported to \(output.fileCount) files in \(progress.duration).")
    }
}
