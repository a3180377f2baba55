import CQL
import Coordination
import DataModel
import Environment
import Storage

extension ReadProxy {
    /// Returns table-wide statistics for each search, regardless of which part of the table the statement reads.
    ///
    /// Together they wait for at most half of the remaining time, so an unresponsive replica leaves time to read.
    func statistics(
        of searches: [(index: CompiledIndex, terms: [[UInt8]])], _ table: CompiledTable, _ read: SelectRead,
        _ context: RequestContext
    ) async throws -> [TextStatistics] {
        let timeout: UInt32 =
            read.deadline.remainingMilliseconds(host.time) / UInt32(clamping: max(1, 2 * searches.count))
        let isLocal: Bool = [.localOne, .localQuorum, .localSerial, .nodeLocal].contains(context.consistency)
        var found: [TextStatistics] = []
        for (index, terms) in searches {
            try read.cancellation?.check()
            if read.deadline.hasPassed(host.time) {
                throw CQLError.readTimeout(context.consistency, received: 0, required: 1, isDataPresent: false)
            }
            found.append(
                await coordination.reads.textStatistics(
                    of: terms, table: table.definition.id, index: index.target.id, try ranges(of: table),
                    isLocal ? .localOne : .one, timeoutMilliseconds: timeout, trace: context.trace))
        }
        return found
    }

    private func ranges(of table: CompiledTable) throws -> [ReplicatedTokens] {
        try placed([ReadCommand(partitions: .all)], of: table).map { (part: PlacedRead) in
            // Each part excludes its start token and includes its end token. No key has the minimum token.
            let (after, last): (Token, Token) = (part.command.partitions.start.token, part.command.partitions.end.token)
            return ((after == .minimum ? after : min(last, Token(ordinal: after.ordinal &+ 1)))...last, part.plan)
        }
    }
}
