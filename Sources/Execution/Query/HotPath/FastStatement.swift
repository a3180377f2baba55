package import CQL
import Coordination
package import DataModel
import Storage

/// A simple statement on one shard, with everything that its requests would otherwise look up. It is valid until the
/// schema, the guardrails or the membership change. Confined to the shard's event loop.
///
/// Hot: a request retains only this object. State shared between shards is only read, so that no cache line bounces
/// between CPUs.
public final class FastStatement {
    public let prepared: PreparedStatement
    public let isRead: Bool
    /// A write with a condition needs `HotPath.writeConditionally`.
    package let isConditional: Bool
    /// The index of its table in the request statistics.
    public let slot: Int
    /// Distinguishes it from the other statements of its table (`ShardExecutor.shape`).
    public let number: Int
    let table: CompiledTable
    let store: TableStore
    let ring: RingPlans
    let partitionKey: [FastValue]
    let clustering: [FastValue]
    /// Set if the partition key is a single bind marker.
    let singleKey: FastCell?
    /// Set if a single bind marker has the list of partition keys.
    let keyList: FastCell?
    let binder: FastBinder
    let markerCount: Int
    /// Whether its requests need `HotPath.bind`.
    package let computesValues: Bool
    /// Whether its requests may have to be split by partition.
    package let hasPartitionList: Bool
    let timeout: RequestedTimeout?
    /// Whether a request can run as it has arrived, without values to compute, a list to split or a timeout to watch.
    package let isPlain: Bool
    /// Whether it returns or restricts a masked column.
    package let hasMasks: Bool
    /// Decides whether to split the next read.
    var splits: PageForecast = PageForecast()
    /// The split reads in flight, and how many there may be. The limit starts low, because their rows may be large.
    var splitReads: (count: Int, limit: Int) = (0, 2)
    /// Whether `TextStatements` may use it.
    let acceptsLiterals: Bool

    // For writes.
    let cells: UnsafeMutableBufferPointer<FastCell>
    let write: FastWrite?
    let writesMarker: Bool
    let isCounter: Bool
    /// Whether the write copies values into one row, with nothing to evaluate or check.
    let copiesOneRow: Bool
    /// Whether the write has no USING TIMESTAMP or TTL, and no values that may need sorting.
    let isPlainWrite: Bool
    let listPathSource: TimeUUIDSource
    /// Whether a condition has read a row that is too large to go uncounted.
    var hasReadLargeRow: Bool = false

    // For reads.
    let read: FastRead?
    let isOneRow: Bool
    /// Whether the general path would search an index.
    let hasIndex: Bool
    /// A per-shard copy, because each response retains it.
    let result: ResultMetadata
    /// The IDs of the columns to read, ascending, or nil for all.
    let fetchedColumnIDs: [UInt16]?
    /// Like `fetchedColumnIDs`, but never nil.
    let comparedColumns: [UInt16]
    let speculation: SpeculativeRetry
    let run: SelectRun?
    let projection: RowProjection?
    var pages = PageForecast()

    let guardrails: FastGuardrails

    /// Returns nil if the statement is not simple, or its table needs the general path.
    init?(_ prepared: PreparedStatement, on executor: ShardExecutor) {
        var (read, write): (FastRead?, FastWrite?) = (nil, nil)
        let markerCount: Int = prepared.markerNames.count
        if case .select(let plan) = prepared.plan { read = FastRead(plan, markerCount: markerCount) }
        if case .modification(let plan) = prepared.plan { write = FastWrite(plan, markerCount: markerCount) }
        guard let table = prepared.table, let keys = read?.keys ?? write?.keys,
            let computed = read?.computed ?? write?.computed, computed.valueCount < 1 << 16,
            let store = executor.store.table(table.definition.id),
            // Another shard may pass on a plan with a dropped column, and Paxos checks only against later schemas.
            write?.condition == nil || table.definition.columns == store.definition.columns,
            let placed = try? executor.placements.entry(of: table)
        else { return nil }
        (self.prepared, self.table, self.store, self.read, self.write) = (prepared, table, store, read, write)
        (self.isRead, self.isConditional) = (read != nil, write?.condition != nil)
        self.slot = executor.requests.slot(of: table.definition.id)
        self.number = executor.number(of: prepared, slot: slot)
        self.ring = executor.coordination.view.plans(for: placed.placement, table.replicas)
        (self.partitionKey, self.clustering) = (keys.partitionKey, keys.clustering)
        if keys.partitionKey.count == 1, case .marker(let index) = keys.partitionKey[0].source {
            self.singleKey = FastCell(
                column: 0, kind: table.partitionKey[0].type.kind, source: Int32(truncatingIfNeeded: index))
        } else {
            self.singleKey = nil
        }
        self.keyList = keys.listMarker.map {
            FastCell(column: 0, kind: table.partitionKey[0].type.kind, source: Int32(truncatingIfNeeded: $0))
        }
        self.timeout = prepared.timeouts.first.flatMap(RequestedTimeout.init)
        self.isPlain = computed.expressions.isEmpty && !keys.partitionKey.isEmpty && prepared.timeouts.isEmpty
        self.hasMasks = read.map { $0.plan.masked != nil || !$0.plan.restrictedMasks.isEmpty } ?? false
        self.binder = FastBinder(computed, names: prepared.markerNames)
        (self.markerCount, self.computesValues) = (markerCount, !computed.expressions.isEmpty)
        self.hasPartitionList = keys.partitionKey.isEmpty
        self.acceptsLiterals = read?.acceptsLiterals ?? write?.acceptsLiterals ?? false
        self.cells = .allocate(capacity: write?.cells.count ?? 0)
        _ = cells.initialize(fromContentsOf: write?.cells ?? [])
        self.copiesOneRow =
            write.map { $0.isOneRow && !$0.deletesRows && !$0.evaluatesValues && table.views.keyLimits.isEmpty }
            ?? false
        self.isCounter = table.isCounter
        self.listPathSource = executor.identifiers
        self.writesMarker = write?.writesMarker ?? false
        self.isPlainWrite = write.map { $0.timestamp == nil && $0.timeToLive == nil && $0.unordered.isEmpty } ?? false
        let run: SelectRun? = read.map {
            SelectRun(
                plan: $0.plan, bindings: FastBuffers.makeBindings(executor.identifiers), limit: 0,
                perPartitionLimit: Int(Int32.max),
                pageSize: 0, resuming: nil, tombstones: TombstoneLimit(table, RequestContext(), executor.node))
        }
        run?.batch = executor.hotPath.buffers.batch
        self.run = run
        self.projection = run?.projection
        self.result = read == nil ? .empty : ResultMetadata(columns: prepared.result.columns.map(\.self))
        self.isOneRow = read?.isOneRow ?? false
        self.hasIndex = read?.plan.indexes.isEmpty == false
        self.fetchedColumnIDs = run?.plan.fetchedColumnIDs?.map(\.self)
        self.comparedColumns = fetchedColumnIDs ?? table.regulars.map(\.definition.id).sorted()
        self.speculation = SpeculativeRetry(table.definition.options.speculativeRetry)
        self.guardrails = FastGuardrails(read, write, table, executor.configuration.guardrails)
    }

    deinit {
        cells.deallocate()
    }
}

/// The simple statements that a shard has executed, keyed by the identity of the prepared statement.
struct FastStatements {
    /// The version of the cluster view for which they were built.
    fileprivate var version: UInt64 = 0
    fileprivate var all: [ObjectIdentifier: FastStatement] = [:]
    fileprivate var byteCount = 0
    /// The most recently used statements, indexed by a hash of their identity.
    fileprivate var recent: [FastStatement?] = Array(repeating: nil, count: 64)

    mutating func removeAll() { self = FastStatements() }

    @inline(__always)
    fileprivate static func slot(of identity: ObjectIdentifier) -> Int {
        Int(truncatingIfNeeded: (UInt64(UInt(bitPattern: identity)) &* 0x9E37_79B9_7F4A_7C15) >> 58)
    }
}

extension ShardExecutor {
    /// Returns the prepared statement with this ID, if it exists and is simple. Hot: runs once per EXECUTE.
    public func fastStatement(_ id: StatementID) -> FastStatement? {
        guard let identity = statements.identity(of: id) else { return nil }
        return recentStatement(identity) ?? statements.find(id).flatMap(findStatement)
    }

    /// Returns this shard's hot-path version of a statement, or nil if it is not simple.
    public func fastStatement(_ prepared: PreparedStatement) -> FastStatement? {
        recentStatement(ObjectIdentifier(prepared)) ?? findStatement(prepared)
    }

    /// Returns the variant of a statement that masks what a role may not see, or nil if it needs the general path.
    package func fastStatement(_ statement: FastStatement, visibleTo login: Login) -> FastStatement? {
        if login.permits(.unmask, on: statement.table) { return statement }
        if statement.read?.plan.restrictedMasks.isEmpty == false, !login.permits(.selectMasked, on: statement.table) {
            return nil
        }
        guard let masked = statement.prepared.masked else { return statement }
        return fastStatement(masked)
    }

    /// Returns a recently used statement by the identity of its `PreparedStatement`, without touching that object.
    @inline(__always)
    package func recentStatement(_ identity: ObjectIdentifier) -> FastStatement? {
        guard fastStatements.version == coordination.view.version,
            let found = fastStatements.recent[FastStatements.slot(of: identity)],
            ObjectIdentifier(found.prepared) == identity
        else { return nil }
        return found
    }

    @inline(never)
    private func findStatement(_ prepared: PreparedStatement) -> FastStatement? {
        guard prepared.mayRunInline else { return nil }
        // Fast statements retain prepared statements that the cache has evicted.
        let isOverLimit: Bool = fastStatements.byteCount > 2 * statements.byteLimit
        if isOverLimit || fastStatements.version != coordination.view.version { fastStatements.removeAll() }
        fastStatements.version = coordination.view.version
        let identity = ObjectIdentifier(prepared)
        guard let found = fastStatements.all[identity] ?? FastStatement(prepared, on: self) else { return nil }
        if fastStatements.all.updateValue(found, forKey: identity) == nil {
            fastStatements.byteCount += StatementCache.byteCount(of: prepared)
        }
        fastStatements.recent[FastStatements.slot(of: identity)] = found
        return found
    }
}

/// A pending request carries two small numbers instead of its statement. They identify it if it turns out to be slow.
extension ShardExecutor {
    /// The number of distinct statements tracked per table. All further statements share this number.
    private static let shapeLimit = 30

    fileprivate func number(of statement: PreparedStatement, slot: Int) -> Int {
        let (shape, known): (String, [String]) = (StatementShape.of(statement.text), shapes[slot] ?? [])
        if let number = known.firstIndex(of: shape) { return number }
        if known.count < ShardExecutor.shapeLimit { shapes[slot] = known + [shape] }
        return known.count
    }

    /// Returns a statement's text without its values, or nil if it was beyond the limit.
    package func shape(slot: Int, number: Int) -> String? { shapes[slot]?.dropFirst(number).first }
}

extension FastStatement {
    package var kind: RequestKind { isRead ? .read : isConditional ? .conditionalWrite : .write }
    package var hasLimit: Bool { read?.limit != nil }

    /// The error for a request whose deadline has passed while it waited for this node.
    package func timeoutError(at level: Consistency) -> CQLError {
        // All ranges need the same number of responses, except during a ring change.
        let plan: ReplicaPlan = ring.plan(of: .maximum)
        if isRead {
            return .readTimeout(level, received: 0, required: plan.readRule(level).needed, isDataPresent: false)
        }
        let kind: WriteKind = isCounter ? .counter : hasPartitionList ? .unloggedBatch : .simple
        return .writeTimeout(kind.writeType, level, received: 0, required: plan.writeRule(level).needed)
    }

    package var readsSingleRow: Bool { isOneRow && !hasPartitionList }
    /// Only the general path has warnings.
    package var needsWarning: Bool { store.isUnbuiltView }
    /// Larger requests that update views take the general path, which charges them to `WriteMemory`.
    package static var viewWriteByteLimit: Int { 8 << 10 }
    package var updatesViews: Bool { !isRead && table.views.isBase }
}
