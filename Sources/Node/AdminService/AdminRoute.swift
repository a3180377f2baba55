package import AdminProtocol
package import DataModel
package import Environment
import Query

/// The handler for one method and path of the admin port.
package struct AdminRoute: Sendable {
    package enum Method: String, Sendable {
        /// For reads; also serves HEAD.
        case get = "GET"
        /// For changes.
        case post = "POST"
    }

    package let method: Method
    package let path: String
    let answer: @Sendable (HTTPRequest, AdminCaller) async throws(AdminFailure) -> AdminResponse

    package init(
        _ method: Method, _ path: String,
        _ answer: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> AdminResponse
    ) {
        self.method = method
        self.path = path
        self.answer = { (request, _) throws(AdminFailure) in try await answer(request) }
    }

    /// Creates a route whose response depends on the caller.
    init(
        _ method: Method, _ path: String,
        forCaller answer: @escaping @Sendable (HTTPRequest, AdminCaller) async throws(AdminFailure) -> AdminResponse
    ) {
        self.method = method
        self.path = path
        self.answer = answer
    }

    static func get(
        _ path: String, _ answer: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> JSONValue
    ) -> AdminRoute {
        AdminRoute(.get, path) { (request) throws(AdminFailure) in .json(try await answer(request)) }
    }

    /// A POST route that responds with an empty object on success.
    static func change(
        _ path: String, _ change: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> Void
    ) -> AdminRoute {
        AdminRoute(.post, path) { (request) throws(AdminFailure) in
            try await change(request)
            return .json(.object([]))
        }
    }

    static func post(
        _ path: String, _ answer: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> JSONValue
    ) -> AdminRoute {
        AdminRoute(.post, path) { (request) throws(AdminFailure) in .json(try await answer(request)) }
    }

    /// A POST route that starts a long-running operation. The response is a stream of JSON lines with the progress, and
    /// finally the outcome; with `wait=false` it is only the first line. The operation continues if the connection
    /// closes.
    static func work(
        _ path: String, _ begin: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> Job
    ) -> AdminRoute {
        AdminRoute(.post, path) { (request) throws(AdminFailure) in
            let operation: Job = try await begin(request)
            if request.parameter("wait") == "false" { return .json(await operation.currentReport().json) }
            return .operation(operation)
        }
    }
}

/// The response to an admin request.
package enum AdminResponse: Sendable {
    case json(JSONValue)
    case text([UInt8], contentType: String)
    /// The HTML page of the dashboard.
    case page([UInt8])
    /// A stream of progress lines. `filter` removes what the caller may not see.
    case operation(Job, filter: @Sendable (JSONValue) -> JSONValue = { $0 })
    case failure(status: Int, reason: String)
}

extension HTTPRequest {
    func number(_ name: String, defaultValue: Int, in range: ClosedRange<Int>) throws(AdminFailure) -> Int {
        guard let text = parameter(name) else { return defaultValue }
        guard let value = Int(text), range.contains(value) else {
            throw .invalid("\(name) must be a number from \(range.lowerBound) to \(range.upperBound), not \(text).")
        }
        return value
    }

    /// Returns a `true` or `false` parameter, or nil if it is absent.
    func boolean(_ name: String) throws(AdminFailure) -> Bool? {
        guard let text = parameter(name) else { return nil }
        guard let value = Bool(text.lowercased()) else { throw .invalid("\(name) must be true or false, not \(text).") }
        return value
    }

    /// Rejects empty filters of a deletion, such as an unset script variable: they would select everything.
    func refuseEmpty(_ names: String...) throws(AdminFailure) {
        guard let empty = query.first(where: { $0.value.isEmpty && names.contains($0.name) }) else { return }
        throw .invalid("The parameter \(empty.name) is empty: give it a value, or omit it.")
    }

    func refuseBody() throws(AdminFailure) {
        // Many HTTP clients send an empty JSON object with every POST.
        let content: [UInt8] = body.filter { !" \t\r\n".utf8.contains($0) }
        guard content.isEmpty || content.elementsEqual("{}".utf8) else {
            throw .invalid("\(path) takes no request body: put parameters in the query string.")
        }
    }

    /// Rejects input that a destructive route would ignore: without its filter, the request would affect too much.
    func refuseParameters(except names: String...) throws(AdminFailure) {
        try refuseBody()
        guard let other = query.first(where: { $0.name != "wait" && !names.contains($0.name) }) else { return }
        throw .invalid("\(path) has no parameter \(other.name): it takes \(names.joined(separator: ", ")).")
    }
}

/// Runs `body`, and converts any error to an `AdminFailure`.
func withAdminFailure<Value: Sendable>(
    _ body: () async throws -> Value
) async throws(AdminFailure) -> Value {
    do {
        return try await body()
    } catch let failure as AdminFailure {
        throw failure
    } catch {
        throw .unavailable(StorageFailure.message(error))
    }
}

extension JSONValue {
    static func big(_ value: UInt64) -> JSONValue { .number(String(value)) }
    static func big(_ value: Int64) -> JSONValue { .number(String(value)) }
}
