import DataModel

/// A timestamp format, with the `strftime` directives that apply to timestamps, in the C locale.
package struct TimeFormat: Equatable, Sendable {
    enum Part: Equatable, Sendable {
        case literal(Character)
        case number(CalendarField)
        /// The day of the month, padded with a space.
        case spacedDay
        /// A field with one name for each value of its range.
        case name(CalendarField, [String])
        case fraction, offset, zoneName, epochSeconds
        case unsupported(Character)
    }

    /// The default of COPY TO.
    static let standard = TimeFormat("%Y-%m-%d %H:%M:%S.%f%z")

    private static let months: [String] = [
        "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November",
        "December",
    ]
    private static let weekdays: [String] = [
        "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday",
    ]
    private static let shorthands: [Character: String] = [
        "F": "%Y-%m-%d", "T": "%H:%M:%S", "X": "%T", "R": "%H:%M", "D": "%m/%d/%y", "x": "%D", "c": "%a %b %e %T %Y",
    ]

    package let pattern: String
    let parts: [Part]
    /// How many digits `%f` has.
    private let fractionDigits: Int
    /// The time zone of `text(milliseconds:)`; nil for UTC.
    package var timeZone: DisplayZone?

    package init(_ pattern: String, fractionDigits: Int = 3) {
        self.pattern = pattern
        self.parts = TimeFormat.parts(of: pattern)
        self.fractionDigits = fractionDigits
    }

    /// Whether the format writes digits only.
    var isNumeric: Bool { CopyValues.isWholeNumber(text(milliseconds: 0) ?? "") }

    /// Whether the format has a directive, and only supported ones. Others would be written in place of the value.
    var isWritable: Bool {
        parts.contains { if case .literal = $0 { false } else { true } }
            && !parts.contains { if case .unsupported = $0 { true } else { false } }
    }

    /// - Returns: nil outside the years 1 to 9999, unless the pattern has `%s`.
    package func text(milliseconds: Int64) -> String? {
        // Whole minutes, so that the text with its offset denotes the same instant.
        let zoneMinutes: Int64 = Int64(timeZone?.secondsAheadOfUTC(milliseconds / 1_000) ?? 0) / 60
        let (local, overflowed) = milliseconds.addingReportingOverflow(zoneMinutes * 60_000)
        guard !overflowed else { return nil }
        var days: Int64 = local / 86_400_000
        var ofDay: Int64 = local % 86_400_000
        if ofDay < 0 {
            ofDay += 86_400_000
            days -= 1
        }
        let date = CivilDate(daysSinceEpoch: Int(days))
        guard (1...9_999).contains(date.year) || parts.contains(.epochSeconds) else { return nil }
        let seconds = Int(ofDay / 1_000)
        func value(of field: CalendarField) -> Int {
            field.value(on: date, hour: seconds / 3_600, minute: seconds / 60 % 60, second: seconds % 60)
        }
        var shown: String = ""
        for part in parts {
            switch part {
            case .literal(let character): shown.append(character)
            case .number(let field): shown += ClockText.padded(Int64(value(of: field)), field.digitCount)
            case .spacedDay: shown += date.day < 10 ? " \(date.day)" : "\(date.day)"
            case .name(let field, let names): shown += names[value(of: field) - field.range.lowerBound]
            case .fraction:
                shown += ClockText.padded(ofDay % 1_000, 3) + String(repeating: "0", count: fractionDigits - 3)
            case .zoneName where zoneMinutes == 0: shown += "UTC"
            case .offset, .zoneName:
                shown += zoneMinutes < 0 ? "-" : "+"
                shown += ClockText.padded(abs(zoneMinutes) / 60, 2) + ClockText.padded(abs(zoneMinutes) % 60, 2)
            case .epochSeconds: shown += String(days * 86_400 + Int64(seconds) - zoneMinutes * 60)
            case .unsupported(let letter): shown += "%\(letter)"
            }
        }
        return shown
    }

    private static func parts(of pattern: String) -> [Part] {
        var found: [Part] = []
        var rest = Substring(pattern)
        while let first = rest.popFirst() {
            if first == "%", let letter = rest.popFirst() {
                found += shorthands[letter].map(parts(of:)) ?? [part(for: letter)]
            } else {
                found.append(.literal(first))
            }
        }
        return found
    }

    private static func part(for letter: Character) -> Part {
        switch letter {
        case "B": .name(.month, months)
        case "b": .name(.month, months.map { String($0.prefix(3)) })
        case "A": .name(.weekday, weekdays)
        case "a": .name(.weekday, weekdays.map { String($0.prefix(3)) })
        case "p": .name(.halfDay, ["AM", "PM"])
        case "e": .spacedDay
        case "f": .fraction
        case "z": .offset
        case "Z": .zoneName
        case "s": .epochSeconds
        case "%": .literal("%")
        default: CalendarField(rawValue: letter).map { .number($0) } ?? .unsupported(letter)
        }
    }
}
