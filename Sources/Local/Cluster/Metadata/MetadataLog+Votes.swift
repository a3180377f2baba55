import Environment
import Primitives

extension MetadataLog {
    func registerHandlers() {
        for verb in [Verb.metadataPrepare, .metadataAccept] {
            messenger.handle(verb) { message in try await self.vote(message) }
        }
        messenger.handle(.metadataCommit) { message in try await self.commit(message) }
        messenger.handle(.metadataTurn) { [turns, host] message in
            message.body.first == TableDraft.requestKind
                ? try await TableDraft.serve(message, self, host.time) : await turns.respond(to: message)
        }
        messenger.handle(.metadataFetch) { message in try await self.fetch(message) }
    }

    /// Returns this voter's response to `metadataPrepare` or `metadataAccept`.
    func vote(_ message: IncomingMessage) async throws -> [UInt8] {
        let request: VoteRequest = try MetadataLog.decodeOrReject { () throws(DecodingError) in try VoteRequest(message)
        }
        try checkCluster(request.clusterID)
        if let known = metadata?.epoch, request.epoch > known + 1 {
            // If catching up from the proposer fails, this node responds below that it is behind.
            _ = await catchUp(from: message.sender)
        }
        await lock(.write)
        defer { unlock(.write) }
        let answer: EpochAcceptor.VoteResponse = try await answer(to: request)
        return MetadataMessages.encode(answer)
    }

    /// Persists the new acceptor state before returning the response. The caller must hold the write lock.
    private func answer(to request: VoteRequest) async throws -> EpochAcceptor.VoteResponse {
        guard let metadata, !isStopped else { return .behind(epoch: 0) }
        if request.epoch == metadata.epoch + 1, !metadata.voters.contains(identity.id) { return .notVoter }
        var next: EpochAcceptor = acceptor
        let answer: EpochAcceptor.VoteResponse
        switch request.phase {
        case .prepare(let ballot): answer = next.prepare(ballot, of: request.epoch, known: metadata.epoch)
        case .accept(let proposal): answer = next.accept(proposal, known: metadata.epoch)
        }
        if next != acceptor {
            do { try await store.save(next) } catch {
                throw Refusal(code: MetadataMessages.diskFailed, reason: "\(error)")
            }
            acceptor = next
        }
        return answer
    }

    private func commit(_ message: IncomingMessage) async throws -> [UInt8] {
        let commit: MetadataMessages.Commit = try MetadataLog.decodeOrReject { () throws(DecodingError) in
            try MetadataMessages.decodeCommit(message.body)
        }
        try checkCluster(commit.clusterID)
        guard let known = metadata?.epoch else { return [] }
        if commit.edit.epoch > known + 1 { _ = await catchUp(from: message.sender) }
        do { try await learn(commit.edit) } catch {
            throw Refusal(code: MetadataMessages.diskFailed, reason: "\(error)")
        }
        guard let reached = metadata?.epoch, reached >= commit.edit.epoch else {
            throw Refusal(
                code: MetadataMessages.behind, reason: "This node has not learned the earlier metadata changes yet")
        }
        await waitForDelivery(commit.edit.epoch)
        return removals.confirmation(of: commit.edit.epoch)
    }

    private func fetch(_ message: IncomingMessage) async throws -> [UInt8] {
        let fetch: MetadataMessages.Fetch = try MetadataLog.decodeOrReject { () throws(DecodingError) in
            try MetadataMessages.decodeFetch(message.body)
        }
        guard let metadata else { return MetadataMessages.encode(MetadataMessages.Fetched.nothing) }
        if fetch.clusterID != MetadataMessages.noCluster { try checkCluster(fetch.clusterID) }
        return MetadataMessages.encode(answer(after: fetch.after, metadata))
    }

    private func answer(after known: UInt64, _ metadata: ClusterMetadata) -> MetadataMessages.Fetched {
        if known >= metadata.epoch { return .edits([], epoch: metadata.epoch) }
        guard known > 0, let first = recentEdits.first, first.epoch <= known + 1 else { return .snapshot(metadata) }
        var edits: [MetadataEdit] = []
        var byteCount = 0
        for edit in recentEdits where edit.epoch > known {
            edits.append(edit)
            byteCount += edit.byteCount
            if edits.count == MetadataMessages.maximumEditCount || byteCount > MetadataMessages.maximumFetchByteCount {
                break
            }
        }
        return .edits(edits, epoch: metadata.epoch)
    }

    private func checkCluster(_ id: UUID) throws {
        guard let known = metadata?.clusterID, known != id else { return }
        throw Refusal(code: MetadataMessages.anotherCluster, reason: "This node belongs to another cluster")
    }

    static func decodeOrReject<Value>(_ body: () throws(DecodingError) -> Value) throws -> Value {
        do throws(DecodingError) { return try body() } catch {
            throw Refusal(code: MetadataMessages.malformed, reason: "\(error)")
        }
    }
}

/// A decoded prepare or accept request.
private struct VoteRequest {
    enum Phase {
        case prepare(MetadataBallot)
        case accept(AcceptedEdit)
    }

    let clusterID: UUID
    let epoch: UInt64
    let phase: Phase

    init(_ message: IncomingMessage) throws(DecodingError) {
        if message.verb == .metadataPrepare {
            let prepare: MetadataMessages.Prepare = try MetadataMessages.decodePrepare(message.body)
            self.clusterID = prepare.clusterID
            self.epoch = prepare.epoch
            self.phase = .prepare(prepare.ballot)
        } else {
            let accept: MetadataMessages.Accept = try MetadataMessages.decodeAccept(message.body)
            self.clusterID = accept.clusterID
            self.epoch = accept.proposal.edit.epoch
            self.phase = .accept(accept.proposal)
        }
    }
}
