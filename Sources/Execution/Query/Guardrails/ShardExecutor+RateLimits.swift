import CQL
import DataModel
import Environment
import Primitives

/// Rate limits. The coordinator charges a request before contacting any replica, so a rejected write is never applied.
extension ShardExecutor {
    func chargeRole(_ context: RequestContext, statementCount: Int = 1) throws(CQLError) {
        if context.isRateLimited, let login = context.login { try charge(login, max(1, statementCount)) }
    }

    func charge(_ login: Login, _ count: Int) throws(CQLError) {
        guard let limit = configuration.guardrails.rates.limit(of: login.principal) else { return }
        var role: String = login.principal.role
        if acquire(count, from: role.withUTF8 { Murmur3.hash(UnsafeRawBufferPointer($0).bytes).low }, limit) { return }
        throw ShardExecutor.rateLimitError(limit, "role \(role)")
    }

    func chargeWrites(_ workItems: [PartitionWork], _ context: RequestContext) throws(CQLError) {
        if context.isRateLimited { try chargePartitions(workItems.map { ($0.table, $0.token) }, isRead: false) }
    }

    /// Charges all partitions or none, so that retries for a hot partition do not use up the limits of the others.
    func chargePartitions(_ partitions: [(CompiledTable, Token)], isRead: Bool) throws(CQLError) {
        var charged: [(hash: UInt64, limit: RateLimits.Limit)] = []
        do throws(CQLError) {
            for (table, token) in partitions {
                guard let limit = configuration.guardrails.rates.limit(of: table, isRead: isRead) else { continue }
                try charge(table, token, limit)
                charged.append((ShardExecutor.hash(table, token), limit))
            }
        } catch {
            for (hash, limit) in charged {
                node.guardrails.limiter(limit.kind).refund(hash, perSecond: limit.perSecond)
            }
            throw error
        }
    }

    func charge(_ table: CompiledTable, _ token: Token, _ limit: RateLimits.Limit) throws(CQLError) {
        if acquire(1, from: ShardExecutor.hash(table, token), limit) { return }
        throw ShardExecutor.rateLimitError(
            limit, "the partition with token \(token.value) of \(table.keyspace).\(table.name)")
    }

    private func acquire(_ count: Int, from hash: UInt64, _ limit: RateLimits.Limit) -> Bool {
        #if PLANTS
        let hash: UInt64 = InjectedBug.isEnabled(.rateLimitPerShard) ? hash &+ UInt64(index) : hash
        #endif
        return node.guardrails.limiter(limit.kind).acquire(
            count, from: hash, perSecond: limit.perSecond, now: time.monotonicNanoseconds)
    }

    private static func hash(_ table: CompiledTable, _ token: Token) -> UInt64 {
        token.ordinal ^ table.definition.id.low ^ table.definition.id.high
    }

    private static func rateLimitError(_ limit: RateLimits.Limit, _ subject: String) -> CQLError {
        .overloaded(
            message: "Rate limit \(limit.setting) exceeded: \(subject) is limited to \(limit.perSecond) per second on "
                + "this node. The request was not executed; retry it later.")
    }
}
