/// Parses and prints `date` values: days since 1970-01-01, stored unsigned with an offset of 2³¹.
package enum DateText {
    /// Reads `yyyy-mm-dd`, or the stored number of days, which is 2³¹ for 1970-01-01.
    ///
    /// - Returns: the stored number.
    package static func days(_ text: String) throws(InvalidValue) -> UInt32 {
        if DateScanner.isInteger(text) {
            guard let days = UInt32(text) else {
                throw InvalidValue("Unable to make unsigned int (for date) from: '\(text)'")
            }
            return days
        }
        var scanner = DateScanner(text)
        guard let date = scanner.date(isStrict: true), scanner.isAtEnd, let days = Int32(exactly: date.daysSinceEpoch)
        else {
            throw InvalidValue("Unable to coerce '\(text)' to a formatted date (long)")
        }
        return UInt32(bitPattern: days) ^ 0x8000_0000
    }

    package static func text(_ days: UInt32) -> String {
        CivilDate(daysSinceEpoch: Int(Int32(bitPattern: days ^ 0x8000_0000))).text(marksLongYears: true)
    }
}

/// Nanoseconds since midnight.
package enum TimeOfDay {
    package static let nanosecondsPerDay: Int64 = 86_400_000_000_000

    /// Reads `hh:mm:ss[.fffffffff]`, or the number of nanoseconds.
    package static func nanoseconds(_ text: String) throws(InvalidValue) -> Int64 {
        if DateScanner.isInteger(text) {
            guard let number = Int64(text), number >= 0, number < nanosecondsPerDay else {
                throw InvalidValue("Unable to make long (for time) from: '\(text)'")
            }
            return number
        }
        guard let number = parse(text) else {
            throw InvalidValue("(TimeType) Unable to coerce '\(text)' to a formatted time (long)")
        }
        return number
    }

    private static func parse(_ text: String) -> Int64? {
        var scanner = DateScanner(trimmed(text))
        guard let hour = scanner.digits(1...2), hour < 24, scanner.accept(":"), let minute = scanner.digits(1...2),
            minute < 60, scanner.accept(":"), let second = scanner.digits(1...2), second < 60
        else { return nil }
        var fraction = 0
        if scanner.accept(".") {
            guard let parsed = scanner.fraction(places: 9, atMost: 9) else { return nil }
            fraction = parsed
        }
        guard scanner.isAtEnd else { return nil }
        return Int64((hour * 60 + minute) * 60 + second) * 1_000_000_000 + Int64(fraction)
    }

    package static func text(_ nanoseconds: Int64) -> String {
        let seconds = Int(nanoseconds / 1_000_000_000)
        return clock(seconds) + "." + CivilDate.padded(Int(nanoseconds % 1_000_000_000), 9)
    }

    /// Formats seconds since midnight as `hh:mm:ss`.
    static func clock(_ seconds: Int) -> String {
        let hours: String = CivilDate.padded(seconds / 3_600, 2)
        let minutes: String = CivilDate.padded(seconds / 60 % 60, 2)
        return "\(hours):\(minutes):\(CivilDate.padded(seconds % 60, 2))"
    }

    private static func trimmed(_ text: String) -> Substring {
        var rest = Substring(text)
        while let first = rest.utf8.first, first <= 0x20 { rest = rest.dropFirst() }
        while let last = rest.utf8.last, last <= 0x20 { rest = rest.dropLast() }
        return rest
    }
}

/// Parses and prints timestamps: milliseconds since 1970-01-01 00:00 UTC.
package enum TimestampText {
    private static let millisecondsPerDay: Int64 = 86_400_000

    /// Parses a number of milliseconds, or `yyyy-mm-dd[( |T)HH:MM[:SS[.fff]]][ ][zone]`. The default zone is
    /// `LocalZone`, which is UTC unless configured.
    ///
    /// A zone is `Z`, `±HH`, `±HHMM`, `±HH:MM`, or one of the abbreviations in `zoneMinutes`. `24:00:00` is the start
    /// of the next day.
    package static func milliseconds(_ text: String) throws(InvalidValue) -> Int64 { try reading(text).milliseconds }

    /// Like `milliseconds`, but also returns whether a fraction of a millisecond was dropped.
    package static func reading(_ text: String) throws(InvalidValue) -> (milliseconds: Int64, isTruncated: Bool) {
        if DateScanner.isInteger(text) {
            guard let number = Int64(text) else {
                throw InvalidValue("Unable to make long (for date) from: '\(text)'")
            }
            return (number, false)
        }
        var scanner = DateScanner(text)
        guard let number = parse(&scanner) else {
            throw InvalidValue("Unable to parse a date/time from '\(text)'")
        }
        return (number, scanner.hasDroppedDigits)
    }

    private static func parse(_ scanner: inout DateScanner) -> Int64? {
        guard let date = scanner.date() else { return nil }
        var millisecondOfDay = 0
        var isBeforeZone = scanner.next == UInt8(ascii: " ")
        if scanner.accept("T") || isBeforeZone && scanner.accept(" ") {
            let isTime: Bool = scanner.next.map { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") } ?? false
            if isTime || !isBeforeZone {
                guard let parsed = timeOfDay(&scanner) else { return nil }
                millisecondOfDay = parsed
                isBeforeZone = scanner.accept(" ")
            }
        }
        let zoneSeconds: Int
        if !scanner.isAtEnd {
            guard let parsed = zoneMinutes(&scanner), scanner.isAtEnd else { return nil }
            zoneSeconds = parsed * 60
        } else if isBeforeZone {
            return nil
        } else {
            let localSeconds: Int = date.daysSinceEpoch * 86_400 + millisecondOfDay / 1_000
            zoneSeconds = LocalZone.secondsAheadOfUTC(whenShowing: Int64(localSeconds))
        }
        let days: Int128 = Int128(date.daysSinceEpoch) * Int128(millisecondsPerDay)
        return Int64(exactly: days + Int128(millisecondOfDay - zoneSeconds * 1_000))
    }

    /// Reads `HH:MM[:SS[.fff]]` into milliseconds.
    private static func timeOfDay(_ scanner: inout DateScanner) -> Int? {
        guard let hour = scanner.digits(1...2), scanner.accept(":"), let minute = scanner.digits(1...2), minute < 60
        else { return nil }
        var milliseconds: Int = (hour * 60 + minute) * 60_000
        if scanner.accept(":") {
            guard let second = scanner.digits(1...2), second < 60 else { return nil }
            milliseconds += second * 1_000
            if scanner.accept(".") {
                guard let fraction = scanner.fraction(places: 3, atMost: 9) else { return nil }
                milliseconds += fraction
            }
        }
        return milliseconds <= Int(millisecondsPerDay) ? milliseconds : nil
    }

    /// Reads a zone as minutes east of Greenwich.
    private static func zoneMinutes(_ scanner: inout DateScanner) -> Int? {
        let name: String = scanner.word()
        if !name.isEmpty {
            guard let minutes = zoneMinutes[name] else { return nil }
            if scanner.isAtEnd { return minutes }
            guard name == "GMT" || name == "UTC" else { return nil }
        }
        let isWest: Bool = scanner.accept("-")
        guard isWest || scanner.accept("+") else { return nil }
        let start: Int = scanner.offset
        guard let first = scanner.digits(1...4) else { return nil }
        var hours: Int = first
        var minutes = 0
        if scanner.accept(":") {
            guard let parsed = scanner.digits(2...2) else { return nil }
            minutes = parsed
        } else if first > 99 || scanner.offset - start == 4 {
            hours = first / 100
            minutes = first % 100
        }
        guard hours <= 23, minutes < 60 else { return nil }
        return (hours * 60 + minutes) * (isWest ? -1 : 1)
    }

    /// Time zone abbreviations, in minutes east of Greenwich. An ambiguous one maps to the most populous zone.
    private static let zoneMinutes: [String: Int] = [
        "Z": 0, "UT": 0, "UTC": 0, "GMT": 0, "WET": 0, "BST": 60, "WEST": 60, "CET": 60, "WAT": 60, "CEST": 120,
        "EET": 120, "CAT": 120, "SAST": 120, "EEST": 180, "EAT": 180, "MSK": 180, "PKT": 300, "IST": 330, "ICT": 420,
        "WIB": 420, "HKT": 480, "SGT": 480, "AWST": 480, "JST": 540, "KST": 540, "ACST": 570, "AEST": 600, "ACDT": 630,
        "AEDT": 660, "NZST": 720, "NZDT": 780, "NDT": -150, "ART": -180, "BRT": -180, "ADT": -180, "NST": -210,
        "AST": -240, "EDT": -240, "EST": -300, "CDT": -300, "CST": -360, "MDT": -360, "MST": -420, "PDT": -420,
        "PST": -480, "AKDT": -480, "AKST": -540, "HST": -600,
    ]

    /// Formats a timestamp as `yyyy-mm-ddTHH:MM:SS.fffZ`, in UTC.
    ///
    /// - Parameter separator: goes between date and time: `T` in CQL, a space in JSON.
    package static func text(_ milliseconds: Int64, separator: String = "T") -> String {
        var days: Int64 = milliseconds / millisecondsPerDay
        var millisecondOfDay: Int64 = milliseconds % millisecondsPerDay
        if millisecondOfDay < 0 {
            millisecondOfDay += millisecondsPerDay
            days -= 1
        }
        let date: String = CivilDate(daysSinceEpoch: Int(days)).text(marksLongYears: false)
        let clock: String = TimeOfDay.clock(Int(millisecondOfDay / 1_000))
        return "\(date)\(separator)\(clock).\(CivilDate.padded(Int(millisecondOfDay % 1_000), 3))Z"
    }
}
