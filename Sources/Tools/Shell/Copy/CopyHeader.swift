/// Finds out which columns the fields of a file with a header belong to.
struct CopyHeader {
    /// The table, as it is shown.
    let table: String
    let known: [CopyColumn]
    /// The columns that the statement names; empty when it names none.
    let listed: [CopyColumn]
    /// The names of columns that are not to be copied, which need not be columns of the table.
    let skipped: [String]

    /// The columns of a file in its order.
    ///
    /// Where the header has the names of columns, they count. Where it has others, those of the statement do, and
    /// without these nobody knows.
    func columns(_ header: [String], of path: String) throws(CopyCommand.Fault) -> [CopyColumn] {
        let found: [CopyColumn?] = header.map { column(named: $0) }
        let columns: [CopyColumn] = found.compactMap { $0 }
        let isWhole: Bool = columns.count == found.count
        if !listed.isEmpty {
            let isSame: Bool = isWhole && columns.sorted() == listed.sorted()
            return isSame ? columns : listed
        }
        if let index = found.firstIndex(where: { $0 == nil }) {
            let names: String = known.map(\.name).joined(separator: ", ")
            throw CopyCommand.Fault(
                message: "The header of '\(path)' names '\(header[index])', which is not a column of \(table) "
                    + "(\(names)). List the columns in file order: COPY \(table) (…) FROM …; use SKIPCOLS to skip "
                    + "columns.")
        }
        for (index, column) in columns.enumerated() where columns[..<index].contains(column) {
            throw CopyCommand.Fault(message: "The header of '\(path)' names the column '\(column.name)' twice.")
        }
        return columns
    }

    private func column(named text: String) -> CopyColumn? {
        let name: String = String(CopyValues.trimmed(text.unicodeScalars[...]))
        if let same = known.first(where: { $0.isNamed(name) }) { return same }
        let alike: [CopyColumn] = known.filter { $0.name.lowercased().utf8.elementsEqual(name.lowercased().utf8) }
        if alike.count == 1 { return alike[0] }
        // Blanks do not count in a name that is not a column.
        func bare(_ name: String) -> [Unicode.Scalar] { name.unicodeScalars.filter { !$0.properties.isWhitespace } }
        let match: String? = skipped.sorted().first { bare($0) == bare(text) }
        return match.map { CopyColumn(name: $0, kind: .plain, position: -1, isCounter: false) }
    }

    /// For each of the first file's columns, its index in another one; nil when they are the same in the same order.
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
