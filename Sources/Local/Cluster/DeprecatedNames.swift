// Former names of public declarations, kept so that existing programs compile.

@available(*, deprecated, renamed: "ReplyAddress")
public typealias ReplyPlace = ReplyAddress

extension DataClock {
    @available(*, deprecated, renamed: "latestFutureTimestamp")
    public var givenAhead: Int64? { latestFutureTimestamp }

    @available(*, deprecated, renamed: "needsSlowPath")
    public var needsCare: Bool { needsSlowPath }
}

extension Liveness {
    @available(*, deprecated, renamed: "acceptsWrites(_:)")
    public func takesWrites(_ node: NodeID) -> Bool { acceptsWrites(node) }
}

extension ReplyAddress {
    @available(*, deprecated, renamed: "expectsResponse")
    public var isWanted: Bool { expectsResponse }
}
