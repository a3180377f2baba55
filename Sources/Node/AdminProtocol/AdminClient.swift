package import DataModel
package import Environment

/// Why a request to a node's admin port failed.
package enum AdminClientError: Error, Equatable, Sendable {
    case unknownHost(String)
    case refused(host: String, port: UInt16)
    case timedOut(host: String, port: UInt16)
    /// The node failed TLS verification, or does not support TLS.
    case insecure(host: String, port: UInt16, SecurityFault)
    /// The server closed the connection without a response, as a TLS port does with plaintext clients.
    case noResponse(host: String, port: UInt16)
    /// The server is not the admin port of a node.
    case notAdmin(host: String, port: UInt16, reason: String)
    /// The node requires credentials, or has rejected them.
    case unauthorized(String)
    /// The node rejected the request as invalid.
    case invalid(String)
    /// The node could not carry out the request.
    case failed(String)
}

extension AdminClientError: CustomStringConvertible {
    /// A message for the user.
    package var description: String {
        switch self {
        case .unknownHost(let name): "The host \(name) is not known."
        case .refused(let host, let port):
            "Failed to connect to \(host):\(port): connection refused; is the node running, and is that its admin port?"
        case .timedOut(let host, let port): "The node at \(host):\(port) is not responding."
        case .noResponse(let host, let port): "The node at \(host):\(port) closed the connection without a response."
        case .insecure(let host, let port, let fault): "No connection to \(host):\(port): \(fault)."
        case .notAdmin(let host, let port, let reason):
            "\(host):\(port) is not a node's admin port. \(reason)"
        case .unauthorized(let reason), .invalid(let reason), .failed(let reason): reason
        }
    }
}

/// A client for a node's admin port. It uses one connection per request.
package struct AdminClient: Sendable {
    package let host: Host
    private let name: String
    private let port: UInt16
    private let timeout: Duration
    private let credentials: Credentials?
    private let security: (any TransportSecurity)?

    /// A user name and password.
    package struct Credentials: Sendable, Equatable, CustomStringConvertible, CustomDebugStringConvertible,
        CustomReflectable
    {
        package var user: String
        package var password: String

        package init(user: String, password: String) {
            self.user = user
            self.password = password
        }

        /// Omits the password, so that printing the value cannot leak it.
        package var description: String { "the credentials of \(user)" }
        package var debugDescription: String { description }
        package var customMirror: Mirror { Mirror(self, children: ["user": user]) }
    }

    /// - Parameter security: the TLS configuration, created by the network of `host`, or nil for plaintext.
    package init(
        _ name: String, port: UInt16, timeout: Duration = .seconds(10), credentials: Credentials? = nil,
        security: (any TransportSecurity)? = nil, host: Host
    ) {
        self.host = host
        self.name = name
        self.port = port
        self.timeout = timeout
        self.credentials = credentials
        self.security = security
    }

    package func get<Answer: Report>(
        _ path: String, _ query: [HTTPRequest.Parameter] = [], as type: Answer.Type
    ) async throws(AdminClientError) -> Answer {
        let json: JSONValue = try await requestJSON("GET", path, query)
        do throws(MalformedReport) {
            return try Answer(json: json)
        } catch {
            throw .notAdmin(host: name, port: port, reason: error.description)
        }
    }

    /// Returns a client for the same node with another timeout, for slow requests.
    package func withTimeout(for timeout: Duration) -> AdminClient {
        AdminClient(name, port: port, timeout: timeout, credentials: credentials, security: security, host: host)
    }

    @discardableResult
    package func post(
        _ path: String, _ query: [HTTPRequest.Parameter] = []
    ) async throws(AdminClientError) -> JSONValue {
        try await requestJSON("POST", path, query)
    }

    /// Runs a long operation on the node.
    ///
    /// - Parameters:
    ///   - onProgress: called with each progress report, on a loop of the host.
    ///   - shouldStopWaiting: whether the caller can stop waiting after this report. The operation keeps running.
    /// - Returns: the final report, or the one that satisfied `shouldStopWaiting`.
    /// - Throws: also if the connection closes before the operation finishes. The operation keeps running.
    package func operate(
        _ path: String, _ query: [HTTPRequest.Parameter],
        onProgress: @escaping @Sendable (OperationReport) -> Void,
        shouldStopWaiting: @escaping @Sendable (OperationReport) -> Bool = { _ in false }
    ) async throws(AdminClientError) -> OperationReport {
        let last = LastReport()
        let outcome: AdminExchange.Outcome = try await exchange(
            request("POST", path, query), idleTimeout: .seconds(30)
        ) {
            guard let report = try? OperationReport(json: $0) else { return true }
            last.update(report)
            onProgress(report)
            return !shouldStopWaiting(report)
        }
        if case .ended = outcome {
            if let report = last.report, report.state != .running || shouldStopWaiting(report) { return report }
            throw .failed(
                "The connection closed before the operation finished; 'nodetool operations' shows its progress.")
        }
        let json: JSONValue = try decodeResponse(outcome)
        guard let report = try? OperationReport(json: json) else {
            throw .notAdmin(host: name, port: port, reason: "The response is not an operation.")
        }
        return report
    }

    /// The latest report. `Sendable` is unchecked because it is written on one loop and read only after the request
    /// ends.
    private final class LastReport: @unchecked Sendable {
        private(set) var report: OperationReport?
        func update(_ report: OperationReport) { self.report = report }
    }

    private func addresses() async throws(AdminClientError) -> [SocketAddress] {
        do throws(NetworkError) {
            return try await host.network.resolve(name, port: port)
        } catch {
            throw .unknownHost(name)
        }
    }

    private func request(_ method: String, _ path: String, _ query: [HTTPRequest.Parameter]) -> HTTPRequest {
        var headers = [HTTPRequest.Parameter("Accept", "application/json")]
        if let credentials {
            headers.append(HTTPRequest.Parameter("Authorization", BasicCredentials.header(credentials)))
        }
        return HTTPRequest(method: method, path: path, query: query, headers: headers, keepsConnection: false)
    }

    private func requestJSON(
        _ method: String, _ path: String, _ query: [HTTPRequest.Parameter]
    ) async throws(AdminClientError) -> JSONValue {
        try decodeResponse(try await exchange(request(method, path, query), idleTimeout: timeout, onLine: nil))
    }

    /// Posts JSON to any HTTP server, and returns the response regardless of its status.
    package func send(
        _ body: [UInt8], to path: String, query: [HTTPRequest.Parameter] = []
    ) async throws(AdminClientError) -> HTTPResponse {
        var message: HTTPRequest = request("POST", path, query)
        message.headers.append(HTTPRequest.Parameter("Content-Type", "application/json"))
        message.body = body
        // Proxies route by the name in the URI (RFC 9110, section 7.2).
        let authority: String = name.contains(":") ? "[\(name)]:\(port)" : "\(name):\(port)"
        switch try await exchange(message, authority: authority, idleTimeout: timeout, onLine: nil) {
        case .response(let response): return response
        case .timedOut: throw .timedOut(host: name, port: port)
        default: throw .notAdmin(host: name, port: port, reason: "The response is not valid HTTP.")
        }
    }

    /// - Parameters:
    ///   - authority: the Host header, or nil to use the address, which an admin port without passwords requires.
    ///   - idleTimeout: the maximum time without any data from the node.
    ///   - onLine: called with each line of a streamed response, and returns whether to continue. Nil for other
    ///     responses.
    private func exchange(
        _ request: HTTPRequest, authority: String? = nil, idleTimeout: Duration,
        onLine: (@Sendable (JSONValue) -> Bool)?
    ) async throws(AdminClientError) -> AdminExchange.Outcome {
        var request: HTTPRequest = request
        if request.body.isEmpty { try FormBody.moveLongQuery(of: &request) }
        var failure: AdminClientError = .unknownHost(name)
        // A name may resolve to both IPv4 and IPv6 addresses while the node listens on only one of them.
        for address in try await addresses() {
            let loop: any Loop = host.loops[0]
            let adminExchange = AdminExchange(
                request.bytes(authority: authority ?? address.description), on: loop, idleTimeout: idleTimeout,
                onLine: onLine)
            do throws(AdminClientError) {
                try await connect(adminExchange, to: address, on: loop)
            } catch {
                guard case .refused = error else { throw error }
                failure = error
                continue
            }
            return await withUnsafeContinuation { continuation in loop.execute { adminExchange.wait(continuation) } }
        }
        throw failure
    }

    private func connect(
        _ adminExchange: AdminExchange, to address: SocketAddress, on loop: any Loop
    ) async throws(AdminClientError) {
        do throws(NetworkError) {
            _ = try await host.network.connect(to: address, on: loop, security: security, timeout: timeout) {
                adminExchange
            }
        } catch {
            switch error {
            case .timedOut: throw .timedOut(host: name, port: port)
            case .insecure(let fault): throw .insecure(host: name, port: port, fault)
            default: throw .refused(host: name, port: port)
            }
        }
    }

    private func decodeResponse(_ outcome: AdminExchange.Outcome) throws(AdminClientError) -> JSONValue {
        let response: HTTPResponse
        switch outcome {
        case .response(let whole): response = whole
        case .ended: throw .notAdmin(host: name, port: port, reason: "The response is an unexpected stream.")
        case .timedOut: throw .timedOut(host: name, port: port)
        case .noResponse: throw .noResponse(host: name, port: port)
        case .malformed(let reason): throw .notAdmin(host: name, port: port, reason: reason)
        }
        let json: JSONValue
        do throws(InvalidValue) {
            json = try JSONValue(parsing: String(decoding: response.body, as: UTF8.self))
        } catch {
            throw .notAdmin(host: name, port: port, reason: "The response is not JSON.")
        }
        if response.status == 200 { return json }
        guard let reason = try? FailureReport(json: json).reason else {
            throw .notAdmin(host: name, port: port, reason: "The response has status \(response.status).")
        }
        if response.status == 401 { throw .unauthorized(reason) }
        // A node that is not ready yet supplies its own message.
        throw response.status < 500 ? .invalid(reason) : .failed(reason)
    }
}
