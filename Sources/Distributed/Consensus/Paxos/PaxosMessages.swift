import Cluster
package import Coordination
package import DataModel
package import Primitives
import Storage

/// A Paxos prepare request, combined with a read of the partition:
///
///     prepare := ballot (16) · since i64 · placement · table UUID · key (u16 length · bytes) · [page request]
///     placement := epoch u64 · fingerprint u64
package struct PaxosPrepare: Sendable, Hashable {
    /// `.none` requests a read without a promise, which is rejected unless `PaxosState.isQuiet` (format 13).
    package let ballot: Ballot
    /// When the client request started, in microseconds. The request that has waited longer has priority.
    package let since: Int64
    package let placement: PlacementStamp
    package let table: UUID
    package let key: [UInt8]
    /// What to read from the partition; nil if the replica does not serve reads.
    package let read: PageRequest?
    /// The ID of a `RepeatableWrite`, which `paxosPrepareWrite` sends before the rest.
    var repeatable: UUID?
    /// Whether a read without a ballot takes priority until its request reads without this flag.
    var isHolding: Bool = false
    /// Whether it is a read of a `SharedBallot`, which needs only the ballots of the replica's values.
    var isGuest: Bool = false
    var roundTime: RoundTime = .short

    var verb: Verb { roundTime.isShort ? untimedVerb : .paxosTimedPrepare }
    private var untimedVerb: Verb {
        if isGuest { return .paxosGuestRead }
        return isHolding ? .paxosHoldingRead : repeatable == nil ? .paxosPrepare : .paxosPrepareWrite
    }

    package init(
        ballot: Ballot, since: Int64, placement: PlacementStamp = .none, table: UUID, key: [UInt8], read: PageRequest?
    ) {
        self.ballot = ballot
        self.since = since
        self.placement = placement
        self.table = table
        self.key = key
        self.read = read
    }

    package var token: Token { Token(ofKey: key.span.bytes) }

    package func write(to writer: inout ByteWriter) {
        ballot.write(to: &writer)
        writer.write(since)
        placement.write(to: &writer)
        writer.write(table, key)
        read?.write(to: &writer)
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.ballot = try Ballot(from: &reader)
        self.since = try reader.readInt64()
        self.placement = try PlacementStamp(from: &reader)
        let partition: (table: UUID, key: [UInt8]) = try reader.readPartition()
        self.table = partition.table
        self.key = partition.key
        guard !reader.isAtEnd else {
            self.read = nil
            return
        }
        let pageRequest = try PageRequest(decoding: reader.rest)
        let token = Token(ofKey: partition.key.span.bytes)
        guard pageRequest.table == partition.table, pageRequest.further.isEmpty,
            pageRequest.command.partitions == .one(token: token, key: partition.key)
        else { throw .invalid(offset: reader.offset, what: "the read and the ballot are for different partitions") }
        self.read = pageRequest
    }

    /// Writes what `verb` has in front of a plain prepare.
    func writePrefix(to writer: inout ByteWriter) {
        if !roundTime.isShort {
            writer.write(roundTime.milliseconds)
            writer.write(untimedVerb.rawValue)
        }
        if untimedVerb == .paxosPrepareWrite, let repeatable { writer.writeIdentifier(repeatable) }
    }

    init(_ outerVerb: Verb, decoding bytes: RawSpan) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes)
        let isTimed: Bool = outerVerb == .paxosTimedPrepare
        let time: RoundTime = isTimed ? RoundTime(milliseconds: try reader.readUInt16()) : .short
        let verb: Verb? = isTimed ? Verb(rawValue: try reader.readUInt8()) : outerVerb
        guard
            verb == .paxosPrepare || verb == .paxosPrepareWrite || verb == .paxosHoldingRead || verb == .paxosGuestRead
        else {
            throw .invalid(offset: reader.offset, what: "an unknown kind of prepare")
        }
        let write: UUID? = verb == .paxosPrepareWrite ? try reader.readIdentifier() : nil
        try self.init(decoding: reader.rest)
        (repeatable, isHolding, roundTime) = (write, verb == .paxosHoldingRead, time)
        isGuest = verb == .paxosGuestRead
    }
}

/// The response to a prepare:
///
///     response := 0 (u8) · ballot (16) · is by priority u8
///               | 1 (u8) · flags u8 (1 accepted, 2 committed, 4 page, 8 timestamp, 16 quiet)
///                 · [proposal] · [proposal] · [i64] · [page]
package struct PrepareResponse: Sendable, Hashable {
    package let promise: PaxosPromise
    package var page: ReadPage?
    /// The timestamp of the repeatable write, if it has been decided before.
    var firstTimestamp: Int64?
    /// `PaxosState.isQuiet` before this promise.
    var wasQuiet: Bool = false

    package init(promise: PaxosPromise, page: ReadPage?) {
        self.promise = promise
        self.page = page
    }

    package func write(to writer: inout ByteWriter) {
        switch promise {
        case .refused(let ballot, let isByPriority):
            writer.write(UInt8(0))
            ballot.write(to: &writer)
            writer.write(UInt8(isByPriority ? 1 : 0))
        case .promised(let accepted, let committed):
            writer.write(UInt8(1))
            var flags: UInt8 = 0
            if accepted != nil { flags |= 1 }
            if committed != nil { flags |= 2 }
            if page != nil { flags |= 4 }
            if firstTimestamp != nil { flags |= 8 }
            if wasQuiet { flags |= 16 }
            writer.write(flags)
            accepted?.write(to: &writer)
            committed?.write(to: &writer)
            if let firstTimestamp { writer.write(firstTimestamp) }
            page?.write(to: &writer)
        }
    }

    package init(decoding bytes: RawSpan, _ cache: ProposalCache? = nil) throws(DecodingError) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8() == 1 else {
            let ballot = try Ballot(from: &reader)
            self.promise = .refused(by: ballot, isByPriority: try reader.readUInt8() != 0)
            self.page = nil
            return
        }
        let flags: UInt8 = try reader.readUInt8()
        guard flags & ~31 == 0 else { throw .invalid(offset: reader.offset, what: "unknown flags of a promise") }
        let accepted: PaxosProposal? = flags & 1 != 0 ? try PaxosProposal(from: &reader, cache) : nil
        let committed: PaxosProposal? = flags & 2 != 0 ? try PaxosProposal(from: &reader, cache) : nil
        self.promise = .promised(accepted: accepted, committed: committed)
        self.firstTimestamp = flags & 8 != 0 ? try reader.readInt64() : nil
        self.wasQuiet = flags & 16 != 0
        self.page = flags & 4 != 0 ? try ReadPage(decoding: reader.rest) : nil
    }
}

/// A Paxos propose request, with the last decision attached for a replica that may have missed it:
///
///     propose := placement · table UUID · key (u16 length · bytes) · has decision u8 · proposal · [proposal]
///                · [truncation i64]
package struct PaxosPropose: Sendable, Hashable {
    package let placement: PlacementStamp
    package let table: UUID
    package let key: [UInt8]
    package let proposal: PaxosProposal
    /// Applied before the proposal is accepted.
    package var decision: PaxosProposal?
    /// The oldest finished-truncation stamp among the replicas that were read for the value; nil before
    /// `FormatVersion.checkedWrites`.
    package var truncation: Int64?

    package init(
        placement: PlacementStamp = .none, table: UUID, key: [UInt8], proposal: PaxosProposal, decision: PaxosProposal?
    ) {
        self.placement = placement
        self.table = table
        self.key = key
        self.proposal = proposal
        self.decision = decision
    }

    package var token: Token { Token(ofKey: key.span.bytes) }

    package func write(to writer: inout ByteWriter) {
        placement.write(to: &writer)
        writer.write(table, key)
        writer.write(UInt8(decision == nil ? 0 : 1))
        proposal.write(to: &writer)
        decision?.write(to: &writer)
        if let truncation { writer.write(truncation) }
    }

    package init(decoding bytes: RawSpan, _ cache: ProposalCache? = nil) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.placement = try PlacementStamp(from: &reader)
        (self.table, self.key) = try reader.readPartition()
        let hasDecision: Bool = try reader.readUInt8() != 0
        self.proposal = try PaxosProposal(from: &reader, cache)
        self.decision = hasDecision ? try PaxosProposal(from: &reader, cache) : nil
        self.truncation = reader.remaining == 8 ? try reader.readInt64() : nil
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after a proposal") }
        try proposal.check(isFor: table, key)
        try decision?.check(isFor: table, key)
    }
}

/// The response to a proposal: 1 (u8) if it was accepted, or 0 (u8) followed by the higher ballot (16).
///
/// A second byte after an acceptance says that a backup needs the transaction as a whole (`WriteGroupRecorder`).
package enum ProposeResponse {
    package static func write(refusedBy ballot: Ballot?, to writer: inout ByteWriter) {
        writer.write(UInt8(ballot == nil ? 1 : 0))
        ballot?.write(to: &writer)
    }

    package static func decode(_ bytes: RawSpan) throws(DecodingError) -> Ballot? {
        var reader = ByteReader(bytes)
        return try reader.readUInt8() == 1 ? nil : try Ballot(from: &reader)
    }
}

/// A Paxos commit request. An empty decision instead means that the proposer has released its ballot.
///
///     commit := table UUID · key (u16 length · bytes) · proposal · [truncation i64 | settled u8]
///
/// The response is empty.
package struct PaxosCommitMessage: Sendable, Hashable {
    package let table: UUID
    package let key: [UInt8]
    package let decision: PaxosProposal
    /// As in `PaxosPropose`.
    package var truncation: Int64?
    /// With an empty decision, means that no participant still needs the intent with its origin (format 12).
    package var isSettlement: Bool = false

    package init(table: UUID, key: [UInt8], decision: PaxosProposal) {
        self.table = table
        self.key = key
        self.decision = decision
    }

    package var token: Token { Token(ofKey: key.span.bytes) }

    package func write(to writer: inout ByteWriter) {
        writer.write(table, key)
        decision.write(to: &writer)
        if let truncation { writer.write(truncation) } else if isSettlement { writer.write(UInt8(1)) }
    }

    package init(decoding bytes: RawSpan, _ cache: ProposalCache? = nil) throws(DecodingError) {
        var reader = ByteReader(bytes)
        (self.table, self.key) = try reader.readPartition()
        self.decision = try PaxosProposal(from: &reader, cache)
        self.truncation = reader.remaining == 8 ? try reader.readInt64() : nil
        if decision.isEmpty, reader.remaining == 1 { self.isSettlement = try reader.readUInt8() == 1 }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after a decision") }
        if !decision.isEmpty { try decision.check(isFor: table, key) }
    }
}

extension PaxosProposal {
    /// Checks that the mutation is well formed and belongs to the given partition.
    package func check(isFor table: UUID, _ key: [UInt8]) throws(DecodingError) {
        if mutation.isEmpty { return }
        let bytes: RawSpan = mutation.span.bytes
        try MutationReader.validate(bytes)
        let reader = try MutationReader(bytes)
        guard reader.table == table, reader.token == Token(ofKey: key.span.bytes),
            key.withUnsafeBytes({ ByteOrder.compare($0, reader.key.unsafeBytes) == 0 })
        else { throw .invalid(offset: 0, what: "the value and the ballot are for different partitions") }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ table: UUID, _ key: [UInt8]) {
        write(table.high)
        write(table.low)
        write(UInt16(truncatingIfNeeded: key.count))
        write(key)
    }
}

extension ByteReader {
    fileprivate mutating func readPartition() throws(DecodingError) -> (UUID, [UInt8]) {
        let high: UInt64 = try readUInt64()
        let table = UUID(high: high, low: try readUInt64())
        return (table, try readArray(Int(try readUInt16())))
    }
}
