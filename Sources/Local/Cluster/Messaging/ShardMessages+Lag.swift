import Environment

/// Postpones requests that were routed at a metadata epoch that this node has not applied yet.
///
/// A lagging node may still have the rows of a table that was dropped and recreated with the same ID, or may not know
/// that it has missed ranges. It therefore catches up before it responds.
extension ShardMessages {
    private static let catchUpTimeout: Duration = .seconds(1)

    /// Cold: returns true if the request now waits for the epoch in its header, or has been rejected.
    @inline(never)
    func postponeIfBehind(
        _ header: MessageHeader, _ body: UnsafeRawBufferPointer, _ link: PeerLink, _ replyAddress: ReplyAddress
    )
        -> Bool
    {
        guard let applied else { return false }
        appliedEpoch = applied.epoch
        guard header.epoch > appliedEpoch, Verb(rawValue: header.verbNumber)?.waitsForPlacement == true else {
            return false
        }
        guard beginHandling(body.count, link) else {
            fail(
                replyAddress, code: TransportFailure.overloaded,
                reason: "This node is catching up with the cluster metadata")
            return true
        }
        let bytes = [UInt8](body)
        context.host.background.run("request that waits for metadata", on: loop) { [self] in
            let isReached: Bool = await applied.wait(for: header.epoch, within: ShardMessages.catchUpTimeout, on: loop)
            endHandling(bytes.count, link)
            if isStopped { return }
            guard isReached else {
                return fail(
                    replyAddress, code: TransportFailure.handlerFailed,
                    reason: "This node has not applied the cluster metadata of epoch \(header.epoch)")
            }
            bytes.withUnsafeBytes { admit(header, $0, link, replyAddress) }
        }
        return true
    }
}

extension MessageService {
    /// Makes requests wait until the node has applied the placement that routed them. Called once, at startup.
    package func postponeRequests(until applied: AppliedEpoch) {
        for shard in shards {
            shard.run { shard in
                shard.applied = applied
                shard.appliedEpoch = 0
            }
        }
    }
}
