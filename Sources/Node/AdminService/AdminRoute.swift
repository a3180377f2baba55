package import Administration
package import DataModel
import NodeCore
import Query
import Storage

/// Something that operators can ask at one path.
package struct AdminRoute: Sendable {
    package enum Method: String, Sendable {
        /// For looking; HEAD comes with it.
        case get = "GET"
        /// For changing.
        case post = "POST"
    }

    package let method: Method
    package let path: String
    let answer: @Sendable (HTTPRequest, AdminCaller) async throws(AdminFailure) -> AdminAnswer

    package init(
        _ method: Method, _ path: String,
        _ answer: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> AdminAnswer
    ) {
        self.method = method
        self.path = path
        self.answer = { (request, _) throws(AdminFailure) in try await answer(request) }
    }

    /// A path whose answer depends on who asks.
    init(
        _ method: Method, _ path: String,
        forCaller answer: @escaping @Sendable (HTTPRequest, AdminCaller) async throws(AdminFailure) -> AdminAnswer
    ) {
        self.method = method
        self.path = path
        self.answer = answer
    }

    /// A path that answers with JSON.
    static func get(
        _ path: String, _ answer: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> JSONValue
    ) -> AdminRoute {
        AdminRoute(.get, path) { (request) throws(AdminFailure) in .json(try await answer(request)) }
    }

    /// A path that changes something, and answers with nothing but that it is done.
    static func change(
        _ path: String, _ change: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> Void
    ) -> AdminRoute {
        AdminRoute(.post, path) { (request) throws(AdminFailure) in
            try await change(request)
            return .json(.object([]))
        }
    }

    /// A path that changes something, and answers with what that has come to.
    static func post(
        _ path: String, _ answer: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> JSONValue
    ) -> AdminRoute {
        AdminRoute(.post, path) { (request) throws(AdminFailure) in .json(try await answer(request)) }
    }

    /// A path that begins work which takes long. The answer is a line of JSON from time to time that says how far it is,
    /// and one that says how it has ended; with `wait=false` it is the first of them alone. The work goes on when the
    /// connection ends.
    static func work(
        _ path: String, _ begin: @escaping @Sendable (HTTPRequest) async throws(AdminFailure) -> Operation
    ) -> AdminRoute {
        AdminRoute(.post, path) { (request) throws(AdminFailure) in
            let operation: Operation = try await begin(request)
            if request.parameter("wait") == "false" { return .json(await operation.present().json) }
            return .operation(operation)
        }
    }
}

/// What an operator gets.
package enum AdminAnswer: Sendable {
    case json(JSONValue)
    case text([UInt8], contentType: String)
    /// The page for people.
    case page([UInt8])
    /// Lines that tell how far the work is.
    case operation(Operation)
    /// Nothing that was asked for.
    case failure(status: Int, reason: String)
}

extension HTTPRequest {
    /// A parameter that is a number; the usual one when it is not given.
    func number(_ name: String, usual: Int, in range: ClosedRange<Int>) throws(AdminFailure) -> Int {
        guard let text = parameter(name) else { return usual }
        guard let value = Int(text), range.contains(value) else {
            throw .invalid("\(name) must be a number from \(range.lowerBound) to \(range.upperBound), not \(text).")
        }
        return value
    }

    /// A parameter that is `true` or `false`; nil when it is not given.
    func boolean(_ name: String) throws(AdminFailure) -> Bool? {
        guard let text = parameter(name) else { return nil }
        guard let value = Bool(text.lowercased()) else { throw .invalid("\(name) must be true or false, not \(text).") }
        return value
    }

    /// Refuses empty filters of a deletion, such as an unset variable of a script: they would select everything.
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

    /// Refuses what a destructive route would ignore: without its filter, the request would affect more than was meant.
    func refuseParameters(except names: String...) throws(AdminFailure) {
        try refuseBody()
        guard let other = query.first(where: { $0.name != "wait" && !names.contains($0.name) }) else { return }
        throw .invalid("\(path) has no parameter \(other.name): it takes \(names.joined(separator: ", ")).")
    }
}

/// Carries something out, with what goes wrong in words.
func carryOut<Value: Sendable>(
    _ body: () async throws -> Value
) async throws(AdminFailure) -> Value {
    do {
        return try await body()
    } catch let failure as AdminFailure {
        throw failure
    } catch {
        throw .unavailable(StorageFailure.words(error))
    }
}

extension JSONValue {
    static func big(_ value: UInt64) -> JSONValue { .number(String(value)) }
    static func big(_ value: Int64) -> JSONValue { .number(String(value)) }
}
