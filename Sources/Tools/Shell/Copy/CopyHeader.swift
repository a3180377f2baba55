import Primitives

/// Maps the fields of a file's header to the table's columns.
struct CopyHeader {
    /// The unnamed fields that result from a trailing delimiter on every line.
    struct Padding: Sendable {
        private let range: Range<Int>

        init(_ header: [String] = [], columnCount: Int = 0) {
            let tail: ArraySlice<String> = header.dropFirst(columnCount)
            self.range = tail.allSatisfy(\.isEmpty) ? tail.indices : 0..<0
        }

        /// The row without these fields, unless one of them has a value.
        func removed(from row: [CSVField]) -> [CSVField] {
            guard !range.isEmpty, row.count == range.upperBound, row[range].allSatisfy(\.text.isEmpty) else {
                return row
            }
            return row.dropLast(range.count)
        }
    }

    /// The table's display name.
    let table: String
    let tableColumns: [CopyColumn]
    /// The columns that the statement names; empty when it names none.
    let listed: [CopyColumn]
    /// The names of columns to skip, which need not exist in the table.
    let skipped: [String]

    func skipping(_ options: CopyOptions) -> CopyHeader {
        CopyHeader(table: table, tableColumns: tableColumns, listed: listed, skipped: options.skippedColumns)
    }

    /// Returns the columns of a file, in file order.
    ///
    /// Fields are matched by name. If the header has other names, they are matched by position with the column list,
    /// unless the header contradicts that list.
    func columns(_ header: [String], of path: String) throws(CopyCommand.Fault) -> [CopyColumn] {
        let found: [CopyColumn?] = matches(header)
        let columns: [CopyColumn] = found.compactMap { $0 }
        // A column list with an entry for the unnamed field imports it by position.
        if header.first == "", found[0] == nil, !columns.isEmpty, listed.isEmpty || isListed(Array(found.dropFirst())) {
            throw CopyCommand.Fault(
                message:
                    "The first field in the header of '\(path)' has no name. If it is the index of pandas, export with "
                    + "index=False, or skip it with SKIPCOLS = ' '\(listed.isEmpty ? "" : " and no column list").")
        }
        if !listed.isEmpty {
            if isListed(found) { return columns }
            for case (let index, let column?) in found.enumerated() {
                guard let position = listed.firstIndex(of: column), listed.dropFirst(index).first != column else {
                    continue
                }
                throw CopyCommand.Fault(
                    message:
                        "The header of '\(path)' (\(CopyHeader.shown(header))) does not name the listed columns, and "
                        + "cannot be matched by position: '\(column.name)' is field \(index + 1) of the file but column "
                        + "\(position + 1) of the list. Correct the header or the list, or ignore the header with "
                        + "HEADER = false AND SKIPLINES = 1.")
            }
            return listed
        }
        if let index = found.firstIndex(where: { $0 == nil }) {
            let names: String = tableColumns.map(\.name).joined(separator: ", ")
            let name: String = FieldExcerpt.of(header[index])
            let similar: CopyColumn? = tableColumns.first { column in
                !columns.contains(column)
                    && EditDistance.between(name.lowercased(), column.name) <= min(2, name.count / 2)
            }
            let suggestion: String = similar.map { " Did you mean '\($0.name)'?" } ?? ""
            throw CopyCommand.Fault(
                message: "The header of '\(path)' names '\(name)', which is not a column of \(table) "
                    + "(\(names)).\(suggestion) List the columns in file order: COPY \(table) (…) FROM …; use SKIPCOLS to skip "
                    + "columns.")
        }
        for (index, column) in columns.enumerated() where columns[..<index].contains(column) {
            throw CopyCommand.Fault(message: "The header of '\(path)' names the column '\(column.name)' twice.")
        }
        return columns
    }

    /// Like `columns(_:of:)`, but the error suggests options with which the file would fit the table, if any.
    func columns(of file: CopyFile, _ sample: CSVSample, _ options: CopyOptions) throws(CopyCommand.Fault)
        -> [CopyColumn]
    {
        do {
            return try columns(file.header, of: file.path)
        } catch {
            // An ambiguous layout does not explain the header.
            let settings: [CopySetting] = (try? sample.layout(for: self, options)) ?? []
            guard settings.contains(where: { $0.name != "skipcols" }) else { throw error }
            throw CopyCommand.Fault(
                message: "The header of '\(file.path)' (\(CopyHeader.shown(file.header))) does not name the columns of "
                    + "\(table). The file seems to need \(CopySetting.clause(settings)); check it with DRYRUN = true.")
        }
    }

    /// A line for standard error if the fields are matched by position.
    func warning(_ header: [String], of path: String) -> String? {
        guard !listed.isEmpty, !isListed(matches(header)) else { return nil }
        return "Warning: the header of '\(path)' (\(CopyHeader.shown(header))) does not name the listed columns, so "
            + "fields are matched by position.\n"
    }

    /// Returns the number of the table's columns that a row names.
    func matchCount(_ row: [CSVField]) -> Int {
        let found: [CopyColumn] = row.compactMap { column(named: $0.text) }
        return tableColumns.count(where: found.contains)
    }

    /// Returns the SKIPCOLS value for a header that names every column plus extra ones. If a column is missing, an
    /// extra name may be a misspelling of it, so nothing is skipped.
    func extraNames(_ row: [CSVField]) -> String? {
        let extra: [String] = zip(row, matches(row.map(\.text))).filter { $0.1 == nil }.map(\.0.text)
        guard listed.isEmpty, !extra.isEmpty, matchCount(row) == tableColumns.count,
            extra.allSatisfy({ FieldExcerpt.of($0) == $0 && !$0.contains(",") })
        else { return nil }
        return (skipped + extra).map { $0.isEmpty ? " " : $0 }.joined(separator: ",")
    }

    private static func shown(_ header: [String]) -> String {
        FieldExcerpt.of(header.joined(separator: ", "), limit: 200)
    }

    private func isListed(_ found: [CopyColumn?]) -> Bool {
        found.count == listed.count && found.compactMap { $0 }.sorted() == listed.sorted()
    }

    /// The column of each name, without the padding.
    private func matches(_ header: [String]) -> [CopyColumn?] {
        var found: [CopyColumn?] = header.map { column(named: $0) }
        while found.count > 1, found[found.count - 1] == nil, header[found.count - 1].isEmpty { found.removeLast() }
        return found
    }

    private func column(named text: String) -> CopyColumn? {
        let name: String = String(CopyValues.trimmed(text.unicodeScalars[...]))
        if let same = tableColumns.first(where: { $0.isNamed(name) }) { return same }
        let candidates: [CopyColumn] = tableColumns.filter {
            $0.name.lowercased().utf8.elementsEqual(name.lowercased().utf8)
        }
        if candidates.count == 1 { return candidates[0] }
        // Whitespace is ignored when matching skipped names.
        func bare(_ name: String) -> [Unicode.Scalar] { name.unicodeScalars.filter { !$0.properties.isWhitespace } }
        let match: String? = skipped.sorted().first { bare($0) == bare(text) }
        return match.map { CopyColumn(name: $0, kind: .plain, position: -1, isCounter: false) }
    }

    /// Returns the index in `columns` of each of the first file's columns; nil if the order is the same.
    static func order(of columns: [CopyColumn], as first: [CopyColumn], in path: String) throws(CopyCommand.Fault)
        -> [Int]?
    {
        if columns == first { return nil }
        var order: [Int] = []
        for column in first {
            guard let index = columns.firstIndex(of: column), columns.count == first.count else {
                let (left, right) = (columns.map(\.name), first.map(\.name))
                throw CopyCommand.Fault(
                    message: "'\(path)' has the columns \(left.joined(separator: ", ")), but the previous file has "
                        + "\(right.joined(separator: ", ")). Import them separately.")
            }
            order.append(index)
        }
        return order
    }
}
