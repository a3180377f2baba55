import AdminProtocol
import DataModel

/// The command for the background work of the whole cluster.
enum JobCommands {
    static let all: [NodetoolCommand] = [
        NodetoolCommand(
            "jobs", "List the running jobs of all nodes, with their progress and what they wait for",
            options: [
                .init(["--all"], "Also list the last jobs that operators have started and that have ended."),
                .init(["--stop"], value: "ID", "Stop a job, on whichever node runs it."),
            ]
        ) { (call) throws(AdminClientError) in
            if let id = call.value("--stop") {
                try await call.post("/jobs/stop", .given(["id": id]))
                return .done
            }
            let json: JSONValue = try await call.get("/jobs", .given(["all": call.has("--all") ? "true" : nil]))
            return NodetoolOutput(json, table(json["jobs"].elements) + missing(json))
        }
    ]

    /// Names the nodes that are absent from a report on the whole cluster.
    static func missing(_ json: JSONValue) -> String {
        json["missing"].elements.map { "Not included: \($0["node"].plainText) (\($0["reason"].plainText))\n" }.joined()
    }

    private static func table(_ jobs: [JSONValue]) -> String {
        if jobs.isEmpty { return "No jobs\n" }
        var table = TextTable(separator: "  ")
        table.add("node", "id", "job", "state", "progress", "time", "detail")
        for job in jobs {
            let (done, total): (Double, Double) = (job["done"].decimalValue, job["total"].decimalValue)
            let count: String = done > 0 ? "\(job["done"].plainText) \(job["unit"].plainText)" : ""
            let error: String? = job["last_error"] == .null ? nil : "Last error: " + job["last_error"].plainText
            let details: [String?] = [job["waits_for"] == .null ? nil : job["waits_for"].plainText, error]
            table.add(
                job["node"].plainText, job["id"].plainText,
                [job["kind"].plainText, job["subject"].plainText].filter { !$0.isEmpty }.joined(separator: ": "),
                job["state"].plainText,
                total > 0 ? NumberText.decimal(100 * done / total, places: 1) + "%" : count,
                RepairText.duration(job["duration_ms"].integerValue),
                details.compactMap { $0?.split(whereSeparator: \.isNewline).joined(separator: " ") }.joined(
                    separator: ". "))
        }
        return table.text()
    }
}
