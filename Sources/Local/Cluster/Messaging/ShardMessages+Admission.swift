import Environment

/// Keeps a node connected to only one process of each member.
extension ShardMessages {
    /// Returns whether a connection may open after a successful handshake.
    ///
    /// - Parameter isAddressed: whether it carries a single request to an address, which any process may send.
    func admits(_ node: NodeID, _ history: DiskHistory?, at address: SocketAddress, isAddressed: Bool) -> Bool {
        guard let register = context.register else { return true }
        guard isAddressed else { return register.isActive && admit(node, history, at: address, vacated: nil) }
        // An earlier release makes no claims, so this is how its new address becomes known.
        return history != nil || register.admit(node, nil, at: address)
    }

    fileprivate func admit(
        _ node: NodeID, _ history: DiskHistory?, at address: SocketAddress, vacated: MemberRegister.Entry?
    ) -> Bool {
        let formerRun: UInt64? = context.register?.entry(of: node)?.position?.run
        guard context.register?.admit(node, history, at: address, vacated: vacated) == true else { return false }
        if let formerRun, let history, formerRun != history.current.run {
            for sibling in siblings { sibling.run { $0.disconnect(node, run: formerRun) } }
        }
        return true
    }

    private func disconnect(_ node: NodeID, run: UInt64) {
        for case let link? in links.byIndex where link.peer == node && link.wire?.memberRun == run {
            link.close(.unreachable(node))
        }
    }
}

extension MessageService {
    /// Makes the claimant the member, and disconnects its predecessor. Returns false if another process came first.
    package func admit(_ claim: MemberClaim, of node: NodeID, vacated: MemberRegister.Entry) async -> Bool {
        let shard: ShardMessages = shards[0]
        return await shard.loop.value { shard.admit(node, claim.history, at: claim.address, vacated: vacated) }
    }
}
