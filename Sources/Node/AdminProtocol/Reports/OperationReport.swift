package import DataModel

/// The progress or the result of an operation that an operator has started.
package struct OperationReport: Report {
    package enum State: String, Sendable, CaseIterable {
        case running, done, failed, stopped
    }

    package var id: String
    package var name: String
    package var state: State
    /// The completed and the total work, in `unit`. Both are 0 while they are unknown.
    package var done: Int
    package var total: Int
    package var unit: String
    package var startedMilliseconds: Int
    package var durationMilliseconds: Int
    /// The current step.
    package var activity: String?
    package var reason: String?
    package var result: JSONValue

    package init(
        id: String, name: String, state: State, done: Int = 0, total: Int = 0, unit: String = "bytes",
        startedMilliseconds: Int = 0, durationMilliseconds: Int = 0, activity: String? = nil, reason: String? = nil,
        result: JSONValue = .null
    ) {
        self.id = id
        self.name = name
        self.state = state
        self.done = done
        self.total = total
        self.unit = unit
        self.startedMilliseconds = startedMilliseconds
        self.durationMilliseconds = durationMilliseconds
        self.activity = activity
        self.reason = reason
        self.result = result
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record = try JSONRecord(json)
        guard let state = State(rawValue: try record.text("state")) else {
            throw MalformedReport("The state of an operation is unknown.")
        }
        self.init(
            id: try record.text("id"), name: try record.text("operation"), state: state,
            done: try record.integer("done"), total: try record.integer("total"), unit: try record.text("unit"),
            startedMilliseconds: try record.integer("started_ms"),
            durationMilliseconds: try record.integer("duration_ms"), activity: try record.optionalText("activity"),
            reason: try record.optionalText("error"), result: record["result"] ?? .null)
    }

    package var json: JSONValue {
        .record([
            "id": .string(id), "operation": .string(name), "state": .string(state.rawValue), "done": .integer(done),
            "total": .integer(total), "unit": .string(unit), "started_ms": .integer(startedMilliseconds),
            "duration_ms": .integer(durationMilliseconds), "activity": .optional(activity),
            "error": .optional(reason), "result": result,
        ])
    }
}

/// A report that passes arbitrary JSON through unchanged.
package struct Document: Report {
    package var json: JSONValue

    package init(_ json: JSONValue) {
        self.json = json
    }

    package init(json: JSONValue) throws(MalformedReport) {
        self.json = json
    }
}
