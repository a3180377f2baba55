package import AdminProtocol
import Cluster
package import DataModel
import Environment

/// Why a backup command or job cannot continue.
package struct BackupError: Error, Equatable, Sendable, CustomStringConvertible {
    package enum Kind: String, Sendable {
        /// Retrying cannot help until the request or the configuration changes.
        case invalid
        /// Another attempt may succeed.
        case unavailable
        /// An object is missing or corrupt.
        case corrupt
    }

    package let kind: Kind
    package let description: String

    package static func invalid(_ text: String) -> BackupError { BackupError(kind: .invalid, description: text) }
    package static func unavailable(_ text: String) -> BackupError {
        BackupError(kind: .unavailable, description: text)
    }
    package static func corrupt(_ text: String) -> BackupError { BackupError(kind: .corrupt, description: text) }
}

extension BackupError {
    package init(_ error: any Error) {
        switch error {
        case let known as BackupError: self = known
        case ObjectStoreError.notFound, is MalformedReport: self = .corrupt("\(error)")
        case ObjectStoreError.refused(let reason): self = .invalid(reason)
        case MetadataFailure.tooLarge: self = .invalid("\(error).")
        case is LockedObject: self = .invalid("\(error)")
        case is CancellationError: self = .unavailable("The work was interrupted.")
        default: self = .unavailable("\(error)")
        }
    }
}

extension BackupError: Report {
    package var json: JSONValue {
        .record([
            "kind": .string(kind.rawValue), "description": .string(description),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        kind = try record.choice("kind")
        description = try record.text("description")
    }
}
