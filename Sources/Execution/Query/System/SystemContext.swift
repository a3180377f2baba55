package import CQL
package import DataModel
package import Primitives

/// The input of the computed tables: a snapshot of the node's state and of its view of the cluster.
package struct SystemContext: Sendable {
    /// Includes the system keyspaces.
    package var schema: Schema
    package var local: LocalNodeDescription
    package var peers: [PeerDescription]
    package var settings: [String: String]
    package var clients: [ClientDescription]
    package var sizeEstimates: [SizeEstimate]
    /// The rows of the live view that is being read.
    package var live: [NodeStateTables.Row] = []
    package var access = AccessRules()

    package init(
        schema: Schema, local: LocalNodeDescription, peers: [PeerDescription] = [], settings: [String: String] = [:],
        clients: [ClientDescription] = [], sizeEstimates: [SizeEstimate] = []
    ) {
        self.schema = schema
        self.local = local
        self.peers = peers
        self.settings = settings
        self.clients = clients
        self.sizeEstimates = sizeEstimates
    }
}

/// This node, as `system.local` shows it.
package struct LocalNodeDescription: Sendable, Hashable {
    package var hostID: UUID
    package var clusterName: String
    package var dataCenter: String
    package var rack: String
    package var tokens: [Token]
    /// The gossip generation: the startup time in seconds since 1970, and greater than that of any earlier start.
    package var generation: Int32
    /// Where other nodes reach this one.
    package var broadcast: InetEndpoint
    /// Where this node listens for other nodes.
    package var listen: InetEndpoint
    /// Where clients reach this node.
    package var native: InetEndpoint
    /// `COMPLETED` once the node has its data.
    package var bootstrapState: String = "COMPLETED"
    /// When tables were last truncated on this node, in microseconds since 1970.
    package var truncations: [UUID: Int64] = [:]

    package init(
        hostID: UUID, clusterName: String, dataCenter: String, rack: String, tokens: [Token], generation: Int32,
        broadcast: InetEndpoint, listen: InetEndpoint, native: InetEndpoint
    ) {
        self.hostID = hostID
        self.clusterName = clusterName
        self.dataCenter = dataCenter
        self.rack = rack
        self.tokens = tokens
        self.generation = generation
        self.broadcast = broadcast
        self.listen = listen
        self.native = native
    }
}

/// A peer, as `system.peers_v2` shows it.
package struct PeerDescription: Sendable, Hashable {
    package var hostID: UUID
    package var dataCenter: String
    package var rack: String
    package var tokens: [Token]
    package var releaseVersion: String
    package var schemaVersion: UUID
    package var broadcast: InetEndpoint
    package var native: InetEndpoint
    /// The address at which this node prefers to reach it, if that differs from its broadcast address.
    package var preferred: InetEndpoint?

    package init(
        hostID: UUID, dataCenter: String, rack: String, tokens: [Token], releaseVersion: String, schemaVersion: UUID,
        broadcast: InetEndpoint, native: InetEndpoint, preferred: InetEndpoint? = nil
    ) {
        self.hostID = hostID
        self.dataCenter = dataCenter
        self.rack = rack
        self.tokens = tokens
        self.releaseVersion = releaseVersion
        self.schemaVersion = schemaVersion
        self.broadcast = broadcast
        self.native = native
        self.preferred = preferred
    }
}

/// A client connection, as `system_views.clients` shows it.
package struct ClientDescription: Sendable, Hashable {
    package var endpoint: InetEndpoint
    package var hostname: String?
    package var username: String?
    /// `ready` once the client is past STARTUP.
    package var connectionStage: String
    package var protocolVersion: Int32
    /// The options of the client's STARTUP message.
    package var options: [String: String]
    package var requestCount: Int64
    package var isEncrypted: Bool
    package var encryptionProtocol: String?
    package var cipherSuite: String?
    package var keyspace: String?

    package init(
        endpoint: InetEndpoint, hostname: String? = nil, username: String? = nil, connectionStage: String = "ready",
        protocolVersion: Int32, options: [String: String] = [:], requestCount: Int64 = 0, isEncrypted: Bool = false,
        encryptionProtocol: String? = nil, cipherSuite: String? = nil, keyspace: String? = nil
    ) {
        self.endpoint = endpoint
        self.hostname = hostname
        self.username = username
        self.connectionStage = connectionStage
        self.protocolVersion = protocolVersion
        self.options = options
        self.requestCount = requestCount
        self.isEncrypted = isEncrypted
        self.encryptionProtocol = encryptionProtocol
        self.cipherSuite = cipherSuite
        self.keyspace = keyspace
    }
}

/// The estimated size of a table in one token range.
package struct SizeEstimate: Sendable, Hashable {
    package enum RangeType: String, Sendable {
        /// A range of the ring whose first replica is this node.
        case primary
        /// A range that ends at a token of this node, on a ring of only the nodes of its datacenter.
        case localPrimary = "local_primary"
    }

    package var keyspace: String
    package var table: String
    package var rangeType: RangeType
    /// Exclusive.
    package var rangeStart: Token
    package var rangeEnd: Token
    package var meanPartitionByteCount: Int64
    package var partitionCount: Int64

    package init(
        keyspace: String, table: String, rangeType: RangeType, rangeStart: Token, rangeEnd: Token,
        meanPartitionByteCount: Int64, partitionCount: Int64
    ) {
        self.keyspace = keyspace
        self.table = table
        self.rangeType = rangeType
        self.rangeStart = rangeStart
        self.rangeEnd = rangeEnd
        self.meanPartitionByteCount = meanPartitionByteCount
        self.partitionCount = partitionCount
    }
}
