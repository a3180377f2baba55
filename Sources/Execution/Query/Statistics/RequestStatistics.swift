import DataModel
public import Primitives

/// The kinds of requests that are told apart in statistics, with Cassandra's names.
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

/// How the requests of one kind have gone.
public struct RequestCounts: Sendable, Hashable {
    public var nanoseconds = LogHistogram()
    public var timeouts: UInt64 = 0
    public var unavailables: UInt64 = 0
    public var failures: UInt64 = 0
    /// By the code of their consistency level.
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

/// How the requests for one table have gone, as their coordinator sees them.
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

/// What clients have asked of one shard, and how long that took. Confined to the shard's loop; others get a copy.
public struct RequestStatistics: Sendable {
    private var kinds: [RequestCounts] = RequestKind.allCases.map { _ in RequestCounts() }
    /// By the table's slot; 0 is for what belongs to no table, or to one too many.
    private var tables: [TableRequests] = [TableRequests()]
    private var slots: [UUID: Int] = [:]
    /// By slot, without the first one.
    private var tableIDs: [UUID] = []
    private var lastTable: UUID?
    private var lastSlot = 0
    /// Statements that were sent as text, and prepared ones.
    public private(set) var textStatementCount: UInt64 = 0
    public private(set) var preparedStatementCount: UInt64 = 0
    /// Simple statements that came over a connection of another shard than the one with their partition.
    public var forwardedCount: UInt64 = 0
    /// Requests that were refused for overload before their kind was known.
    package var shedCount: UInt64 = 0
    /// Partitions of batches: logged, unlogged, of counters.
    public private(set) var batchPartitions: [LogHistogram] = [LogHistogram(), LogHistogram(), LogHistogram()]

    /// Tables that are told apart; a slot fits into twelve bits.
    static let slotLimit = 4_095

    public init() {}

    public subscript(kind: RequestKind) -> RequestCounts { kinds[kind.rawValue] }

    /// By table.
    public var byTable: [UUID: TableRequests] { slots.mapValues { tables[$0] } }

    /// Where the requests of a table are counted. Hot: once per request.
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

    /// The table that a slot belongs to; nil for that of everything else.
    public func table(at slot: Int) -> UUID? { tableIDs.indices.contains(slot - 1) ? tableIDs[slot - 1] : nil }

    /// Counts a request that was answered well. Hot: once per request.
    public mutating func note(_ kind: RequestKind, level: Int, slot: Int, nanoseconds: UInt64) {
        if level < 12 { kinds[kind.rawValue].levels[level] &+= 1 }
        guard slot < tables.count else { return kinds[kind.rawValue].nanoseconds.record(nanoseconds) }
        tables[slot].record(nanoseconds, kind, alsoIn: &kinds[kind.rawValue].nanoseconds)
    }

    /// What went wrong with a request.
    public enum Mishap: Sendable {
        case timeout, unavailable, failure
    }

    public mutating func note(_ mishap: Mishap, _ kind: RequestKind) {
        switch mishap {
        case .timeout: kinds[kind.rawValue].timeouts &+= 1
        case .unavailable: kinds[kind.rawValue].unavailables &+= 1
        case .failure: kinds[kind.rawValue].failures &+= 1
        }
    }

    /// Counts a statement by how it came.
    @inline(__always)
    public mutating func noteStatement(isPrepared: Bool) {
        if isPrepared { preparedStatementCount &+= 1 } else { textStatementCount &+= 1 }
    }

    /// - Parameter kind: 0 for logged, 1 for unlogged, 2 for counters.
    package mutating func noteBatch(_ kind: Int, partitions: Int) {
        batchPartitions[min(max(kind, 0), 2)].record(UInt64(max(0, partitions)))
    }

    /// The same without what was counted by table, of which there may be thousands.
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

    /// Adds what another shard has counted.
    public mutating func add(_ other: RequestStatistics) {
        for place in kinds.indices { kinds[place].add(other.kinds[place]) }
        for (table, counted) in other.byTable { tables[slot(of: table)].add(counted) }
        textStatementCount &+= other.textStatementCount
        preparedStatementCount &+= other.preparedStatementCount
        forwardedCount &+= other.forwardedCount
        shedCount &+= other.shedCount
        for place in batchPartitions.indices { batchPartitions[place].add(other.batchPartitions[place]) }
    }
}
