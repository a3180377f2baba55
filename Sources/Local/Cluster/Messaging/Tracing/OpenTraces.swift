/// The traces of incoming requests that have no response yet, by number.
///
/// A `ReplyAddress` holds only integers, so it refers to its trace by number. A trace that never gets a response is
/// discarded some time after its deadline. Confined to a loop.
struct OpenTraces {
    private struct Entry {
        let trace: RequestTrace
        let deadlineNanoseconds: UInt64
    }

    private var entries: [UInt16: Entry] = [:]
    private var last: UInt16 = 0

    /// Further requests are handled without tracing.
    static let limit = 1_024

    /// Stores a trace. Returns its number, or 0 if the limit is reached.
    mutating func insert(_ trace: RequestTrace, until deadline: UInt64, now: UInt64) -> UInt16 {
        if entries.count >= OpenTraces.limit { entries = entries.filter { $0.value.deadlineNanoseconds > now } }
        guard entries.count < OpenTraces.limit else { return 0 }
        repeat { last = last == .max ? 1 : last + 1 } while entries[last] != nil
        entries[last] = Entry(trace: trace, deadlineNanoseconds: deadline)
        return last
    }

    func find(_ number: UInt16) -> RequestTrace? { entries[number]?.trace }

    mutating func remove(_ number: UInt16) -> RequestTrace? { entries.removeValue(forKey: number)?.trace }
}
