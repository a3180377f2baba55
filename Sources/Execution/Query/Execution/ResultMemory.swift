import CQL
import Storage

/// Bounds the memory that a `SelectRun` takes within one time slice (docs/decisions/admission.md).
///
/// A run reports its memory, and waits for more, only between time slices. But selectors can turn a small row into a huge
/// one, for example by repeating a column. The run therefore claims such memory as it goes. If there is none, the read is
/// dropped, waits, and starts again.
///
/// `Sendable` is unchecked because it belongs to one run, which only one shard uses at a time.
final class ResultMemory: @unchecked Sendable {
    /// The largest result with any memory budget.
    static var maximumByteCount: Int { 256 << 20 }

    /// The largest result on the hot path.
    static var hotPathByteLimit: Int { 4 << 20 }

    /// What a time slice may take without a claim.
    static var unclaimedByteCount: Int { 1 << 20 }

    /// The error of a failed claim.
    static var shortage: CQLError { .overloaded(message: "The read timed out waiting for memory for its result") }

    /// The largest result on this node.
    let byteLimit: Int
    private let permit: ReadPermit?
    /// The size of the result when the time slice began.
    private var reportedByteCount: Int = 0
    private var claimedRowByteCount: Int = 0
    /// This claim lasts as long as the run, because aggregates keep values between time slices.
    private var claimedValueByteCount: Int = 0

    /// - Parameter permit: nil for a read that cannot start again. Only the limit applies to it.
    init(byteLimit: Int, permit: ReadPermit?) {
        self.byteLimit = min(byteLimit, ResultMemory.maximumByteCount)
        self.permit = permit
    }

    deinit {
        let byteCount: Int = claimedRowByteCount + claimedValueByteCount
        if byteCount > 0 { permit?.use(-byteCount) }
    }

    /// Returns the account of a partial run of the same read.
    func makePart() -> ResultMemory { ResultMemory(byteLimit: byteLimit, permit: permit) }

    /// Claims what the result has gained in this time slice, beyond the four copies of a stored row that every read may hold.
    func claim(resultByteCount: Int, storedRowByteCount: Int) throws(CQLError) {
        claimedRowByteCount += try claim(
            resultByteCount - reportedByteCount - 4 * storedRowByteCount - claimedRowByteCount)
    }

    /// Claims the intermediate values that the selectors hold at this moment.
    func claim(valueByteCount: Int) throws(CQLError) {
        guard valueByteCount <= byteLimit else { throw ResultMemory.tooLarge(limit: byteLimit) }
        claimedValueByteCount += try claim(valueByteCount - claimedValueByteCount)
    }

    /// Returns the claim for rows, because the run is about to report them.
    func endSlice(resultByteCount: Int) {
        reportedByteCount = resultByteCount
        if claimedRowByteCount > 0 { permit?.use(-exchange(&claimedRowByteCount, with: 0)) }
    }

    static func tooLarge(limit: Int, isRanked: Bool = false) -> CQLError {
        .invalid(
            message: "The result is larger than \(limit) bytes; use a smaller "
                + (isRanked ? "LIMIT or OFFSET" : "page size") + " or fewer columns"
                + (limit < maximumByteCount ? ", or raise memory_budget" : ""))
    }

    /// Returns how much it has claimed.
    private func claim(_ byteCount: Int) throws(CQLError) -> Int {
        guard byteCount > ResultMemory.unclaimedByteCount, let permit else { return 0 }
        guard permit.claim(byteCount) else { throw ResultMemory.shortage }
        return byteCount
    }
}

extension SelectRun {
    /// The largest result. A run without an account is on the hot path, whose errors send a request to the general path.
    var byteLimit: Int { bindings.resultMemory?.byteLimit ?? ResultMemory.hotPathByteLimit }

    var tooLarge: CQLError { ResultMemory.tooLarge(limit: byteLimit, isRanked: plan.isRanked) }

    /// Checks the size of the encoded rows, and claims memory for them.
    ///
    /// Hot: runs once per column.
    @inline(__always)
    func checkResult(byteCount: Int) throws(CQLError) {
        if byteCount > ResultMemory.unclaimedByteCount { try checkLargeResult(byteCount: byteCount) }
    }

    @inline(never)
    func checkLargeResult(byteCount: Int) throws(CQLError) {
        // The margin keeps a result just below the limit from being sorted again for each row.
        if sortBuffer.byteCount > byteLimit / 4 * 5 {
            sortAndTrim()
            if sortBuffer.byteCount > byteLimit { throw tooLarge }
        }
        if byteCount > byteLimit { throw tooLarge }
        try bindings.resultMemory?.claim(
            resultByteCount: byteCount + sortBuffer.byteCount,
            storedRowByteCount: position.regulars.rowBytes.count + position.statics.rowBytes.count)
    }
}
