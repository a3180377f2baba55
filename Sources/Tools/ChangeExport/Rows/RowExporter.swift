import CQL
import DataModel
package import Driver
import Environment
import Primitives
import Synchronization

/// Keeps a topic equal to a table. Exporters with the same consumer name share its token ranges (docs/decisions/kafka.md).
///
/// Its variables are confined to loop 0; `Sendable` is unchecked for that reason.
package final class RowExporter: @unchecked Sendable {
    private let session: ExportSession
    private let leases: RangeLeases
    private let sinks: RangeExport.Sinks
    private let isStopping: Atomic<Bool> = Atomic(false)
    private var held: [HeldRange] = []
    /// When the lease of each range was first seen in its current state.
    private var observed: [Int: (lease: RangeLeases.Lease, since: Duration)] = [:]
    /// The ranges that an export which does not follow has caught up with, or leaves to a live exporter.
    private var finished: Set<Int> = []
    private var rangesToReset: Set<Int> = []
    private var failure: (any Error)?
    private var isReporting: Bool = false

    private static let pollInterval: Duration = .seconds(2)

    package init(
        _ table: String, session: CQLSession, options: RowExportOptions, to sink: any MessageSink,
        deadLetters: (any MessageSink)? = nil
    ) throws {
        self.session = ExportSession(
            session: session, source: try FeedSource(table, session: session, options: options.feed), options: options)
        leases = RangeLeases(session: self.session, identity: String(session.host.entropy.next(), radix: 16))
        sinks = (sink, deadLetters)
    }

    package func run() async throws {
        try await LoopWork("export a table", on: session.host.loops[0], of: session.host) { [self] in
            try await supervise()
        }.value()
    }

    /// Makes `run` release its ranges and return. Called on any thread.
    package func stop() { isStopping.store(true, ordering: .relaxed) }

    private func supervise() async throws {
        let (count, envelope): (Int, RowEnvelope) = try await prepare()
        if session.options.resets { rangesToReset = Set(0..<count) }
        var nextPoll: Duration = session.now
        while finished.count < count || !held.isEmpty {
            if failure != nil || isStopping.load(ordering: .relaxed) {
                if held.isEmpty { break }
                for range in held { range.isStopping = true }
            } else if session.now >= nextPoll {
                do { try await poll(count, envelope) } catch { failure = failure ?? error }
                nextPoll = session.now + RowExporter.pollInterval
            }
            try await session.host.time.sleep(for: .milliseconds(50))
        }
        if case CQLError.invalid(let message)? = failure, message.split(separator: " ").contains("position") {
            throw ExportFailure("\(message) (with --mode rows, run the command once with --reset)")
        }
        if let failure { throw failure }
    }

    private func prepare() async throws -> (rangeCount: Int, envelope: RowEnvelope) {
        // A table without a feed gets no state tables.
        try await session.requireSnapshotAccess()
        let table: ExportedTable = try await ExportedTable(session)
        try await session.requireTable(.keys)
        let (count, names): (Int, [String]) = try await leases.register(table)
        return (
            count,
            RowEnvelope(
                feed: session.source, options: session.options, keyNames: names,
                partitionKeyCount: table.partitionKeyCount)
        )
    }

    private func poll(_ count: Int, _ envelope: RowEnvelope) async throws {
        var foreign: [RangeLeases.Lease] = []
        for lease in try await session.map(Array(0..<count), leases.lease) where !finished.contains(lease.number) {
            if let range = held.first(where: { $0.number == lease.number }) {
                range.successor = lease.successor
                // The range's export meets the same error.
                if range.age > RowExporter.pollInterval { try? await range.renew() }
            } else if try isFree(lease) {
                let range: HeldRange = HeldRange(lease, of: count, leases)
                if try await leases.claim(lease, at: range.nextTimestamp()) {
                    start(range, from: lease.position, envelope)
                }
            } else {
                foreign.append(lease)
            }
        }
        reportPositions()
        if session.options.feed.follows, rangesToReset.isEmpty, let lease = leaseToAskFor(among: foreign) {
            try await leases.ask(for: lease)
        }
    }

    private func isFree(_ lease: RangeLeases.Lease) throws -> Bool {
        guard lease.owner != nil, lease.owner != leases.identity else { return true }
        if let last = observed[lease.number] {
            if last.lease.heartbeat == lease.heartbeat { return session.now - last.since >= HeldRange.timeout }
            if rangesToReset.contains(lease.number) {
                throw ExportFailure(
                    "another exporter of \(session.options.consumer) is running; stop it, and repeat --reset")
            }
            if !session.options.feed.follows { finished.insert(lease.number) }
        }
        observed[lease.number] = (lease, session.now)
        return false
    }

    /// One range of the exporter that has the most, if that evens the shares out.
    private func leaseToAskFor(among foreign: [RangeLeases.Lease]) -> RangeLeases.Lease? {
        let ownCount: Int = held.count + foreign.count { $0.successor == leases.identity }
        let kept: [RangeLeases.Lease] = foreign.filter { $0.successor == nil }
        func share(_ lease: RangeLeases.Lease) -> Int { kept.count { $0.owner == lease.owner } }
        return kept.filter { share($0) > ownCount + 1 }.max { share($0) < share($1) }
    }

    private func start(_ range: HeldRange, from stored: String?, _ envelope: RowEnvelope) {
        held.append(range)
        session.host.background.run("export a range", on: session.host.loops[0]) { [self] in
            do {
                let position: ChangePosition =
                    stored.flatMap { rangesToReset.contains(range.number) ? nil : ChangePosition(rawValue: $0) }
                    ?? .snapshot
                // Reading the keys of an earlier run takes long, and a crash meanwhile must not undo a reset.
                try await range.renew(storing: position == .snapshot ? position : nil)
                if rangesToReset.remove(range.number) != nil, rangesToReset.isEmpty { try await leases.storeColumns() }
                try await RangeExport(range, session, envelope, to: sinks).run(from: position)
                finished.insert(range.number)
            } catch {
                if !(error is HeldRange.Interruption) { failure = failure ?? error }
            }
            // A lease that cannot be released expires.
            try? await leases.release(range.number, to: range.successor, at: range.nextTimestamp())
            held.removeAll { $0 === range }
        }
    }

    /// Copies the positions to the table that the nodes monitor. The export does not depend on it, since it may need another
    /// datacenter or permission.
    private func reportPositions() {
        guard session.options.feed.follows, !exchange(&isReporting, with: true) else { return }
        session.host.background.run("report positions", on: session.host.loops[0]) { [self] in
            defer { isReporting = false }

            for range in held {
                guard let position = range.storedPosition, position != .snapshot else { continue }
                _ = try? await session.source.withoutRetries
                    .store(position, of: "\(session.options.consumer)/\(range.number)", replacing: nil)
            }
        }
    }
}
