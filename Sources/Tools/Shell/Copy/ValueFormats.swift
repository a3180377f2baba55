import DataModel

/// Detects how a file writes numbers, booleans, dates and timestamps, by parsing a sample in each common format.
enum ValueFormats {
    private typealias Cell = (field: CSVField, type: CQLType)

    static let rowLimit: Int = 1_000

    private static let dates: [String] = [
        "%d/%m/%Y", "%m/%d/%Y", "%d.%m.%Y", "%d-%m-%Y", "%m-%d-%Y", "%Y/%m/%d", "%d-%b-%Y", "%d %b %Y", "%b %d, %Y",
    ]
    private static let times: [String] = ["", " %H:%M", " %H:%M:%S", " %I:%M %p", " %I:%M:%S %p"]
    private static let booleans: [String] = ["yes,no", "y,n", "t,f", "on,off"]
    private static let numbers: [[CopySetting]] = {
        let comma: CopySetting = CopySetting("decimalsep", ",")
        let groups: [CopySetting] = [" ", "\\u00a0", "\\u202f", "'"].map { CopySetting("thousandssep", $0) }
        let (dots, commas): (CopySetting, CopySetting) = (.init("thousandssep", "."), .init("thousandssep", ","))
        let single: [[CopySetting]] = ([comma, commas] + groups).map { [$0] }
        return single + ([dots] + groups).map { [comma, $0] }
    }()

    /// Returns the settings with which more fields can be parsed. They never override a setting of the statement.
    ///
    /// - Throws: if two formats fit equally well and give different values.
    static func settings(
        for rows: [[CSVField]], _ source: CopyRows, _ options: CopyOptions
    ) throws(CopyCommand.Fault) -> [CopySetting] {
        let cells: [Cell] = rows.filter { $0.count == source.fieldCount }.flatMap { row in
            source.markers.map { (field: row[$0.index], type: $0.type) }
        }
        // A year of two digits could be any part of a date.
        let dateCells: [Cell] = cells.filter { cell in
            (cell.type == .date || cell.type == .timestamp)
                && cell.field.text.split { !$0.isNumber }.contains { $0.count == 4 }
        }
        let timestampFormats: [[CopySetting]] = dates.flatMap { date in
            times.map { [CopySetting("datetimeformat", date + $0)] }
        }
        var found: [CopySetting] = try best(numbers, cells.filter { CopyValues.isNumber($0.type) }, options)
        found += try best(
            booleans.map { [CopySetting("boolstyle", $0)] }, cells.filter { $0.type == .boolean }, options)
        found += try best(dates.map { [CopySetting("dateformat", $0)] }, dateCells.filter { $0.type == .date }, options)
        found += try best(timestampFormats, dateCells.filter { $0.type == .timestamp }, options)
        return found
    }

    private static func best(
        _ candidates: [[CopySetting]], _ cells: [Cell], _ options: CopyOptions
    ) throws(CopyCommand.Fault) -> [CopySetting] {
        let failureCount: Int = parsed(cells, options).count { $0 == nil }
        if failureCount == 0 { return [] }
        var readings: [(settings: [CopySetting], values: [[UInt8]?], failureCount: Int)] = []
        for candidate in candidates {
            let added: [CopySetting] = candidate.filter { !options.explicitSettings.contains($0) }
            if added.contains(where: { options.specifies($0.name) }) { continue }
            let values: [[UInt8]?] = parsed(cells, try options.adding(added))
            readings.append((added, values, values.count { $0 == nil }))
        }
        guard let best = readings.min(by: { $0.failureCount < $1.failureCount }), best.failureCount < failureCount
        else { return [] }
        for other in readings where other.failureCount == best.failureCount {
            guard let index = cells.indices.first(where: { other.values[$0] != best.values[$0] }) else { continue }
            throw CopyCommand.Fault(
                message: "The format of '\(FieldExcerpt.of(cells[index].field.text))' is ambiguous. Repeat the dry run "
                    + "with \(CopySetting.clause(best.settings)) or with \(CopySetting.clause(other.settings)).")
        }
        return best.settings
    }

    /// The value of each cell: empty for null, and nil if it cannot be parsed.
    private static func parsed(_ cells: [Cell], _ options: CopyOptions) -> [[UInt8]?] {
        let values: CopyValues = CopyValues(options)
        return cells.map { (cell: Cell) -> [UInt8]? in
            do { return try values.value(in: cell.field, type: cell.type) ?? [UInt8]() } catch { return nil }
        }
    }
}
