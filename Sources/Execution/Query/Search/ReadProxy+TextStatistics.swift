import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

extension ReadProxy {
    /// Gives the scorers of a read the statistics of the whole table, whatever part of it the statement reads.
    func loadStatistics(
        for texts: StatementTexts, _ table: CompiledTable, _ read: SelectRead, _ context: RequestContext
    ) async throws {
        for scorer in texts.scorers {
            scorer.use(try await statistics(of: scorer.query.terms, in: scorer.index, table, read, context))
        }
    }

    func statistics(
        of terms: [[UInt8]], in index: CompiledIndex, _ table: CompiledTable, _ read: SelectRead,
        _ context: RequestContext
    ) async throws -> TextStatistics {
        try read.cancellation?.check()
        if read.deadline.hasPassed(host.time) {
            throw CQLError.readTimeout(context.consistency, received: 0, required: 1, isDataPresent: false)
        }
        let ranges: [ReplicatedTokens] = try placed([ReadCommand(partitions: .all)], of: table).map {
            (part: PlacedRead) in
            // Each part starts after a token and ends with one, and no key has the smallest.
            let (after, last): (Token, Token) = (part.command.partitions.start.token, part.command.partitions.end.token)
            return ((after == .minimum ? after : min(last, Token(ordinal: after.ordinal &+ 1)))...last, part.plan)
        }
        let isLocal: Bool = [.localOne, .localQuorum, .localSerial, .nodeLocal].contains(context.consistency)
        return await coordination.reads.textStatistics(
            of: terms, table: table.definition.id, index: index.target.id, ranges, isLocal ? .localOne : .one,
            timeoutMilliseconds: read.deadline.leftMilliseconds(host.time), trace: context.trace)
    }
}
