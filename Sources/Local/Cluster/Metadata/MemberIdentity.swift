package import Environment

/// The properties of this node that go into its member entry.
package struct MemberIdentity: Sendable {
    package var id: NodeID
    package var clusterName: String
    package var internode: SocketAddress
    package var native: SocketAddress
    package var datacenter: String
    package var rack: String
    /// The local node. Its tokens are used only if it founds the cluster. A joining node is allocated new ones.
    package var node: LocalNode
    package var releaseVersion: String
    /// The newest format version that this node supports. It founds clusters with it, and rejects newer ones.
    package var formats: FormatVersion
    /// The name that the operator gave the node, or empty.
    package var name: String

    package init(
        _ node: LocalNode, internode: SocketAddress, native: SocketAddress, releaseVersion: String,
        formats: FormatVersion = .newest, name: String = ""
    ) {
        self.name = name
        self.formats = formats
        self.id = NodeID(node.hostID)
        self.clusterName = node.clusterName
        self.internode = internode
        self.native = native
        self.datacenter = node.dataCenter
        self.rack = node.rack
        self.node = node
        self.releaseVersion = releaseVersion
    }
}
