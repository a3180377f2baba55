/// Formats numbers and lists like Java's standard library, as Cassandra prints them and tools expect them.
package enum JavaText {
    /// `Double.toString`: always with a fraction, and with an exponent below 0.001 and from 10,000,000 up.
    package static func double(_ value: Double) -> String { FloatingPointText.text(value) }

    /// Rounds half to even to at most `places` decimal places, without trailing zeros.
    package static func rounded(_ value: Double, places: Int) -> String {
        var scale = 1.0
        for _ in 0..<places { scale *= 10 }
        let text: String = double((value * scale).rounded(.toNearestOrEven) / scale)
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }

    /// Formats a number with exactly three decimal places.
    package static func thousandths(_ value: Double) -> String {
        guard let total = Int64(exactly: (value * 1000).rounded(.toNearestOrAwayFromZero)) else { return double(value) }
        let fraction = String(total.magnitude % 1000)
        let padding = String(repeating: "0", count: 3 - fraction.count)
        return "\(total < 0 ? "-" : "")\(total.magnitude / 1000).\(padding)\(fraction)"
    }

    /// Formats a list like `[a, b]`.
    package static func list(_ items: [String]) -> String { "[" + items.joined(separator: ", ") + "]" }
}
