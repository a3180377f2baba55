// Former names of public declarations, kept so that existing programs compile.

extension RequestStatistics {
    @available(*, deprecated, renamed: "FailureKind")
    public typealias Mishap = FailureKind

    @available(*, deprecated, renamed: "record(_:_:)")
    public mutating func note(_ failure: FailureKind, _ kind: RequestKind) { record(failure, kind) }

    @available(*, deprecated, renamed: "record(_:level:slot:nanoseconds:)")
    public mutating func note(_ kind: RequestKind, level: Int, slot: Int, nanoseconds: UInt64) {
        record(kind, level: level, slot: slot, nanoseconds: nanoseconds)
    }

    @available(*, deprecated, renamed: "recordStatement(isPrepared:)")
    public mutating func noteStatement(isPrepared: Bool) { recordStatement(isPrepared: isPrepared) }
}
