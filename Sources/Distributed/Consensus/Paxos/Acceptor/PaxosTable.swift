import Coordination
package import DataModel
package import Primitives

/// Encodes Paxos state in `system.paxos`. The partition key is that of the data, and the clustering key is the table
/// ID. The state and its data are therefore on the same shard for any shard count.
package struct PaxosTable: Sendable {
    package let id: UUID
    private let promised: UInt16
    private let acceptedBallot: UInt16
    private let accepted: UInt16
    private let committedBallot: UInt16
    private let committed: UInt16
    private let receipt: UInt16
    /// The column `proposal_version`. Unlike in Cassandra, it holds the abbreviated origin ballot of the last intent
    /// whose transaction is settled.
    private let settlement: UInt16
    /// The IDs of all columns above except `settlement`, ascending, because cells are written in column order.
    private let columns: [UInt16]

    /// Looks up the column IDs. Returns nil if `definition` is not that of the Paxos table.
    package init?(_ definition: TableDefinition) {
        func id(_ name: String) -> UInt16? { definition.column(named: name).flatMap { $0.id < 16 ? $0.id : nil } }
        guard let promised = id("in_progress_ballot"), let acceptedBallot = id("proposal_ballot"),
            let accepted = id("proposal"), let committedBallot = id("most_recent_commit_at"),
            let committed = id("most_recent_commit"), let receipt = id("most_recent_commit_version"),
            let settlement = id("proposal_version"), definition.clustering.count == 1
        else { return nil }
        self.id = definition.id
        self.promised = promised
        self.acceptedBallot = acceptedBallot
        self.accepted = accepted
        self.committedBallot = committedBallot
        self.committed = committed
        self.receipt = receipt
        self.settlement = settlement
        self.columns = [promised, acceptedBallot, accepted, committedBallot, committed, receipt].sorted()
    }

    private static let uuidEncoding = ByteComparableEncoding(.uuid)

    /// The clustering key of a table's row.
    package func clustering(of table: UUID) throws(InvalidValue) -> [UInt8] {
        var writer = ByteWriter(capacity: 24)
        let bytes: [UInt8] = table.bytes
        try ComparableEncoder.append(bytes.span.bytes, form: PaxosTable.uuidEncoding, descending: false, to: &writer)
        return writer.array()
    }

    // MARK: Reading

    /// A stored state, with the cell timestamps that the next update must exceed.
    package struct Stored: Sendable, Equatable {
        package var state = PaxosState()
        /// The write timestamp of each cell, indexed by column ID.
        fileprivate var timestamps: SIMD16<Int64> = .zero
        fileprivate var acceptedAtSeconds: Int64 = 0
        /// Distinguishes this node's own commits from streamed ones (`docs/formats/internode.md`). Stored in
        /// `most_recent_commit_version`. Nil in rows that release 1.5 wrote.
        package var receipt: UInt32?
        /// The ballot of a stored decision that is hidden from `state`, because this node may not have applied the
        /// decision's mutation.
        var withheld: Ballot = .none
        /// Whether the withheld decision may be the only proof that its transaction has committed.
        var withholdsIntent: Bool = false
        /// The abbreviated origin of the last intent that was settled.
        fileprivate var settled: UInt32?

        package init() {}

        /// A settlement can arrive before a commit that is relayed.
        func isSettled(_ decision: PaxosProposal?) -> Bool {
            decision.map { settled == PaxosTable.abbreviation(of: $0.origin) } ?? false
        }

        /// Drops an accepted proposal before the state of any later ballot can expire. Otherwise it would look in
        /// progress again. The proposal's TTL is not enough, because `gc_grace_seconds` may have been lowered since it
        /// was written.
        ///
        /// - Parameter graceFloor: `TableOptions.graceFloorMicroseconds`.
        mutating func expireAcceptedWrite(graceFloor: Int64, graceSeconds: Int, now: Int64) {
            guard state.accepted?.isEmpty == false else { return }
            let graceFloorSeconds: Int64 = graceFloor / 1_000_000
            // The grace period may also have been lowered and raised again. A floor in the future comes from a wrong clock.
            let graceWasLowered: Bool =
                graceFloorSeconds <= now && acceptedAtSeconds < graceFloorSeconds &+ Int64(Lifetime.minimum)
            let lifetime: Lifetime = Lifetime(
                now: acceptedAtSeconds, graceSeconds: graceWasLowered ? 0 : graceSeconds)
            if lifetime.expiry &- Lifetime.marginSeconds <= now { state.accepted = nil }
        }
    }

    /// Decodes a row, ignoring expired cells.
    package func read(_ row: RawSpan, now: Int64, _ cache: ProposalCache? = nil) throws(DecodingError) -> Stored {
        var stored = Stored()
        var reader = try RowReader(row)
        while let cell = try reader.next() {
            if cell.column < stored.timestamps.scalarCount { stored.timestamps[Int(cell.column)] = cell.timestamp }
            guard cell.isLive(at: now) else { continue }
            let value = row.extracting(cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount))
            switch cell.column {
            case promised:
                guard let uuid = UUID(value), let ballot = Ballot(uuid) else {
                    throw .invalid(offset: cell.valueOffset, what: "an invalid ballot")
                }
                stored.state.promised = ballot
            case accepted:
                stored.state.accepted = try PaxosProposal(decoding: value, cache)
                stored.acceptedAtSeconds = cell.ttl == 0 ? now : cell.seconds &- Int64(cell.ttl)
            case committed: stored.state.committed = try PaxosProposal(decoding: value, cache)
            case receipt:
                var bytes = ByteReader(value)
                stored.receipt = try bytes.readUInt32()
            case settlement:
                var bytes: ByteReader = ByteReader(value)
                stored.settled = value.byteCount == 4 ? try bytes.readUInt32() : nil
            default: break
            }
        }
        if stored.isSettled(stored.state.committed) { stored.state.committed?.settle() }
        return stored
    }

    /// Returns the low 32 random bits of a ballot. The column holds only four bytes.
    private static func abbreviation(of origin: Ballot) -> UInt32 { UInt32(truncatingIfNeeded: origin.tie) }

    // MARK: Writing

    /// The TTL of the parts of a state.
    package struct Lifetime: Sendable {
        package let now: Int64
        package let seconds: UInt32

        /// - Parameter graceSeconds: the table's `gc_grace_seconds`.
        package init(now: Int64, graceSeconds: Int) {
            self.now = now
            self.seconds = UInt32(max(Lifetime.minimum, min(Lifetime.maximum, graceSeconds)))
        }

        init(now: Int64, seconds: UInt32) { (self.now, self.seconds) = (now, seconds) }

        /// Allows for clock drift, and for a proposal that arrives after a later ballot has begun elsewhere.
        fileprivate static let marginSeconds: Int64 = 120
        fileprivate static let minimum: Int = 3 * 60 * 60
        private static let maximum = 20 * 365 * 24 * 60 * 60

        var expiry: Int64 { now &+ Int64(seconds) }

        /// Returns a decision's expiry, counted from its ballot so that it is the same on all replicas. It is not
        /// counted from `origin`, which can be older than a proposal that the decision superseded.
        func expiry(ofDecision ballot: Ballot) -> Int64 {
            min(expiry, ballot.microseconds / 1_000_000 &+ Int64(seconds))
        }
    }

    /// The parts of a state that a write replaces.
    struct Change {
        let promised: Bool
        let accepted: Bool
        let committed: Bool
        /// Nil to keep the stored one.
        var receipt: UInt32?

        init(from old: borrowing PaxosState, to new: borrowing PaxosState) {
            (promised, accepted) = (old.promised != new.promised, old.accepted != new.accepted)
            committed = old.committed != new.committed
        }

        var isEmpty: Bool { !promised && !accepted && !committed }
    }

    /// The keys of a row.
    typealias Address = (token: Token, key: [UInt8], clustering: [UInt8])

    /// Returns the mutation that changes a partition's row from `stored` to `state`.
    ///
    /// - Parameter receipt: nil to keep the stored one.
    package func mutation(
        in clustering: [UInt8], key: [UInt8], from stored: Stored, to state: PaxosState, _ lifetime: Lifetime,
        receipt: UInt32? = nil
    ) -> [UInt8] {
        var change: Change = Change(from: stored.state, to: state)
        change.receipt = receipt
        var writer: ByteWriter = ByteWriter(capacity: 256)
        var scratch: ByteWriter = ByteWriter(capacity: 64)
        write(
            change, of: stored, to: state, lifetime, at: (Token(ofKey: key.span.bytes), key, clustering), &writer,
            &scratch)
        return writer.array()
    }

    /// Appends that mutation to `writer`. Hot: once for each message.
    func write(
        _ change: Change, of stored: borrowing Stored, to state: PaxosState, _ lifetime: Lifetime, at address: Address,
        _ writer: inout ByteWriter, _ value: inout ByteWriter
    ) {
        let timestamps: SIMD16<Int64> = stored.timestamps
        write(rowAt: address, base: state.floor, to: &writer) { row, writer in
            for column in columns {
                value.removeAll()
                guard let expiry = writeValue(of: column, change, state, lifetime, to: &value) else { continue }
                // A tombstone wins a timestamp tie, so it needs no increment. Its timestamp must stay below the next
                // ballot's.
                let earliest: Int64 = timestamps[Int(column)] &+ (value.isEmpty ? 0 : 1)
                let timestamp: Int64 = max(earliest, ballot(of: column, in: state).microseconds)
                if value.isEmpty {
                    row.tombstone(column: column, timestamp: timestamp, deletedSeconds: lifetime.now, to: &writer)
                } else {
                    row.live(
                        column: column, timestamp: timestamp, ttl: lifetime.seconds, expiresSeconds: expiry,
                        value: value.span, to: &writer)
                }
            }
        }
    }

    /// Returns the mutation that records a settlement. It does not depend on the stored state, so it is safe if it
    /// arrives before the decision.
    func mutation(in clustering: [UInt8], key: [UInt8], settling origin: Ballot, _ lifetime: Lifetime) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 256)
        write(rowAt: (Token(ofKey: key.span.bytes), key, clustering), base: origin, to: &writer) { row, writer in
            withUnsafeBytes(of: PaxosTable.abbreviation(of: origin).bigEndian) { abbreviation in
                row.live(
                    column: settlement, timestamp: origin.microseconds, ttl: lifetime.seconds,
                    expiresSeconds: lifetime.expiry, value: abbreviation.bytes, to: &writer)
            }
        }
        return writer.array()
    }

    private func write(
        rowAt address: Address, base: Ballot, to writer: inout ByteWriter,
        cells: (inout RowWriter, inout ByteWriter) -> Void
    ) {
        let (key, clustering): ([UInt8], [UInt8]) = (address.key, address.clustering)
        var mutation = MutationWriter(table: id, token: address.token, key: key.span.bytes, to: &writer)
        mutation.beginRows(&writer)
        let start: Int = mutation.beginRow(clustering: clustering.span.bytes, to: &writer)
        var row = RowWriter(marker: nil, baseTimestamp: base.microseconds, deletion: .none, to: &writer)
        cells(&row, &writer)
        row.finish(&writer)
        mutation.endBody(start, &writer)
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
    }

    /// Returns the ballot that gives a cell its write timestamp. Streaming merges the rows of several replicas by
    /// timestamp. A late commit must therefore not use a newer promise's timestamp: it would shadow what another
    /// replica accepted or committed in between.
    private func ballot(of column: UInt16, in state: PaxosState) -> Ballot {
        switch column {
        case promised: state.promised
        case accepted, acceptedBallot: state.accepted?.ballot ?? state.committed?.ballot ?? .none
        default: state.committed?.ballot ?? .none
        }
    }

    /// Writes the new value of a cell, or nothing for a tombstone. Returns its expiry, or nil if it does not change.
    private func writeValue(
        of column: UInt16, _ change: Change, _ state: PaxosState, _ lifetime: Lifetime, to value: inout ByteWriter
    ) -> Int64? {
        switch column {
        case promised where change.promised: value.writeIdentifier(state.promised.uuid)
        case acceptedBallot where change.accepted:
            if let ballot = state.accepted?.ballot { value.writeIdentifier(ballot.uuid) }
        case accepted where change.accepted: state.accepted?.write(to: &value)
        default:
            guard let ballot = state.committed?.ballot else { return nil }
            switch column {
            case committedBallot where change.committed: value.writeIdentifier(ballot.uuid)
            case committed where change.committed: state.committed?.write(to: &value)
            case receipt:
                guard let receipt = change.receipt else { return nil }
                value.write(receipt)
            default: return nil
            }
            return lifetime.expiry(ofDecision: ballot)
        }
        return lifetime.expiry
    }
}
