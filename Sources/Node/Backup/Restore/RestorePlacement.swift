import Cluster
import DataModel

/// Determines which node must load which tokens of a restore, for one version of the metadata. A pure value.
struct RestorePlacement {
    /// Tokens by keyspace.
    typealias Share = [String: TokenRanges]

    private let keyspaces: [KeyspaceDefinition]
    private let topology: Topology
    private(set) var shares: [NodeID: Share] = [:]

    /// Fails while replicas are changing, because streaming does not see staging tables.
    init?(_ staged: RestoredSchema, in metadata: ClusterMetadata) throws {
        let keyspaces: [KeyspaceDefinition] = staged.schema.sortedKeyspaces.filter { !$0.tables.isEmpty }
        guard metadata.changes.allSatisfy({ $0.kind == .replication }),
            !keyspaces.contains(where: { metadata.isChangingReplication(of: $0.name) })
        else { return nil }
        self.keyspaces = keyspaces
        self.topology = Topology(metadata, local: .none)
        for keyspace in keyspaces {
            for node in topology.owners.map(\.id) {
                let tokens: TokenRanges = try topology.tokens(of: node, in: keyspace)
                if !tokens.isEmpty { shares[node, default: [:]][keyspace.name] = tokens }
            }
        }
    }

    /// The replicas that lack some of their tokens, ascending.
    func unloaded(after loaded: [NodeID: Share]) -> [NodeID] {
        shares.filter { node, share in
            share.contains { !$0.value.subtracting(loaded[node]?[$0.key] ?? TokenRanges.none).isEmpty }
        }.keys.sorted()
    }

    /// Divides the downloads among some of the replicas. A finished replica stands for all copies of its ranges.
    func division(among nodes: Set<NodeID>, finished: Set<NodeID>) throws -> DownloadDivision {
        var division: DownloadDivision = DownloadDivision()
        for keyspace in keyspaces {
            let ranges: [PlacedRange] = try topology.placement(
                forKeyspace: keyspace.name, replication: keyspace.replication
            ).ranges
            let grouped: [[NodeID]: [PlacedRange]] = Dictionary(grouping: ranges) {
                $0.replicas.natural.first(where: finished.contains).map { [$0] }
                    ?? $0.replicas.natural.filter(nodes.contains).sorted()
            }
            for (replicas, ranges) in grouped.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) })
            where !replicas.isEmpty {
                division.groups.append(
                    DownloadDivision.Group(
                        keyspace: keyspace.name, tokens: TokenRanges(ranges.map(\.range)), nodes: replicas))
            }
        }
        return division
    }

    /// - Throws: if some token has no replica outside `absent`.
    func requireReplicas(without absent: [NodeID], name: (NodeID) -> String) throws {
        for keyspace in keyspaces {
            let placement: Placement = try topology.placement(
                forKeyspace: keyspace.name, replication: keyspace.replication)
            for replicas in placement.distinctSets.map(\.natural) where replicas.allSatisfy(absent.contains) {
                if replicas.isEmpty {
                    throw BackupError.invalid("The keyspace \(keyspace.name) has no replicas. Check its replication.")
                }
                throw BackupError.unavailable(
                    "All replicas of a token range of \(keyspace.name) are down. Start or replace one of them: "
                        + "\(replicas.map(name).joined(separator: ", ")).")
            }
        }
    }
}
