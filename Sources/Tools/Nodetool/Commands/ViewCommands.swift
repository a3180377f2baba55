import AdminProtocol
import DataModel

/// Commands that build and check materialized views.
enum ViewCommands {
    static let all: [NodetoolCommand] = [
        NodetoolCommand(
            "viewbuildstatus", "Show the progress of a materialized view's build; fails until all nodes have built it",
            operands: "KEYSPACE VIEW | KEYSPACE.VIEW", 1...2
        ) { (call) throws(AdminClientError) in
            let names: [String] = call.operands.flatMap { $0.split(separator: ".") }.map { String($0) }
            guard names.count == 2 else { throw .invalid("Specify a keyspace and a view.") }
            return buildStatus(of: names.joined(separator: "."), try await call.get("/views/build", .tables(names)))
        },
        NodetoolCommand(
            "checkviews", "Compare materialized views with their base tables on all nodes, and fix what differs",
            operands: "[KEYSPACE [VIEW | TABLE…]]", 0...1_000, options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.operate("/views/check", .tables(call.operands))
            if call.has("--background") { return NodetoolOutput(json, "") }
            let lines: [String] = json["result"]["views"].elements.map { view in
                let count: Int = view["fixed_rows"].integerValue
                let outcome: String = count == 0 ? "no differences" : "fixed \(count) \(count == 1 ? "row" : "rows")"
                return "\(view["view"].plainText): \(outcome)\n"
            }
            return NodetoolOutput(json, lines.isEmpty ? "There are no materialized views to check.\n" : lines.joined())
        },
    ]

    private static func buildStatus(of name: String, _ json: JSONValue) -> NodetoolOutput {
        if json["built"].isTrue { return NodetoolOutput(json, "\(name) has finished building\n") }
        var table: TextTable = TextTable(separator: "  ")
        table.add("Host", "Info", "Progress")
        for node in json["nodes"].elements {
            let progress: String =
                node["failure"] == .null
                ? NumberText.percent(node["progress"].decimalValue, places: 0) : node["failure"].plainText
            table.add(node["address"].plainText, node["status"].plainText, progress)
        }
        var output: NodetoolOutput = NodetoolOutput(
            json, "\(name) has not finished building; node status is below.\n\n" + table.text())
        output.failsCheck = true
        return output
    }
}
