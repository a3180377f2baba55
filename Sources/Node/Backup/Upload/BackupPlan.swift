import AdminProtocol
import Cluster
import DataModel
import Primitives

/// Determines what a backup must contain at one epoch, and whether the nodes' parts cover it.
struct BackupPlan {
    let metadata: ClusterMetadata
    let startedMicroseconds: Int64
    let catalog: BackupCatalog
    let coverage: [BackupCoverage]
    /// For each node that is a replica of any table, its tokens by keyspace.
    private var owned: [NodeID: [String: TokenRanges]] = [:]

    /// How long a truncation may take to reach all nodes.
    static let truncationMicroseconds: Int64 = 60_000_000

    init(_ scope: BackupScope, in metadata: ClusterMetadata, startedMicroseconds: Int64) throws {
        let topology: Topology = Topology(metadata, local: .none)
        self.metadata = metadata
        self.startedMicroseconds = startedMicroseconds
        self.catalog = BackupCatalog(of: metadata, scope: scope)
        self.coverage = try catalog.schema.sortedKeyspaces.map { try BackupCoverage(of: $0, in: topology) }
        try catalog.require(scope)
        for keyspace in catalog.schema.sortedKeyspaces where !keyspace.tables.isEmpty {
            for member in metadata.members {
                let tokens: TokenRanges = try topology.tokens(of: member.id, in: keyspace)
                if !tokens.isEmpty { owned[member.id, default: [:]][keyspace.name] = tokens }
            }
        }
    }

    var replicas: [NodeID] { owned.keys.sorted() }

    func tokens(of node: NodeID, in keyspace: String) -> TokenRanges { owned[node]?[keyspace] ?? .none }

    /// Builds a node's order. For each table, it offers the node's part of the newest backup that has the table.
    func order(for node: NodeID, catalog object: BackupObject, earlier: [BackupManifest]) -> BackupOrder {
        var remainingScopes: Set<BackupScope> = Set(catalog.contents)
        var parts: [BackupObject] = []
        for manifest in earlier.reversed() where !remainingScopes.isDisjoint(with: manifest.contents) {
            guard let part = manifest.parts.first(where: { $0.node == node }) else { continue }
            parts.append(part.object)
            remainingScopes.subtract(manifest.contents)
        }
        return BackupOrder(placementEpoch: metadata.placementEpoch, catalog: object, earlier: parts)
    }

    /// Rejects ranges that changed owners without streaming: their replicas may count as complete and yet lack rows.
    func requireStreamedRanges(name: (NodeID) -> String) throws(BackupError) {
        let keyspaces: [String] = metadata.keyspacesWithData(among: catalog.schema.sortedKeyspaces.map(\.name))
        let topology: Topology = Topology(metadata, local: .none)
        for change in metadata.changes where change.mode != .strict && !change.handedOver.isEmpty {
            for (strategy, moved) in metadata.keyspaces(movedBy: change) where moved.contains(where: keyspaces.contains)
            {
                if topology.moves(of: change.id, strategy).flatMap(\.losers).allSatisfy({ $0 == change.departing }) {
                    continue
                }
                throw .unavailable("Ranges are changing owners without streaming. See 'nodetool ringchanges'.")
            }
        }
        for keyspace in keyspaces {
            let unstreamed: TokenRanges = metadata.handovers.unstreamed(of: keyspace)
            if unstreamed.isEmpty { continue }
            let owners: [String] = replicas.filter { !tokens(of: $0, in: keyspace).intersection(unstreamed).isEmpty }
                .map(name)
            let formerOwners: [String] = metadata.handovers.holders(of: keyspace).map(\.node).map(name)
            let recovery: String =
                owners.isEmpty
                ? "give the keyspace replicas with ALTER KEYSPACE"
                : "run 'nodetool rebuild' on \(owners.joined(separator: ", "))"
            throw .invalid(
                "Ranges of \(keyspace) changed owners without streaming, so a backup could lack rows that only their "
                    + "former owners have. To recover the rows, \(recovery). To discard them, run "
                    + "'nodetool cleanup --force \(keyspace)' on \(formerOwners.joined(separator: ", ")).")
        }
    }

    func requireCoverage(
        despite failures: [BackupError], _ replicaRanges: (TableDefinition) -> [TokenRanges]
    ) throws(BackupError) {
        for (keyspace, rule) in zip(catalog.schema.sortedKeyspaces, coverage) {
            for table in keyspace.backedUpTables {
                let uncovered: TokenRanges = rule.uncovered(by: replicaRanges(table))
                if uncovered.isEmpty { continue }
                throw .unavailable(
                    "Too few complete replicas of \(table.keyspace).\(table.name) can be backed up for "
                        + "\(uncovered.summary). \(failures.prefix(5).map(\.description).joined(separator: " ")) "
                        + "'nodetool status' shows the nodes that are down or incomplete.")
            }
        }
    }

    /// Rejects parts if some were captured before a truncation and others after it. Older stamps may differ, since a
    /// node does not know the truncations from before it joined.
    func requireNoTruncation(between parts: [BackupPart]) throws(BackupError) {
        for table in catalog.tables {
            let stamps: Set<Int64> = Set(parts.compactMap { $0.table(table.id)?.truncation })
            if stamps.count > 1,
                stamps.contains(where: { $0 > startedMicroseconds - BackupPlan.truncationMicroseconds })
            {
                throw .unavailable("The table \(table.keyspace).\(table.name) is being truncated.")
            }
        }
    }

    func warnings(after failures: [BackupError]) -> [String] {
        var warnings: [String] = failures.map(\.description)
        if !failures.isEmpty {
            warnings.append("The backup holds all writes acknowledged at QUORUM, but may lack writes at lower levels.")
        }
        return warnings
    }
}

/// The request that the driver of a backup sends to a node.
struct BackupOrder {
    let placementEpoch: UInt64
    let catalog: BackupObject
    /// The node's parts of earlier backups, newest first.
    let earlier: [BackupObject]
}

extension BackupOrder: Report {
    var json: JSONValue {
        .record([
            "placement_epoch": .integer(Int(clamping: placementEpoch)), "catalog": catalog.json,
            "earlier": .reports(earlier), "follows_hold": .boolean(true),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        placementEpoch = UInt64(clamping: try record.integer("placement_epoch"))
        catalog = try record.report("catalog")
        earlier = try record.reports("earlier", of: BackupObject.self)
    }
}
