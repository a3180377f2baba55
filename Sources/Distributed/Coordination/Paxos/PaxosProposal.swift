package import Primitives

/// A value that was proposed for a partition: a mutation, or nothing, under the ballot with which it was proposed last.
///
/// A value that is found unfinished is proposed again with a greater ballot; its bytes stay as they are, so that it is
/// the same write however often it is applied. `origin` says which value it is. `ancestors` says which values were
/// decided before it, so that whoever lost sight of a proposal can find out what became of it.
package struct PaxosProposal: Hashable, Sendable {
    package var ballot: Ballot
    /// The ballot with which the value was proposed first.
    package let origin: Ballot
    /// The origins of the values that were decided before, the last one first; `.none` stands for the beginning.
    package let ancestors: [Ballot]
    /// Empty when nothing is written: reads, and conditions that do not hold. Those are never recorded as decisions, so
    /// an empty mutation in a recorded decision says that a quorum has its rows.
    package private(set) var mutation: [UInt8]
    /// Makes the value an intent, which is recorded as a decision only if its transaction commits. Nil in a decision once
    /// all participants have recorded theirs.
    package var transaction: TransactionRecord?
    /// The result of a transaction that has an ID, in the partition of that ID.
    package let outcome: [UInt8]?

    /// How many ancestors are remembered.
    package static let ancestorLimit = 16

    package init(
        ballot: Ballot, origin: Ballot? = nil, ancestors: [Ballot] = [.none], mutation: [UInt8],
        transaction: TransactionRecord? = nil, outcome: [UInt8]? = nil
    ) {
        (self.transaction, self.outcome) = (transaction, outcome)
        self.ballot = ballot
        self.origin = origin ?? ballot
        self.ancestors =
            ancestors.count > PaxosProposal.ancestorLimit
            ? Array(ancestors.prefix(PaxosProposal.ancestorLimit)) : ancestors
        self.mutation = mutation
    }

    package var isEmpty: Bool { mutation.isEmpty && transaction == nil && outcome == nil }

    /// The same value, proposed anew.
    package func proposed(with ballot: Ballot) -> PaxosProposal {
        var again: PaxosProposal = self
        again.ballot = ballot
        return again
    }

    /// The same decision, for replicas to record once a quorum has its rows.
    package var withoutMutation: PaxosProposal {
        var rest: PaxosProposal = self
        rest.mutation = []
        return rest
    }

    /// What a value that follows this one has for ancestors.
    package var lineage: [Ballot] { Array(([origin] + ancestors).prefix(PaxosProposal.ancestorLimit)) }

    //     proposal := ballot (16) · origin (16) · u8 count · ancestor (16) * · u32 length · mutation
    //                 · [transaction] · [u32 length · outcome]
    //
    // The two high bits of `count` announce the optional parts (formats 12).

    private static let hasTransaction: UInt8 = 0x80
    private static let hasOutcome: UInt8 = 0x40

    package func write(to writer: inout ByteWriter) {
        ballot.write(to: &writer)
        origin.write(to: &writer)
        let flags: UInt8 =
            (transaction == nil ? 0 : PaxosProposal.hasTransaction) | (outcome == nil ? 0 : PaxosProposal.hasOutcome)
        writer.write(UInt8(truncatingIfNeeded: ancestors.count) | flags)
        for ancestor in ancestors { ancestor.write(to: &writer) }
        writer.write(UInt32(truncatingIfNeeded: mutation.count))
        writer.write(mutation)
        transaction?.write(to: &writer)
        guard let outcome else { return }
        writer.write(UInt32(truncatingIfNeeded: outcome.count))
        writer.write(outcome)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.ballot = try Ballot(from: &reader)
        self.origin = try Ballot(from: &reader)
        let flags: UInt8 = try reader.readUInt8()
        let count = Int(flags & ~(PaxosProposal.hasTransaction | PaxosProposal.hasOutcome))
        guard count <= PaxosProposal.ancestorLimit, origin <= ballot else {
            throw .invalid(offset: reader.offset, what: "an invalid proposal")
        }
        var ancestors: [Ballot] = []
        ancestors.reserveCapacity(count)
        for _ in 0..<count { ancestors.append(try Ballot(from: &reader)) }
        self.ancestors = ancestors
        self.mutation = try reader.readArray(Int(try reader.readUInt32()))
        self.transaction = flags & PaxosProposal.hasTransaction == 0 ? nil : try TransactionRecord(from: &reader)
        self.outcome = flags & PaxosProposal.hasOutcome == 0 ? nil : try reader.readArray(Int(try reader.readUInt32()))
    }

    package var encoded: [UInt8] {
        let recordByteCount: Int = 64 * (transaction?.participants.count ?? 0)
        var writer = ByteWriter(capacity: 64 + Ballot.byteCount * ancestors.count + mutation.count + recordByteCount)
        write(to: &writer)
        return writer.array()
    }

    package init(decoding bytes: [UInt8]) throws(DecodingError) {
        try self.init(decoding: bytes.span.bytes)
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        try self.init(from: &reader)
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after a proposal") }
    }
}

/// What became of a value that was proposed and whose acceptance was not seen.
package enum ProposalFate: Sendable, Equatable {
    /// It was decided.
    case decided
    /// It has not been decided before the present ballot, and is not once something else is decided with it.
    case undecided
    /// So much has been decided since that nobody knows any more.
    case unknown
}

extension PaxosProposal? {
    /// What became of the value that was first proposed with `origin`, when this is the last one known to be decided.
    ///
    /// Values are decided in the order of their origins, so one that is not among those around it was passed over.
    package func fate(of origin: Ballot) -> ProposalFate {
        guard let last = self, last.origin >= origin else { return .undecided }
        if last.origin == origin || last.ancestors.contains(origin) { return .decided }
        return last.ancestors.contains { $0 < origin } ? .undecided : .unknown
    }
}
