/// Client operations on a row with one value. Every write and deletion has a unique, client-supplied timestamp, so the
/// newest version is known regardless of the nodes' clocks.
package enum RowAction: Sendable, Equatable, CustomStringConvertible {
    case write(value: Int64, timestamp: Int64)
    case delete(timestamp: Int64)
    case read

    /// The timestamp of the version that it creates; nil for a read.
    package var timestamp: Int64? {
        switch self {
        case .write(_, let timestamp), .delete(let timestamp): timestamp
        case .read: nil
        }
    }

    package var isDelete: Bool {
        if case .delete = self { true } else { false }
    }

    package var description: String {
        switch self {
        case .write(let value, let timestamp): "write \(value) at timestamp \(timestamp)"
        case .delete(let timestamp): "delete at timestamp \(timestamp)"
        case .read: "read"
        }
    }
}

/// The response that a client received.
package enum RowResult: Sendable, Equatable, CustomStringConvertible {
    case acknowledged
    case found(value: Int64, timestamp: Int64)
    case absent

    package var description: String {
        switch self {
        case .acknowledged: "acknowledged"
        case .found(let value, let timestamp): "\(value) of timestamp \(timestamp)"
        case .absent: "no row"
        }
    }
}

/// All operations at QUORUM on one row.
package typealias RowHistory = [Operation<RowAction, RowResult>]

/// The scope of a quorum: all replicas of the cluster, or those in one datacenter.
package enum ReadDomain: Hashable, Sendable {
    case cluster
    case datacenter(String)
}

extension RowHistory {
    /// Returns the history from the viewpoint of one domain. Writes whose quorums need not intersect the domain's
    /// become unknown, and reads of other domains are omitted.
    ///
    /// - Parameter domains: by operation number, the domains that are guaranteed to see a write, or that a read
    ///   queried.
    package func seen(by domain: ReadDomain, _ domains: [Int: Set<ReadDomain>]) -> RowHistory {
        compactMap { operation in
            if domains[operation.number]?.contains(domain) ?? false { return operation }
            if operation.action == .read { return nil }
            return Operation(
                number: operation.number, client: operation.client, node: operation.node, action: operation.action,
                invoked: operation.invoked)
        }
    }
}
