// Former names of public types, kept so that existing programs compile.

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
