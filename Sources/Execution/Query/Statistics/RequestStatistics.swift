public import Primitives

/// The request kinds that statistics distinguish, with Cassandra's names.
public enum RequestKind: Int, Sendable, CaseIterable {
    case read, write, range, conditionalRead, conditionalWrite

    package var name: String {
        switch self {
        case .read: "Read"
        case .write: "Write"
        case .range: "RangeSlice"
        case .conditionalRead: "CASRead"
        case .conditionalWrite: "CASWrite"
        }
    }
}

/// The latencies and error counts of one kind of request.
public struct RequestCounts: Sendable, Hashable {
    public var nanoseconds = LogHistogram()
    public var timeouts: UInt64 = 0
    public var unavailables: UInt64 = 0
    public var failures: UInt64 = 0
    /// Request counts, indexed by the protocol code of the consistency level.
    public var byLevel: [UInt64] { (0..<12).map { levels[$0] } }
    fileprivate var levels = SIMD16<UInt64>()

    mutating func add(_ other: RequestCounts) {
        nanoseconds.add(other.nanoseconds)
        timeouts &+= other.timeouts
        unavailables &+= other.unavailables
        failures &+= other.failures
        levels &+= other.levels
    }
}

/// The coordinator latencies of one table.
public struct TableRequests: Sendable, Hashable {
    public var readNanoseconds = LogHistogram()
    public var writeNanoseconds = LogHistogram()
    public var rangeNanoseconds = LogHistogram()

    public init() {}

    @inline(__always)
    fileprivate mutating func record(_ nanoseconds: UInt64, _ kind: RequestKind, alsoIn all: inout LogHistogram) {
        switch kind {
        case .read, .conditionalRead: readNanoseconds.record(nanoseconds, alsoIn: &all)
        case .write, .conditionalWrite: writeNanoseconds.record(nanoseconds, alsoIn: &all)
        case .range: rangeNanoseconds.record(nanoseconds, alsoIn: &all)
        }
    }

    mutating func add(_ other: TableRequests) {
        readNanoseconds.add(other.readNanoseconds)
        writeNanoseconds.add(other.writeNanoseconds)
        rangeNanoseconds.add(other.rangeNanoseconds)
    }
}

/// The client request counts and latencies of one shard. Confined to the shard's event loop. Other callers get a copy.
public struct RequestStatistics: Sendable {
    private var kinds: [RequestCounts] = RequestKind.allCases.map { _ in RequestCounts() }
    /// Indexed by table slot. Slot 0 is for requests without a table, and for tables beyond `slotLimit`.
    private var tables: [TableRequests] = [TableRequests()]
    private var slots: [UUID: Int] = [:]
    /// The table ID of each slot after slot 0.
    private var tableIDs: [UUID] = []
    private var lastTable: UUID?
    private var lastSlot = 0
    /// The numbers of unprepared and prepared statements executed.
    public private(set) var textStatementCount: UInt64 = 0
    public private(set) var preparedStatementCount: UInt64 = 0
    /// Simple statements that arrived on a shard other than the one that owns their partition.
    public var forwardedCount: UInt64 = 0
    /// Requests that were shed due to overload before their kind was known.
    package var shedCount: UInt64 = 0
    /// Partitions per batch, for logged, unlogged and counter batches.
    public private(set) var batchPartitions: [LogHistogram] = [LogHistogram(), LogHistogram(), LogHistogram()]

    /// The maximum number of tables with their own slot. A slot fits in 12 bits.
    static let slotLimit = 4_095

    public init() {}

    public subscript(kind: RequestKind) -> RequestCounts { kinds[kind.rawValue] }

    public var byTable: [UUID: TableRequests] { slots.mapValues { tables[$0] } }

    /// Returns a table's slot, assigning one if needed. Hot: runs once per request.
    public mutating func slot(of table: UUID) -> Int {
        if table == lastTable { return lastSlot }
        lastTable = table
        if let known = slots[table] {
            lastSlot = known
        } else if tables.count <= RequestStatistics.slotLimit {
            lastSlot = tables.count
            slots[table] = lastSlot
            tables.append(TableRequests())
            tableIDs.append(table)
        } else {
            lastSlot = 0
        }
        return lastSlot
    }

    /// Returns the table of a slot, or nil for slot 0.
    public func table(at slot: Int) -> UUID? { tableIDs.indices.contains(slot - 1) ? tableIDs[slot - 1] : nil }

    /// Records a successful request. Hot: runs once per request.
    public mutating func record(_ kind: RequestKind, level: Int, slot: Int, nanoseconds: UInt64) {
        if level < 12 { kinds[kind.rawValue].levels[level] &+= 1 }
        guard slot < tables.count else { return kinds[kind.rawValue].nanoseconds.record(nanoseconds) }
        tables[slot].record(nanoseconds, kind, alsoIn: &kinds[kind.rawValue].nanoseconds)
    }

    /// The way in which a request failed.
    public enum FailureKind: Sendable {
        case timeout, unavailable, failure
    }

    public mutating func record(_ failureKind: FailureKind, _ kind: RequestKind) {
        switch failureKind {
        case .timeout: kinds[kind.rawValue].timeouts &+= 1
        case .unavailable: kinds[kind.rawValue].unavailables &+= 1
        case .failure: kinds[kind.rawValue].failures &+= 1
        }
    }

    @inline(__always)
    public mutating func recordStatement(isPrepared: Bool) {
        if isPrepared { preparedStatementCount &+= 1 } else { textStatementCount &+= 1 }
    }

    /// - Parameter kind: 0 for logged, 1 for unlogged, 2 for counters.
    package mutating func recordBatch(_ kind: Int, partitions: Int) {
        batchPartitions[min(max(kind, 0), 2)].record(UInt64(max(0, partitions)))
    }

    /// A copy without the per-table statistics, of which there may be thousands.
    public var withoutTables: RequestStatistics {
        var copy = RequestStatistics()
        copy.kinds = kinds
        copy.textStatementCount = textStatementCount
        copy.preparedStatementCount = preparedStatementCount
        copy.forwardedCount = forwardedCount
        copy.shedCount = shedCount
        copy.batchPartitions = batchPartitions
        return copy
    }

    /// Adds another shard's statistics.
    public mutating func add(_ other: RequestStatistics) {
        for position in kinds.indices { kinds[position].add(other.kinds[position]) }
        for (table, counted) in other.byTable { tables[slot(of: table)].add(counted) }
        textStatementCount &+= other.textStatementCount
        preparedStatementCount &+= other.preparedStatementCount
        forwardedCount &+= other.forwardedCount
        shedCount &+= other.shedCount
        for position in batchPartitions.indices { batchPartitions[position].add(other.batchPartitions[position]) }
    }
}
