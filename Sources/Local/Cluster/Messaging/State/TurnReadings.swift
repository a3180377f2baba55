/// The clock and epoch readings that all messages of one loop iteration share.
struct TurnReadings {
    private(set) var nanoseconds: UInt64 = 0
    private(set) var clock: Int64 = 0
    private(set) var epoch: UInt64 = 0
    /// Whether the readings were taken in this iteration.
    private(set) var isCurrent = false

    mutating func begin(nanoseconds: UInt64, clock: Int64, epoch: UInt64) {
        (self.nanoseconds, self.clock, self.epoch, isCurrent) = (nanoseconds, clock, epoch, true)
    }

    mutating func end() { isCurrent = false }
}
