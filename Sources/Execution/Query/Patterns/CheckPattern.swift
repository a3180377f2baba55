import CPCRE2
import JavaRegex

/// The regular expression of a CHECK constraint: Java's syntax, matched by PCRE2 within limits on steps and memory.
///
/// `Sendable` is unchecked because the compiled pattern is a C object. Matching only reads it (pcre2api, "Multithreading").
package final class CheckPattern: @unchecked Sendable {
    /// The base step limit, the additional steps per byte of the value, and the overall maximum. A step is a
    /// backtracking point, or a scan of `bytesPerStep` bytes.
    private static let baseStepCount: Int = 100_000
    private static let stepsPerByte: Int = 100
    private static let maximumStepCount: Int = 2_000_000
    private static let bytesPerStep: Int = 16
    /// Limits on the backtracking points that are open at one time.
    private static let heapKibibytes: UInt32 = 32 << 10
    private static let maximumDepth: UInt32 = 250_000

    private let code: OpaquePointer
    /// How many steps a backtracking point counts for: more if it is large, or if a repetition can fail late.
    private let weight: Int

    /// Nil if the text is not a regular expression, or uses a construct that PCRE2 lacks.
    package init?(_ text: String) {
        guard let pattern = JavaPattern(text) else { return nil }
        var (failure, offset): (Int32, Int) = (0, 0)
        // Each capturing group makes every backtracking point larger.
        let captures: UInt32 = pattern.hasBackReference ? 0 : PCRE2_NO_AUTO_CAPTURE
        let options: UInt32 = PCRE2_UTF | PCRE2_ANCHORED | PCRE2_NO_START_OPTIMIZE | captures
        let anchored = [UInt8]("(?:\(pattern.translated))\\z".utf8)
        guard let code = pcre2_compile_8(anchored, anchored.count, options, &failure, &offset, nil) else { return nil }
        var frameByteCount: Int = 0
        pcre2_pattern_info_8(code, UInt32(PCRE2_INFO_FRAMESIZE), &frameByteCount)
        self.code = code
        self.weight = 1 + frameByteCount / 512 + pattern.largestMinimumCount / (4 * CheckPattern.bytesPerStep)
    }

    deinit { pcre2_code_free_8(code) }

    /// Returns whether the entire value matches, or nil if matching exceeds a limit.
    func matches(_ value: [UInt8]) -> Bool? {
        guard let context = pcre2_match_context_create_8(nil) else { return nil }
        defer { pcre2_match_context_free_8(context) }
        guard let match = pcre2_match_data_create_8(1, nil) else { return nil }
        defer { pcre2_match_data_free_8(match) }
        let stepCount: Int = min(
            CheckPattern.maximumStepCount, CheckPattern.baseStepCount + value.count * CheckPattern.stepsPerByte)
        pcre2_set_match_limit_8(context, UInt32(stepCount / weight))
        pcre2_set_depth_limit_8(context, CheckPattern.maximumDepth)
        pcre2_set_heap_limit_8(context, CheckPattern.heapKibibytes)
        var budget = ScanBudget(byteCount: stepCount * CheckPattern.bytesPerStep)
        let result: Int32 = withUnsafeMutablePointer(to: &budget) { budget in
            pcre2_set_callout_8(
                context,
                { block, budget in
                    guard let block, let budget else { return 0 }
                    let hasBudget: Bool = budget.assumingMemoryBound(to: ScanBudget.self).pointee.spend(block.pointee)
                    return hasBudget ? 0 : PCRE2_ERROR_CALLOUT
                }, budget)
            // An empty array may have no address.
            return pcre2_match_8(code, value.isEmpty ? [0] : value, value.count, 0, 0, match, context)
        }
        if result >= 0 { return true }
        return result == PCRE2_ERROR_NOMATCH ? false : nil
    }
}

/// The bytes that a match may still scan. PCRE2's match limit does not count them, so that `(?:a*+b|a)*` takes quadratic
/// time within it. `JavaPattern` therefore puts callouts around each repetition and before each back reference.
private struct ScanBudget {
    var byteCount: Int
    var position: Int = 0

    /// Charges the bytes scanned since the last callout. Returns false when the budget is exhausted.
    mutating func spend(_ block: pcre2_callout_block_8) -> Bool {
        byteCount -= max(0, block.current_position - position)
        position = block.current_position
        if block.callout_number == JavaPattern.backReferenceCallout, let offsets = block.offset_vector {
            // A comparison that fails leaves the position where it was.
            for group in 1..<max(1, Int(block.capture_top)) {
                byteCount -= 1 + max(0, offsets[2 * group + 1] - offsets[2 * group])
            }
        }
        return byteCount >= 0
    }
}
