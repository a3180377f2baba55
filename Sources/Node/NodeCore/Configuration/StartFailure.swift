import Environment
import Query
import Storage

/// Explains to the operator why a node did not start.
package enum StartFailure {
    /// Returns a message that says what is wrong, where, and how to fix it if that is known.
    package static func message(_ error: any Error) -> String {
        switch error {
        case DiskError.locked(let path), StorageError.disk(.locked(let path)):
            return
                "The directory \(path) is in use by another process, possibly another node; choose another with "
                + "data_file_directories (--data-dir)."
        case DiskError.alreadyExists(let path):
            return "The path \(path) is a file, not a directory; choose another with data_file_directories "
                + "(--data-dir)."
        case NetworkError.failed(13, _):
            return "Permission denied to listen on a port: ports below 1024 require CAP_NET_BIND_SERVICE. Grant it, "
                + "or change native_transport_port, storage_port or admin_port."
        case DiskError.outOfSpace(let path), StorageError.outOfSpace(let path):
            return "No space is left for \(path)."
        case StorageError.damaged(let file, _, _):
            let summary = "Stored data cannot be read: \(error)."
            guard let name = file.split(separator: "/").last, name.hasPrefix("commitlog-") else { return summary }
            return summary
                + " To start without the lost data, start once with --set commit_failure_policy=ignore, then repair."
        case NetworkError.addressInUse(let address):
            return "The address \(address) is in use, possibly by another node. For clients, choose another with "
                + "rpc_address and native_transport_port."
        case NetworkError.failed(99, _):
            return "A listen address does not belong to this machine: check listen_address and rpc_address."
        default:
            let summary: String = StorageFailure.message(error)
            return summary.hasSuffix(".") ? summary : "\(summary.prefix(1).uppercased())\(summary.dropFirst())."
        }
    }
}
