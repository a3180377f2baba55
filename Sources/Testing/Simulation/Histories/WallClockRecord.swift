import SimulatedHost

/// A record of a machine's wall clock over virtual time, including injected clock faults.
///
/// A clock runs linearly between changes. Its values between two moments are therefore bounded by its values at those
/// moments and at the changes in between.
package struct WallClockRecord: Sendable {
    private struct Reading: Sendable {
        let nanoseconds: UInt64
        let microseconds: Int64

        var ahead: Int64 { microseconds - SimulatedTime.startMicroseconds - Int64(nanoseconds / 1_000) }
    }

    /// The readings in time order. Each change has two, one before and one after it.
    private var readings: [Reading] = []

    package init() {}

    /// Records the clock's value at a virtual time. Call it at the start, around every change, and at the end.
    package mutating func note(_ microseconds: Int64, at nanoseconds: UInt64) {
        readings.append(Reading(nanoseconds: nanoseconds, microseconds: microseconds))
    }

    /// Returns the range of seconds that the clock may have shown between two moments, or nil if nothing was recorded.
    package func seconds(from start: UInt64, to end: UInt64) -> ClosedRange<Int64>? {
        var wallMicroseconds: [Int64] = readings.filter { start <= $0.nanoseconds && $0.nanoseconds <= end }.map(
            \.microseconds)
        for moment in [start, end] {
            guard let reading = reading(at: moment) else { return nil }
            wallMicroseconds.append(reading)
        }
        guard let low = wallMicroseconds.min(), let high = wallMicroseconds.max() else { return nil }
        // Add a margin, because interpolated readings are rounded.
        return (low - 2) / 1_000_000...(high + 2) / 1_000_000
    }

    /// Returns the clock's lead over true time between two moments, in microseconds: one range per linear interval.
    package func ahead(from start: UInt64, to end: UInt64) -> [ClosedRange<Int64>] {
        var offsetRanges: [ClosedRange<Int64>] = []
        for (index, reading) in readings.enumerated() {
            let next: Reading? = index + 1 < readings.count ? readings[index + 1] : nil
            guard reading.nanoseconds <= end, next?.nanoseconds ?? .max > max(start, reading.nanoseconds) else {
                continue
            }
            let (startOffset, endOffset): (Int64, Int64) = (reading.ahead, next?.ahead ?? reading.ahead)
            offsetRanges.append(min(startOffset, endOffset)...max(startOffset, endOffset))
        }
        return offsetRanges
    }

    private func reading(at moment: UInt64) -> Int64? {
        guard let before = readings.last(where: { $0.nanoseconds <= moment }) else {
            return readings.first?.microseconds
        }
        guard let after = readings.first(where: { $0.nanoseconds > moment }) else {
            // There is no later reading, so assume that the clock follows virtual time.
            return before.microseconds + Int64((moment - before.nanoseconds) / 1_000)
        }
        let intervalNanoseconds = Double(after.nanoseconds - before.nanoseconds)
        let fraction: Double = intervalNanoseconds > 0 ? Double(moment - before.nanoseconds) / intervalNanoseconds : 0
        return before.microseconds + Int64(Double(after.microseconds - before.microseconds) * fraction)
    }
}
