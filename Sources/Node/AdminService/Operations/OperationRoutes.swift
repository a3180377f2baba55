import AdminProtocol
import DataModel
import Environment

/// Lists and stops long-running operations.
struct OperationRoutes: Sendable {
    let operations: Operations

    var routes: [AdminRoute] {
        [
            .get("/operations") { (request) throws(AdminFailure) in
                if let id = request.parameter("id") {
                    guard let operation = self.operations.find(id) else {
                        throw .invalid("There is no operation \(id).")
                    }
                    return await operation.currentReport().json
                }
                var all: [JSONValue] = []
                for operation in self.operations.known { all.append(await operation.currentReport().json) }
                return .record(["operations": .array(all)])
            },
            .change("/operations/stop") { (request) throws(AdminFailure) in
                guard let id = request.parameter("id"), let operation = self.operations.find(id) else {
                    throw .invalid("There is no operation \(request.parameter("id") ?? "without an id").")
                }
                try await withAdminFailure { try await operation.stop() }
            },
        ]
    }
}
