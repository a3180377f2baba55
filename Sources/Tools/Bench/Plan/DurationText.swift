/// Parses durations given on the command line.
package enum DurationText {
    /// Parses a number with the unit `us`, `ms`, `s` (the default), `m`, `h` or `d`. Returns nil for anything else.
    package static func parse(_ text: String) -> Duration? {
        let digits: Substring = text.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        guard let number = Double(digits), number.isFinite else { return nil }
        let factor: Double
        switch text.dropFirst(digits.count) {
        case "", "s": factor = 1
        case "us": factor = 1e-6
        case "ms": factor = 1e-3
        case "m": factor = 60
        case "h": factor = 3_600
        case "d": factor = 86_400
        default: return nil
        }
        let seconds: Double = number * factor
        // More than a year is a mistake, and could overflow in later conversions.
        guard seconds <= 31_536_000 else { return nil }
        return .nanoseconds(Int64(seconds * 1e9))
    }
}
