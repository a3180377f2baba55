package import CQL
import Storage

/// Converts storage errors to client errors.
package enum StorageFailure {
    package static func message(_ error: any Error) -> String { "\(error)" }

    /// The error for a client whose request failed with `error`.
    package static func cqlError(_ error: any Error) -> CQLError {
        switch error {
        case let clientError as CQLError: return clientError
        case let failure as ProtocolError: return .protocolError(message: failure.message)
        case let failure as StorageError:
            switch failure {
            case .overloaded: return .overloaded(message: "The node is overloaded: \(message(failure))")
            case .tooLarge(let byteCount, let limit):
                return .invalid(message: "Rejected an oversized mutation (\(byteCount)/\(limit))")
            case .outOfSpace, .logFailed:
                return .serverError(message: "The write was refused: \(message(failure))")
            default: return .serverError(message: message(failure))
            }
        default: return .serverError(message: "\(error)")
        }
    }
}
