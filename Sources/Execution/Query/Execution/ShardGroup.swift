import CQL
package import Consensus
package import Coordination
package import DataModel
package import Environment
package import Storage
import Synchronization

/// All shards of a node.
///
/// `Sendable` is unchecked because the list of executors is filled at startup, before the group is shared.
public final class ShardGroup: @unchecked Sendable {
    package let engine: StorageEngine
    package let host: Host
    public private(set) var executors: [ShardExecutor] = []
    package let slices: ShardSlices
    package let coordination: NodeCoordination
    package let consensus: NodeConsensus
    let writeMemory: WriteMemory = WriteMemory()
    let waitingWrites = WaitingWrites()
    let overtimeSlots = Overtime.Slots()
    private let storedTraceProbability = Mutex(0.0)

    package init(
        engine: StorageEngine, host: Host, node: NodeContext, catalog: Catalog, coordination: NodeCoordination,
        consensus: NodeConsensus, limits: ExecutionLimits = ExecutionLimits()
    ) {
        self.engine = engine
        self.host = host
        self.coordination = coordination
        self.consensus = consensus
        self.slices = engine.slices
        coordination.tables.replaceAll(catalog.replications)
        self.executors = engine.shards.enumerated().map { index, store in
            ShardExecutor(
                index: index, store: store, host: host, node: node, group: self, catalog: catalog,
                coordination: coordination.shards[index], limits: limits)
        }
    }

    /// The probability, from 0 to 1, of tracing a request whose client did not ask for it (`settraceprobability`).
    package var traceProbability: Double {
        get { storedTraceProbability.withLock { $0 } }
        set {
            let probability: Double = newValue > 0 ? min(newValue, 1) : 0
            storedTraceProbability.withLock { $0 = probability }
            let threshold: UInt64 = probability < 1 ? UInt64(probability * 0x1p64) : .max
            for executor in executors { executor.loop.execute { executor.traceThreshold = threshold } }
        }
    }

    /// Runs work on a shard's event loop and returns its result.
    package func run<Value: Sendable>(
        on shard: Int, _ work: @escaping @Sendable (ShardExecutor) async throws -> Value
    ) async throws -> Value {
        try await start(on: shard, work).value()
    }

    func start<Value: Sendable>(
        on shard: Int, _ work: @escaping @Sendable (ShardExecutor) async throws -> Value
    ) -> LoopWork<Value, any Error> {
        let executor: ShardExecutor = executors[shard]
        return LoopWork(
            "shard work", on: executor.loop, of: host,
            ifUnfinished: CQLError.serverError(message: "The node is stopping")
        ) { try await work(executor) }
    }

    /// Runs work on several shards concurrently and waits for all of them, even if some fail.
    ///
    /// - Parameters:
    ///   - items: the items for each shard. Shards without items are skipped.
    ///   - localShard: the caller's shard, whose items run inline.
    package func run<Item: Sendable, Value: Sendable>(
        _ items: [[Item]], from localShard: Int,
        _ work: @escaping @Sendable (ShardExecutor, [Item]) async throws -> Value
    ) async throws -> [Value] {
        var started: [LoopWork<Value, any Error>] = []
        for (shard, part) in items.enumerated() where shard != localShard && !part.isEmpty {
            started.append(start(on: shard) { executor in try await work(executor, part) })
        }
        var results: [Result<Value, any Error>] = []
        if !items[localShard].isEmpty {
            do {
                results.append(.success(try await work(executors[localShard], items[localShard])))
            } catch { results.append(.failure(error)) }
        }
        for outcome in started {
            do {
                results.append(.success(try await outcome.value()))
            } catch { results.append(.failure(error)) }
        }
        return try results.map { try $0.get() }
    }

    /// Installs a new catalog on each shard in turn, and returns when all have it.
    package func publish(_ catalog: Catalog) async throws {
        try await coordination.prepare(for: catalog.schema)
        coordination.tables.replaceAll(catalog.replications)
        for shard in executors.indices {
            try await run(on: shard) { executor in executor.install(catalog) }
        }
    }
}

extension ShardExecutor {
    /// Switches to a new catalog and evicts the statements that are invalid under it.
    func install(_ catalog: Catalog) {
        configuration.catalog = catalog
        replica.updateWriteStages(for: catalog.schema)
        replica.reachSchema(epoch: catalog.epoch)
        placements.removeAll()
        fastStatements.removeAll()
        texts.removeAll()
        statements.keepOnly { $0.isValid(in: catalog) }
    }
}
