// Former names of public declarations, kept so that existing programs compile.

@available(*, deprecated, renamed: "RequestLookahead")
public typealias RequestsAhead = RequestLookahead

@available(*, deprecated, renamed: "RowCountOffset")
public typealias RowCountPlace = RowCountOffset
