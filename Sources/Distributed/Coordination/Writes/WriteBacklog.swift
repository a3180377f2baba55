import Cluster
import Primitives

/// One shard's writes whose clients have their responses, and that are kept for replicas which have not acknowledged them.
///
/// Each peer has its own limit (`PeerLink.backlogByteCount`), above which it gets hints instead of further writes. A lagging
/// replica or region therefore costs bounded memory, and does not delay clients that do not need it.
///
/// Hot: twice per write to more than one replica.
struct WriteBacklog {
    private(set) var count = 0
    private(set) var byteCount = 0
    private let limitPerPeer: Int

    /// The memory of a write besides its mutation.
    static var overheadByteCount: Int { 512 }

    init(limitPerPeer: Int) { self.limitPerPeer = limitPerPeer }

    mutating func add(byteCount: Int) {
        count &+= 1
        self.byteCount &+= byteCount
    }

    mutating func remove(byteCount: Int) {
        count &-= 1
        self.byteCount &-= byteCount
        invariant(
            count > 0 ? self.byteCount > 0 : self.byteCount == 0, "a write leaves the backlog at the size that it had")
    }

    /// Whether any peer can be above its limit.
    func isLarge(_ view: ClusterView) -> Bool { byteCount > limitPerPeer || count > 1_024 && view.messages.isCrowded }

    /// When many peers lag, as in a slow region, each gets less, so that the total does not grow with the cluster. Small
    /// writes run out of request slots before bytes, and requests to healthy peers need those slots too.
    func isFull(_ link: PeerLink, _ view: ClusterView) -> Bool {
        link.backlogByteCount > (byteCount > 4 * limitPerPeer ? limitPerPeer / 64 : limitPerPeer)
            || view.messages.isCrowded && link.backlogByteCount > 64 * WriteBacklog.overheadByteCount
    }
}
