import CQL
import Environment
import NodeRuntime
import Query

/// Enforces the timeouts that hot path requests bring themselves, and audits their outcomes.
///
/// Waits for replicas get a request's own timeout. Local ones have coarser limits, so the session answers when the deadline has
/// passed, and drops the later outcome.
struct RequestWatch {
    let session: Session

    private static let graceNanoseconds: UInt64 = Host.timeoutGrace.clampedNanoseconds
    /// The least time between two checks, each of which visits all pending requests.
    private static var intervalNanoseconds: UInt64 { 5_000_000 }
    private static var templateLimit: Int { 32 }

    /// Returns false if the request must take the general path. Otherwise the caller must call `endStart`.
    func begin(_ statement: FastStatement, _ request: FastRequest) -> Bool {
        var audit: AuditTemplate?
        if session.sessions.auditsRequests {
            guard canAudit(request.tag), statement.prepared.text.utf8.count <= AuditTemplate.textByteLimit else {
                return false
            }
            audit = template(statement.prepared, request)
        }
        session.watched.begin(
            WatchedRequests.Entry(
                tag: request.tag, statement: statement, startNanoseconds: session.clockNanoseconds,
                deadlineNanoseconds: request.deadlineNanoseconds, audit: audit))
        return true
    }

    /// Only a task can wait for space in the queue. A client that reuses the ID of an open stream must not get two
    /// requests audited as one.
    func canAudit(_ tag: UInt64) -> Bool {
        session.statements.audit?.isFull == false && session.watched.pending[tag] == nil
    }

    /// Watches a batch whose parts have yet to run.
    func begin(_ batch: SplitWrite, _ request: FastRequest) {
        session.watched.begin(
            WatchedRequests.Entry(
                tag: request.tag, statement: nil, startNanoseconds: session.clockNanoseconds,
                deadlineNanoseconds: request.deadlineNanoseconds, audit: nil))
        session.watched.batches[request.tag] = (batch, batch.statements.map(template(ofPrepared:)))
        endStart()
    }

    func endStart() {
        guard let deadline = session.watched.keepCurrent(), deadline != .max else { return }
        check(at: deadline + RequestWatch.graceNanoseconds)
    }

    /// Records the outcome of a request. Returns false if the client has got a timeout instead.
    @inline(never)
    @discardableResult
    func end(_ tag: RequestTag, _ failure: CQLError?) -> Bool {
        if tag.isBatch { auditBatch(tag.bits, failure) }
        guard let entry = session.watched.remove(tag.bits) else { return true }
        guard !entry.isAbandoned else {
            endAbandoned()
            return false
        }
        audit(entry, failure)
        return true
    }

    /// Leaves a request to the general path. Returns how much of its own timeout it has used, or nil if it is abandoned.
    func handOver(_ tag: RequestTag) -> UInt64? {
        guard let entry = session.watched.remove(tag.bits), entry.deadlineNanoseconds != .max else { return 0 }
        guard entry.isAbandoned else { return session.time.monotonicNanoseconds &- entry.startNanoseconds }
        endAbandoned()
        return nil
    }

    private func endAbandoned() {
        session.inFlight.deferredCount -= 1
        // The session may have waited for this request to finish.
        session.scheduleFlush()
    }

    func isAbandoned(_ tag: RequestTag) -> Bool {
        !session.watched.isEmpty && session.watched.pending[tag.bits]?.isAbandoned == true
    }

    /// Whether a read has timed out well before its own deadline, as a wait for the commit log can.
    func hasTimeLeft(_ tag: RequestTag) -> Bool {
        guard let deadline = session.watched.pending[tag.bits]?.deadlineNanoseconds, deadline != .max else {
            return false
        }
        return session.time.monotonicNanoseconds + RequestWatch.graceNanoseconds < deadline
    }

    /// Records a batch that is still watched, unless it has been abandoned.
    @inline(never)
    private func auditBatch(_ tag: UInt64, _ failure: CQLError?) {
        guard session.watched.pending[tag]?.isAbandoned == false, let batch = session.watched.batches[tag] else {
            return
        }
        session.statements.audit?.noteBatch(batch.audit, failure)
    }

    private func audit(_ entry: WatchedRequests.Entry, _ failure: CQLError?) {
        if let template = entry.audit, let log = session.statements.audit { template.note(failure, in: log) }
    }

    private func template(_ statement: PreparedStatement, _ request: FastRequest) -> AuditTemplate {
        guard RequestTag(bits: request.tag).isText else { return template(ofPrepared: statement) }
        let length = Int(UInt32(bigEndian: request.body.loadUnaligned(as: UInt32.self)))
        let text = String(decoding: request.body[4..<(4 + length)], as: UTF8.self)
        return AuditTemplate(
            statement, text: text, login: session.loginState.login, client: session.connection?.remoteAddress)
    }

    private func template(ofPrepared statement: PreparedStatement) -> AuditTemplate {
        let login: Login? = session.loginState.login
        if let known = session.watched.templates.first(where: { $0.statement === statement && $0.login === login }) {
            return known
        }
        if session.watched.templates.count == RequestWatch.templateLimit { session.watched.templates.removeFirst() }
        let template = AuditTemplate(statement, text: nil, login: login, client: session.connection?.remoteAddress)
        session.watched.templates.append(template)
        return template
    }

    private func check(at due: UInt64) {
        guard due < session.watched.dueNanoseconds, !session.isClosed else { return }
        let now: UInt64 = session.time.monotonicNanoseconds
        session.watched.timer?.cancel()
        session.watched.dueNanoseconds = due
        session.watched.timer = session.executor.loop.schedule(after: .nanoseconds(due - min(due, now))) { [session] in
            session.watch.abandonOverdue()
        }
    }

    private func abandonOverdue() {
        (session.watched.timer, session.watched.dueNanoseconds) = (nil, .max)
        guard !session.isClosed else { return }
        let now: UInt64 = session.time.monotonicNanoseconds
        let timed: [WatchedRequests.Entry] = session.watched.pending.values.filter {
            !$0.isAbandoned && $0.deadlineNanoseconds != .max
        }
        let overdue: [WatchedRequests.Entry] = timed.filter {
            $0.deadlineNanoseconds + RequestWatch.graceNanoseconds <= now
        }
        for entry in overdue.sorted(by: { $0.tag < $1.tag }) {
            let tag = RequestTag(bits: entry.tag)
            let batch: WatchedRequests.Batch? = session.watched.batches[entry.tag]
            let failure: CQLError =
                entry.statement?.timeoutError(at: tag.consistency)
                ?? batch.map { session.executor.splitter.timeoutError(of: $0.write) } ?? tag.timeout
            auditBatch(entry.tag, failure)
            session.watched.abandon(entry.tag)
            // Otherwise abandoned requests would keep later ones in the queue beyond their own timeouts.
            session.inFlight.deferredCount += 1
            audit(entry, failure)
            session.answer(failure, tag.stream, entry.statement?.isRead == true ? .read : .write)
        }
        if !overdue.isEmpty { session.scheduleFlush() }
        let next: UInt64? = timed.map { $0.deadlineNanoseconds + RequestWatch.graceNanoseconds }.filter { $0 > now }
            .min()
        if let next { check(at: max(next, now + RequestWatch.intervalNanoseconds)) }
    }
}

extension Session {
    var watch: RequestWatch { RequestWatch(session: self) }

    /// Records the outcome of a pending hot path request. Returns whether the client still waits for it.
    @inline(__always)
    func awaits(_ tag: RequestTag, _ failure: @autoclosure () -> CQLError? = nil) -> Bool {
        (watched.isEmpty || watch.end(tag, failure())) && !isClosed
    }
}
