// Former names of public types, kept so that existing programs compile.

@available(*, deprecated, renamed: "ConsistencyRequirement")
public typealias AnswerRule = ConsistencyRequirement

@available(*, deprecated, renamed: "RowReadOutcome")
public typealias RowReadEnd = RowReadOutcome

@available(*, deprecated, renamed: "DurabilityOutcome")
public typealias WriteEnd = DurabilityOutcome
