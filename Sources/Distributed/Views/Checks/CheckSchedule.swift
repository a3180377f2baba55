import Coordination
import DataModel
import Primitives

/// The token ranges of one view that a node has yet to check, and the outcome of its checks. A pure value.
struct CheckSchedule: Sendable {
    private(set) var doubts: RangeDoubts = RangeDoubts()
    /// What is left of the periodic check. It does not count as lag.
    private(set) var routine: RangeDoubts = RangeDoubts()
    /// The latest reason for `doubts`, and since when there are any; nil if there are none.
    private(set) var doubt: (reason: String, since: Duration)?
    /// When the last periodic check began, in seconds since 1970.
    private(set) var routineSeconds: Int64
    /// Whether `doubts` has received the ranges that complete this node's build.
    var verifiesBuild: Bool = false
    var runCount: Int = 0
    var failure: String?
    var fixedRowCount: Int = 0
    var checkedAtMicroseconds: Int64?

    init(nowSeconds: Int64) { routineSeconds = nowSeconds }

    var isEmpty: Bool { doubts.isEmpty && routine.isEmpty }
    var doubtsBaseRows: Bool { !doubts.tokens(.build).isEmpty || !doubts.tokens(.base).isEmpty }

    mutating func request(_ passes: [CheckPass], _ tokens: TokenRanges, _ reason: String, at instant: Int64) {
        doubts.add(passes, tokens, at: instant)
        noteDoubt(reason, at: instant)
    }

    private mutating func noteDoubt(_ reason: String, at instant: Int64) {
        if !doubts.isEmpty { doubt = (reason, doubt?.since ?? .nanoseconds(instant)) }
    }

    mutating func beginRoutine(_ tokens: TokenRanges, at instant: Int64, nowSeconds: Int64) {
        routine.add(CheckPass.both, tokens, at: instant)
        routineSeconds = nowSeconds
    }

    mutating func clear(_ pass: CheckPass, _ tokens: ClosedRange<Token>, through instant: Int64) {
        doubts.clear(pass, tokens, through: instant)
        routine.clear(pass, tokens, through: instant)
        if doubts.isEmpty { doubt = nil }
    }

    /// Notes that all doubts from before `start` are cleared.
    mutating func complete(since start: Duration, wallMicroseconds: Int64) {
        (failure, checkedAtMicroseconds) = (nil, wallMicroseconds)
        doubt = doubt.map { ($0.reason, max($0.since, start)) }
    }

    func write(to writer: inout ByteWriter) {
        doubts.write(to: &writer)
        writer.writeSized((doubt?.reason ?? "").utf8)
        routine.write(to: &writer)
        writer.write(routineSeconds)
        writer.writeFlag(verifiesBuild)
    }

    mutating func restore(from reader: inout ByteReader, at instant: Int64) throws(DecodingError) {
        try doubts.add(from: &reader, at: instant)
        let reason: String = try reader.readSizedText()
        noteDoubt(doubt?.reason ?? reason, at: instant)
        try routine.add(from: &reader, at: instant)
        routineSeconds = try reader.readInt64()
        verifiesBuild = try reader.readFlag()
    }
}
