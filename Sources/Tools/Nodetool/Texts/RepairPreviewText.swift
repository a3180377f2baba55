import AdminProtocol
import DataModel

/// The tables, nodes, ranges and sample keys in which a preview has found differences.
enum RepairPreviewText {
    private static let tableLimit: Int = 10
    private static let rangeLimit: Int = 5

    static func text(_ tables: [JSONValue], isDetailed: Bool) -> String {
        let shown: [JSONValue] = largest(tables, limit: isDetailed ? .max : tableLimit)
        let text: String = shown.map { "\n" + section($0, isDetailed: isDetailed) }.joined()
        guard shown.count < tables.count else { return text }
        return text + "\nand \(RepairText.count(tables.count - shown.count, "more table")); use --details\n"
    }

    private static func section(_ json: JSONValue, isDetailed: Bool) -> String {
        let rangeCount: Int = json["ranges_differing"].integerValue
        var text: String =
            "\(RepairText.tableName(json)): \(RepairText.count(json["differences"].integerValue, "difference")) in "
            + "\(RepairText.count(rangeCount, "range"))\n"
        for node in json["nodes"].elements {
            text += "  node \(node["node"].plainText): \(node["absent"].plainText) absent, "
            text += "\(node["different"].plainText) different\n"
        }
        let keys: [String] = json["sample_keys"].elements.map { quoted($0.plainText) }
        if !keys.isEmpty { text += "  sample keys: \(keys.joined(separator: ", "))\n" }
        let ranges: [JSONValue] = largest(json["ranges"].elements, limit: isDetailed ? .max : rangeLimit)
        var table: TextTable = TextTable(separator: "  ")
        table.add("", "range", "differences", "nodes")
        for range in ranges {
            let nodes: [String] = range["nodes"].elements.map { $0["node"].plainText }
            table.add("", RepairText.bounds(range), range["differences"].plainText, nodes.joined(separator: ","))
        }
        text += table.text()
        guard ranges.count < rangeCount else { return text }
        let advice: String = isDetailed ? "preview fewer tables or tokens" : "use --details"
        return text + "  and \(RepairText.count(rangeCount - ranges.count, "more range")); \(advice)\n"
    }

    private static func largest(_ records: [JSONValue], limit: Int) -> [JSONValue] {
        Array(records.sorted { $0["differences"].integerValue > $1["differences"].integerValue }.prefix(limit))
    }

    /// Keys are user data, so control characters must not reach the terminal.
    private static func quoted(_ key: String) -> String {
        let parts: [String] = key.unicodeScalars.map { scalar in
            let category: Unicode.GeneralCategory = scalar.properties.generalCategory
            let isEscaped: Bool = category == .control || category == .format || scalar == "\"" || scalar == "\\"
            return isEscaped ? scalar.escaped(asASCII: true) : String(scalar)
        }
        return "\"\(parts.joined())\""
    }
}
