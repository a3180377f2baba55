import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Reads the rows that an index search has found, in the same request.
extension NodeReplica {
    /// How long a replica goes on reading. The coordinator asks for the rest by key, with more requests at once.
    private static var matchReadNanoseconds: UInt64 { 50_000_000 }

    /// Answers a search of a coordinator on this node. Called on any loop.
    func answer(_ request: IndexSearchRequest, _ trace: RequestTrace?, within milliseconds: UInt32) async throws
        -> SearchAnswer
    {
        guard request.rows != nil else { return SearchAnswer(try await searchIndex(request)) }
        let admission: ReplicaAdmission = admit(shares: request.command.shares, within: milliseconds)
        defer { admission.permit.release() }
        var local: IndexSearchRequest = request
        // Rows that stay on this node are not worth filtering twice.
        local.rows?.page.pushdown = Pushdown(columns: request.rows?.page.pushdown?.columns)
        return try await run(on: currentShard) { [self, local] in try await answer(local, trace, from: $0, admission) }
    }

    /// Called on the loop of `home`.
    func answer(
        _ request: IndexSearchRequest, _ trace: RequestTrace?, from home: ReplicaShard, _ admission: ReplicaAdmission
    ) async throws -> SearchAnswer {
        var answer: SearchAnswer = SearchAnswer(try await searchIndex(request))
        guard let read = request.rows, request.command.isInOrder,
            case .places(let rowKeys, let isComplete, _) = answer.response, !rowKeys.isEmpty,
            isComplete || !read.needsAll, home.store.table(request.table)?.hasLargeRows == false
        else { return answer }
        do {
            answer.rows = try await rows(at: rowKeys, read, trace, from: home, admission)
        } catch {
            // The coordinator then reads the rows by key, from the replicas that can serve them.
            trace?.add("The matched rows could not be read: \(error)")
        }
        return answer
    }

    private func rows(
        at rowKeys: [IndexedRowKey], _ read: MatchRead, _ trace: RequestTrace?, from home: ReplicaShard,
        _ admission: ReplicaAdmission
    ) async throws -> MatchedRows {
        let chosen: [ArraySlice<IndexedRowKey>] = read.keysToRead(of: rowKeys)
        let tokens: [Token] = chosen.map { rowKeys[$0.startIndex].token }
        let withheld: Set<Token> = try self.tokens(tokens, of: read.page.table, sentBy: read.senders, home.view)
        var request: PageRequest = read.page
        (request.rowLimit, request.tombstoneLimit) = (Int(Int32.max), nil)
        let writer: PageWriter = PageWriter(request)
        let deadline: UInt64 = min(
            admission.deadline, host.time.monotonicNanoseconds + NodeReplica.matchReadNanoseconds)
        writer.admission = ReplicaAdmission(permit: admission.permit, deadline: deadline, time: host.time)
        writer.tokenDigests = TokenDigests(withheld: withheld)
        // The events of many partitions would crowd the coordinator's out of the trace.
        if tokens.count <= 32 { writer.trace = trace }
        let end: Token? = try await self.read(
            request.command.rows(at: Array(chosen.joined()), namesPartitions: false), into: writer, from: home)
        func isRead(_ token: Token) -> Bool { end.map { token < $0 } ?? true }
        var page: ReadPage = writer.page()
        let whole: ReadPage = page
        (page.fragments, page.covered) = ([], nil)
        for (token, bytes) in try whole.fragmentRanges() where isRead(token) && !withheld.contains(token) {
            page.fragments += whole.fragments[bytes]
        }
        trace?.addRows(live: page.liveRowCount, tombstones: page.tombstoneCount)
        let entries: [MatchedRows.Entry] = zip(tokens.prefix(while: isRead), chosen).map { token, keys in
            MatchedRows.Entry(
                keyCount: keys.count, digest: writer.tokenDigests?.digests[token] ?? PageDigest(),
                hasRows: !withheld.contains(token))
        }
        return MatchedRows(entries: entries, page: try await home.reduced(page, for: request, admission))
    }

    /// Returns the first token that may be incomplete, if the page is full or its time is up.
    private func read(_ commands: [ReadCommand], into writer: PageWriter, from home: ReplicaShard) async throws
        -> Token?
    {
        do {
            guard try await FragmentReader(writer.request.table, on: self, from: home, into: writer).read(commands)
            else { return nil }
        } catch StorageError.overloaded { writer.endPartition() }
        // The last token may also lack the wait for the commit log.
        return writer.tokenDigests?.lastToken ?? .minimum
    }

    /// Returns the tokens of which one of the senders is a replica.
    private func tokens(_ tokens: [Token], of table: UUID, sentBy senders: [UInt32], _ view: ClusterView) throws
        -> Set<Token>
    {
        guard !senders.isEmpty, let replication = tables(table) else { return [] }
        let (placement, senders): (Placement, Set<UInt32>) = (try view.placement(of: replication), Set(senders))
        return Set(
            tokens.filter { placement.replicas(of: $0).natural.contains { senders.contains(MatchRead.tag(of: $0)) } })
    }
}
