import AdminProtocol
import DataModel

/// Guardrails and rate limits, with the arguments and the output of Cassandra's commands.
enum GuardrailCommands {
    /// One setting as the node reports it.
    private struct Entry {
        let json: JSONValue

        var name: String { json["name"].plainText }
        /// The name that the two thresholds of a guardrail share.
        var group: String { name.replacing("_warn_", with: "_").replacing("_fail_", with: "_") }
        var isList: Bool { json["disabled_value"] == .string("") }

        var category: String {
            if name.hasSuffix("_threshold") { return "thresholds" }
            if json["disabled_value"] == .null { return "flags" }
            return isList && !name.hasSuffix("_overrides") ? "values" : "others"
        }

        var shownValue: String {
            let value: String = json["value"].plainText
            if isList {
                return "[\(value.split(separator: ",").map { $0.drop { $0 == " " } }.joined(separator: ", "))]"
            }
            return json["value"] == json["disabled_value"] && Int(value) == nil ? "null" : value
        }

        func parameter(_ value: String) -> HTTPRequest.Parameter {
            let disables: Bool = (value == "null" || value == "[]") && json["disabled_value"] != .null
            return HTTPRequest.Parameter(name, disables ? json["disabled_value"].plainText : value)
        }
    }

    private static let categories: [String] = ["flags", "thresholds", "values", "others"]

    static let all: [NodetoolCommand] = [
        NodetoolCommand(
            "getguardrailsconfig", "Show guardrails and rate limits", operands: "[NAME]", 0...1,
            options: [
                .init(["-c", "--category"], value: "CATEGORY", "Show only flags, thresholds, values or others."),
                .init(["--expand"], "Show each threshold under its setting's name, instead of [fail, warn]."),
            ]
        ) { (call) throws(AdminClientError) in try await show(call) },
        NodetoolCommand(
            "setguardrailsconfig", "Change a guardrail until the node restarts; thresholds take FAIL WARN",
            operands: "NAME VALUE…", 2...1_000
        ) { (call) throws(AdminClientError) in try await change(call) },
    ]

    /// The settings that the first operand names, or all. A failure threshold comes before its warning threshold.
    private static func entries(_ call: NodetoolCall) async throws(AdminClientError) -> [Entry] {
        let all: [Entry] = try await call.get("/guardrails")["settings"].elements.map(Entry.init).sorted {
            $0.name < $1.name
        }
        guard let name = call.operands.first else { return all }
        let matching: [Entry] = all.filter { $0.name == name || $0.group == name }
        if matching.isEmpty {
            throw .invalid("Guardrail \(name) not found. 'nodetool getguardrailsconfig' lists them.")
        }
        return matching
    }

    private static func show(_ call: NodetoolCall) async throws(AdminClientError) -> NodetoolOutput {
        var selectedCategories: [String] = categories
        if let category = call.value("-c") {
            guard categories.contains(category) else {
                throw .invalid("The category must be one of \(categories.joined(separator: ", ")), not \(category).")
            }
            guard call.operands.isEmpty else {
                throw .invalid("Do not specify additional arguments when --category/-c is set.")
            }
            selectedCategories = [category]
        }
        let found: [Entry] = try await entries(call)
        let shown: [Entry] = selectedCategories.flatMap { category in found.filter { $0.category == category } }
        var rows: [(name: String, value: String)] = []
        for entry in shown {
            let name: String = call.has("--expand") ? entry.name : entry.group
            if let last = rows.last, last.name == name {
                rows[rows.count - 1].value = "[\(last.value), \(entry.shownValue)]"
            } else {
                rows.append((name, entry.shownValue))
            }
        }
        var table: TextTable = TextTable(separator: " ")
        for row in rows { table.add(row.name, row.value) }
        return NodetoolOutput(
            .record(["settings": .array(shown.map(\.json))]), rows.count == 1 ? rows[0].value + "\n" : table.text())
    }

    private static func change(_ call: NodetoolCall) async throws(AdminClientError) -> NodetoolOutput {
        let matching: [Entry] = try await entries(call)
        var values: [String] = Array(call.operands.dropFirst())
        if matching[0].isList { values = [values.joined(separator: ",")] }
        guard values.count == matching.count else {
            throw .invalid(
                "\(call.operands[0]) is expecting \(matching.count) argument values. Getting \(values.count) instead.")
        }
        return NodetoolOutput(try await call.post("/guardrails", zip(matching, values).map { $0.parameter($1) }), "")
    }
}
