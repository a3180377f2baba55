import Environment
import Primitives

/// Orders the nodes that compete for the metadata at the first voter that responds. They forward new tables to it (`TableDraft`).
/// For other changes, whose checks need the newest metadata, they queue there and propose one after another.
///
/// A turn only avoids wasted rounds. Paxos alone decides, so a lost turn or two at once do no harm. The edit that a turn has
/// decided travels with the next turn, because its announcement waits for the proposer's disk.
///
///     request := 0 to ask for the turn | 1 to end it · [commit]        response := `Answer` u8 · [commit]
actor ProposalTurns {
    struct Turn {
        /// The voter that has granted it.
        let usher: NodeID
        /// The edit of the turn before, if that is known.
        let last: MetadataMessages.Commit?
    }

    private struct Place {
        let node: NodeID
        var expiry: Deadline
        /// Sleeps while a request of the node waits.
        var poll: (any BackgroundWork)?
    }

    private enum Answer: UInt8 {
        case askAgain, grantedAfterWait, grantedAtOnce
    }

    /// How long a request waits before the node is told to ask again.
    private static let pollTime: Duration = .milliseconds(500)
    private static let requestTimeout: Duration = .milliseconds(1_500)
    /// How long a turn lasts at most, and how long a node that stops asking keeps its place.
    private static let lease: Duration = .seconds(3)
    /// A node that has had to queue does so for its next changes too.
    private static let contentionMemory: Duration = .seconds(2)
    /// How long a voter that has not responded is left out. Gossip takes about as long to notice a hung node.
    private static let silenceMemory: Duration = .seconds(15)

    private static let commitByteLimit: Int = 64 << 10

    private let host: Host
    private let messenger: any Messenger
    /// The first has the turn.
    private var queue: [Place] = []
    private var lastCommit: [UInt8] = []
    /// The voter at which this node has a place.
    private var usher: NodeID?
    private var hasCompeted: Bool = false
    private var contendedUntil: Deadline?
    private var silentUntil: [NodeID: Deadline] = [:]

    init(host: Host, messenger: any Messenger) { (self.host, self.messenger) = (host, messenger) }

    // MARK: Proposing

    var wasContended: Bool { contendedUntil?.hasPassed(host.time) == false }

    /// Waits for this node's turn at the first of `voters` that responds. Returns nil if there is none, or if the
    /// deadline has passed.
    func take(at voters: [NodeID], afterCollision: Bool, until deadline: Deadline) async -> Turn? {
        guard messenger.formats >= .proposalTurns else { return nil }
        hasCompeted = afterCollision
        silentUntil = silentUntil.filter { !$0.value.hasPassed(host.time) }
        for voter in voters where silentUntil[voter] == nil && !deadline.hasPassed(host.time) {
            usher = voter
            while !deadline.hasPassed(host.time), let (answer, commit) = await ask(voter, until: deadline) {
                hasCompeted = hasCompeted || answer != .grantedAtOnce
                if answer != .askAgain { return Turn(usher: voter, last: try? MetadataMessages.decodeCommit(commit)) }
            }
            end()
        }
        return nil
    }

    /// Sends an edit to the first of `voters` that takes it. Returns nil if it was sent to none.
    ///
    /// - Parameter suspects: the nodes that have not answered their last request. They get less time.
    func forward(
        _ edit: MetadataEdit, of cluster: UUID, to voters: ArraySlice<NodeID>, suspects: Set<NodeID>,
        afterCollision: Bool,
        until deadline: Deadline
    )
        async -> (draft: TableDraft, decided: (voter: NodeID, epoch: UInt64)?)?
    {
        guard messenger.formats >= .proposalTurns, edit.byteCount <= ProposalTurns.commitByteLimit else { return nil }
        if afterCollision { contendedUntil = Deadline(ProposalTurns.contentionMemory, host.time) }
        var sent: TableDraft?
        for voter in voters where silentUntil[voter]?.hasPassed(host.time) ?? true {
            // Half of the remaining time is kept for a proposal of this node.
            let timeout: Duration = min(
                suspects.contains(voter) ? ProposalTurns.pollTime * 1.5 : TableDraft.lifetime * 2,
                deadline.remaining(host.time) / 2)
            guard timeout > ProposalTurns.pollTime else { break }
            let expiry: Int64 = host.time.wallMicroseconds &+ Int64(timeout / 2 / .microseconds(1))
            let draft = TableDraft(clusterID: cluster, edit: edit, expiryMicroseconds: expiry)
            sent = draft
            do throws(MessageFailure) {
                let response: [UInt8] = try await messenger.request(
                    .metadataTurn, draft.request, to: voter, timeout: timeout)
                var reader = ByteReader(response.span.bytes)
                let epoch: UInt64 = (try? reader.readUInt64()) ?? 0
                if epoch > edit.epoch { contendedUntil = Deadline(ProposalTurns.contentionMemory, host.time) }
                return (draft, (voter, epoch))
            } catch {
                // A voter that cannot propose still grants turns.
                if case .refused = error { continue }
                silentUntil[voter] = Deadline(ProposalTurns.silenceMemory, host.time)
            }
        }
        return sent.map { ($0, nil) }
    }

    private func ask(_ voter: NodeID, until deadline: Deadline) async -> (Answer, commit: [UInt8])? {
        // Half of the remaining time is kept for the proposal.
        let timeout: Duration = min(
            ProposalTurns.requestTimeout, max(ProposalTurns.pollTime * 1.5, deadline.remaining(host.time) / 2))
        let response: [UInt8]? = try? await messenger.request(.metadataTurn, [0], to: voter, timeout: timeout)
        if response == nil { silentUntil[voter] = Deadline(ProposalTurns.silenceMemory, host.time) }
        guard let response, let answer = response.first.flatMap(Answer.init) else { return nil }
        return (answer, Array(response.dropFirst()))
    }

    /// Gives up the turn or the place in the queue, if this node has one.
    func end(with decided: MetadataMessages.Commit? = nil) {
        guard let voter = usher.take() else { return }
        if hasCompeted { contendedUntil = Deadline(ProposalTurns.contentionMemory, host.time) }
        let commit: [UInt8]? = decided.flatMap {
            $0.edit.byteCount <= ProposalTurns.commitByteLimit ? MetadataMessages.encode($0) : nil
        }
        messenger.send(.metadataTurn, [1] + (commit ?? []), to: voter)
    }

    // MARK: Ushering

    func respond(to message: IncomingMessage) async -> [UInt8] {
        let (node, isAsking): (NodeID, Bool) = (message.sender, message.body == [0])
        if !isAsking, queue.first?.node == node { lastCommit = Array(message.body.dropFirst()) }
        queue.removeAll { $0.expiry.hasPassed(host.time) || $0.node == node && !isAsking }
        queue.first?.poll?.cancel()
        guard isAsking else { return [] }
        let expiry = Deadline(ProposalTurns.lease, host.time)
        let index: Int = queue.firstIndex { $0.node == node } ?? queue.count
        if index == queue.count { queue.append(Place(node: node, expiry: expiry)) }
        if index == 0 { return [Answer.grantedAtOnce.rawValue] + lastCommit }
        let poll: any BackgroundWork = host.background.run("metadata-turn", on: host.loops[0]) { [host] in
            _ = await host.time.tick(ProposalTurns.pollTime)
        }
        queue[index] = Place(node: node, expiry: expiry, poll: poll)
        await poll.wait()
        return queue.first?.node == node ? [Answer.grantedAfterWait.rawValue] + lastCommit : [Answer.askAgain.rawValue]
    }
}
