/// The responses that a loop is waiting for.
extension ShardMessages {
    package var outstandingCount: Int { requests.count }

    /// Calls `body` once, when a request is next sent while none is outstanding.
    package func onNextWait(_ body: @escaping () -> Void) { requests.waitBegan = body }

    /// Reports since when reads and writes have been waiting for each node, in monotonic nanoseconds.
    package func oldestWaits(sentBefore limit: UInt64, _ report: (NodeID, WaitingOperation, _ sent: UInt64) -> Void) {
        requests.oldestWaits(sentBefore: limit) { link, operation, sent in
            if let peer = links[link]?.peer { report(peer, operation, sent) }
        }
    }
}
