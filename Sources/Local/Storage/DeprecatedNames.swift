public import DataModel
public import Primitives

// Former names of public declarations, kept so that existing programs compile.

@available(*, deprecated, renamed: "IndexResponse")
public typealias IndexAnswer = IndexResponse

@available(*, deprecated, renamed: "IndexedRowKey")
public typealias IndexPlace = IndexedRowKey

@available(*, deprecated, renamed: "RankedRowKey")
public typealias RankedPlace = RankedRowKey

@available(*, deprecated, renamed: "SingleRowResult")
public typealias RowAnswer = SingleRowResult

@available(*, deprecated, renamed: "SSTableFormat")
public typealias SSTableForm = SSTableFormat

extension ShardStore {
    @available(*, deprecated, renamed: "isLastReadNeverDurable")
    public var isLastReadDoubtful: Bool { isLastReadNeverDurable }

    @available(*, deprecated, renamed: "prefetch(_:in:)")
    public func expect(_ token: Token, in table: UUID) { prefetch(token, in: table) }
}

extension TableStore {
    @available(*, deprecated, renamed: "isWorthPrefetching")
    public var isWorthExpecting: Bool { isWorthPrefetching }

    @available(*, deprecated, renamed: "prefetch(_:)")
    public func expect(_ tokens: Span<Token>) { prefetch(tokens) }
}

extension StorageOptions {
    @available(*, deprecated, renamed: "sstableFormat")
    public var fileForm: SSTableFormat {
        get { sstableFormat }
        set { sstableFormat = newValue }
    }
}

extension TableStatistics {
    @available(*, deprecated, renamed: "filterFalsePositiveCount")
    public var filterMistakeCount: Int {
        get { filterFalsePositiveCount }
        set { filterFalsePositiveCount = newValue }
    }

    @available(*, deprecated, renamed: "pendingCompactionCount")
    public var waitingMergeCount: Int {
        get { pendingCompactionCount }
        set { pendingCompactionCount = newValue }
    }
}
