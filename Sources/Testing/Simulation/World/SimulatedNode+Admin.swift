import AdminProtocol
import DataModel
import Environment
import SimulatedHost

/// Why a request to an admin port did not succeed.
package struct AdminRequestFailure: Error, CustomStringConvertible {
    package let description: String
}

/// The admin port of a node, as `nodetool` on the node's machine uses it.
extension SimulatedNode {
    package enum AdminMethod: Sendable {
        case get
        case post
        /// A POST that starts an operation and waits for it to finish.
        case work
    }

    private static let adminPort: UInt16 = 7_199
    private static let adminTimeoutMilliseconds = 100_000

    /// Sends a request and discards the response.
    package func command(
        _ method: AdminMethod, _ path: String, _ parameters: [(String, String)] = [], from clients: SimulatedClients
    ) async throws {
        _ = try await request(method, path, parameters, from: clients)
    }

    /// Sends a request and returns the response, or the result of the operation.
    ///
    /// The request runs in the background, because a wait on a machine never returns once its process has terminated.
    ///
    /// - Throws: `AdminRequestFailure`, also if the process terminates or the operation times out.
    func request(
        _ method: AdminMethod, _ path: String, _ parameters: [(String, String)] = [], from clients: SimulatedClients
    ) async throws -> JSONValue {
        let subject = "\(path) on \(machine.name)"
        guard let process = running else { throw AdminRequestFailure(description: "\(subject): the node is down") }
        let admin = AdminClient("127.0.0.1", port: SimulatedNode.adminPort, host: machine.host)
        let query: [HTTPRequest.Parameter] = parameters.map { HTTPRequest.Parameter($0.0, $0.1) }
        let call = AdminCall()
        clients.host.background.run("ask an admin port", on: clients.host.loops[0]) {
            await call.run(method, path, query, admin)
        }
        var waitedMilliseconds = 0
        while call.answer == nil, call.failure == nil, waitedMilliseconds < SimulatedNode.adminTimeoutMilliseconds {
            guard running === process else { throw AdminRequestFailure(description: "\(subject): the process ended") }
            let pause: Int = min(200, max(5, waitedMilliseconds))
            try await clients.sleep(for: .milliseconds(pause))
            waitedMilliseconds += pause
        }
        if let answer = call.answer { return answer }
        throw AdminRequestFailure(
            description: "\(subject): \(call.failure ?? "it does not end, and reports: \(call.activity ?? "nothing")")")
    }
}

/// One admin request and its state so far.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
private final class AdminCall: @unchecked Sendable {
    private(set) var answer: JSONValue?
    private(set) var failure: String?
    private(set) var activity: String?

    func run(
        _ method: SimulatedNode.AdminMethod, _ path: String, _ query: [HTTPRequest.Parameter], _ admin: AdminClient
    ) async {
        do {
            switch method {
            case .get: answer = try await admin.get(path, query, as: AnyReport.self).json
            case .post: answer = try await admin.post(path, query)
            case .work:
                let report: OperationReport = try await admin.operate(
                    path, query, onProgress: { [self] in activity = $0.activity })
                if report.state == .done { answer = report.result } else { failure = report.reason ?? "stopped" }
            }
        } catch { failure = "\(error)" }
    }
}

private struct AnyReport: Report {
    let json: JSONValue
}
