package import DataModel

/// Why a node rejects an admin request.
package enum AdminFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// The request is invalid, for example because of an unknown keyspace, table or node, or a malformed key.
    case invalid(String)
    /// The request cannot be carried out now.
    case unavailable(String)
    /// The caller's role lacks a permission.
    case forbidden(String)

    package var reason: String {
        switch self {
        case .invalid(let reason), .unavailable(let reason), .forbidden(let reason): reason
        }
    }

    package var description: String { reason }
}

/// The JSON representation of a failure.
package struct FailureReport: Report {
    package var reason: String

    package init(reason: String) {
        self.reason = reason
    }

    package init(json: JSONValue) throws(MalformedReport) {
        self.init(reason: try JSONRecord(json).text("error"))
    }

    package var json: JSONValue { .record(["error": .string(reason)]) }
}
