public import DataModel

// Former names of public declarations, kept so that existing programs compile.

@available(*, deprecated, renamed: "ConsistencyRequirement")
public typealias AnswerRule = ConsistencyRequirement

@available(*, deprecated, renamed: "RowReadOutcome")
public typealias RowReadEnd = RowReadOutcome

@available(*, deprecated, renamed: "DurabilityOutcome")
public typealias WriteEnd = DurabilityOutcome

extension ReplicaPlan {
    @available(*, deprecated, renamed: "allPositions")
    public var everybody: UInt64 { allPositions }

    @available(*, deprecated, renamed: "canCompareLocally(at:)")
    public func isComparedHere(at level: Consistency) -> Bool { canCompareLocally(at: level) }

    @available(*, deprecated, renamed: "canReadLocally(at:)")
    public func isReadHere(at level: Consistency) -> Bool { canReadLocally(at: level) }

    @available(*, deprecated, renamed: "canWriteLocally(at:)")
    public func isWrittenHere(at level: Consistency) -> Bool { canWriteLocally(at: level) }
}

extension RowReads {
    @available(*, deprecated, renamed: "Parameters")
    public typealias Question = Parameters
}
