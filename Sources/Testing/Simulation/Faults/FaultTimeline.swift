/// The periods of virtual time in which a node or link was faulty.
package struct FaultTimeline: Sendable {
    /// Ordered and disjoint. The last span has no end while it is ongoing.
    private var spans: [(start: UInt64, end: UInt64?)] = []
    private var openCount = 0

    package init() {}

    package mutating func begin(at moment: UInt64) {
        openCount += 1
        if openCount == 1 { spans.append((moment, nil)) }
    }

    package mutating func end(at moment: UInt64) {
        openCount -= 1
        if openCount == 0, !spans.isEmpty { spans[spans.count - 1].end = moment }
    }

    /// Records a momentary fault.
    package mutating func note(at moment: UInt64) {
        begin(at: moment)
        end(at: moment)
    }

    package func isFaultFree(from start: UInt64, to end: UInt64) -> Bool {
        spans.allSatisfy { $0.start > end || $0.end ?? .max < start }
    }

    /// Returns the end of the first fault-free period of `length` after `moment`, or nil if there was none.
    package func endOfFaultFreePeriod(after moment: UInt64, lasting length: UInt64) -> UInt64? {
        var start: UInt64 = moment
        for span in spans where span.start < start &+ length {
            guard let end = span.end else { return nil }
            start = max(start, end)
        }
        return start &+ length
    }
}
