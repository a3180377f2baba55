import Primitives

/// When the nodes of the cluster repair in the background.
///
///     repair := paused u8 · [first minute u16 · end minute u16]
package struct RepairPolicy: Hashable, Sendable {
    /// A part of each day, in UTC. It may include midnight.
    package struct Hours: Hashable, Sendable, CustomStringConvertible {
        private static let minutesPerDay: Int = 24 * 60

        fileprivate let start: Int
        fileprivate let end: Int

        fileprivate init?(start: Int, end: Int) {
            guard start != end, max(start, end) < Hours.minutesPerDay else { return nil }
            (self.start, self.end) = (start, end)
        }

        /// Parses a text such as `22:00-06:00`.
        package init?(_ text: String) {
            let ends: [Int?] = text.split(separator: "-", omittingEmptySubsequences: false).map(Hours.minute)
            guard ends.count == 2, let start = ends[0], let end = ends[1] else { return nil }
            self.init(start: start, end: end)
        }

        private static func minute(_ text: Substring) -> Int? {
            let parts: [Substring] = text.split(separator: ":", omittingEmptySubsequences: false)
            guard parts.count == 2, parts[1].count == 2, let hour = UInt8(parts[0]), let minute = UInt8(parts[1]),
                hour < 24 && minute < 60 || hour == 24 && minute == 0
            else { return nil }
            return (Int(hour) * 60 + Int(minute)) % minutesPerDay
        }

        private var minuteCount: Int { (end - start + Hours.minutesPerDay) % Hours.minutesPerDay }

        /// The fraction of a day, from 0 to 1.
        package var share: Double { Double(minuteCount) / Double(Hours.minutesPerDay) }

        package func contains(seconds: Int64) -> Bool {
            let minute = Int(seconds / 60 % Int64(Hours.minutesPerDay))
            return (minute - start + 2 * Hours.minutesPerDay) % Hours.minutesPerDay < minuteCount
        }

        package var description: String {
            [start, end].map { [$0 / 60, $0 % 60].map { $0 < 10 ? "0\($0)" : "\($0)" }.joined(separator: ":") }
                .joined(separator: "-")
        }
    }

    package var isPaused: Bool = false
    /// The hours that continuous repair prefers, or nil for all.
    package var hours: Hours?

    package init() {}

    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        isPaused = try reader.readUInt8() == 1
        if reader.isAtEnd { return }
        hours = Hours(start: Int(try reader.readUInt16()), end: Int(try reader.readUInt16()))
        guard hours != nil else { throw .invalid(offset: 1, what: "invalid repair hours") }
        try reader.end()
    }

    var bytes: [UInt8] {
        var writer = ByteWriter(capacity: 5)
        writer.write(UInt8(isPaused ? 1 : 0))
        for minute in hours.map({ [$0.start, $0.end] }) ?? [] { writer.write(UInt16(minute)) }
        return writer.array()
    }
}
