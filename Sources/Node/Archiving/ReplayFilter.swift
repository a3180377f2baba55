package import DataModel
package import Primitives

/// Selects the archived mutations that a restore replays from one node's segments. A pure value.
package struct ReplayFilter {
    /// The time before which a truncation removed the mutations of some tokens.
    package typealias Cutoff = (tokens: ShardTokens, microseconds: Int64)

    private struct Table {
        let tokens: TokenRanges
        let incarnation: UInt64
        var cutoffs: [Cutoff] = []
    }

    private let times: Range<Int64>
    private var tables: [UUID: Table] = [:]

    /// - Parameter tokens: the tokens to replay, by table ID. Other tables are skipped.
    package init(_ definitions: [TableDefinition], tokens: [UUID: TokenRanges], times: Range<Int64>) {
        self.times = times
        for table in definitions {
            tables[table.id] = tokens[table.id].map { Table(tokens: $0, incarnation: table.incarnation) }
        }
    }

    package mutating func setCutoffs(_ cutoffs: [Cutoff], of table: UUID) { tables[table]?.cutoffs = cutoffs }

    /// Returns the selected mutations of the segment's next block, or nil at its end.
    package func nextBatch(of segment: inout ArchiveSegment) throws -> ReplayBatch? {
        guard let records = try segment.nextBlock() else { return nil }
        return ReplayBatch(mutations: try records.filter { try isReplayed($0) }.map(\.mutation))
    }

    private func isReplayed(_ record: ArchiveSegment.Record) throws(DecodingError) -> Bool {
        let mutation: [UInt8] = record.mutation
        let head: MutationReader = try MutationReader(mutation.span.bytes)
        let token: Token = head.token
        guard times.contains(record.microseconds), let table = tables[head.table] else { return false }
        return table.incarnation == record.incarnation && table.tokens.contains(token)
            && !table.cutoffs.contains { record.microseconds < $0.microseconds && $0.tokens.contains(token) }
    }
}
