import DataModel

/// A parsed time, with everything in its text that the value does not hold.
struct TimeReading {
    var milliseconds: Int64
    /// Whether a fraction of a millisecond was dropped.
    var isTruncated: Bool = false
    /// Whether adjacent numbers lack a digit, so that the border between them is a guess.
    var hasGuessedBorder: Bool = false
    /// The UTC offset in which the text is written.
    var zoneSeconds: Int = 0
    /// Why the value is not what the text says, although the text has the format.
    var flaw: String?
}

/// Parses a text in a `TimeFormat`. Like Python's `strptime`, it ignores case, leading zeros and repeated whitespace.
///
/// Every field is compared with the result, so none can be dropped unnoticed.
struct TimeParser {
    private var rest: Substring
    private var fields: [(field: CalendarField, value: Int)] = []
    private var lastNumber: (end: String.Index, isShort: Bool)?
    private var millisecond: Int = 0
    /// From `%s`, which overrides all other fields but the fraction.
    private var epochSeconds: Int64?
    private var result = TimeReading(milliseconds: 0)

    private init(_ text: String) {
        self.rest = text[...]
        fields.reserveCapacity(8)
    }

    /// Returns nil if the text has another format, or a field is out of range.
    static func reading(of text: String, in format: TimeFormat) -> TimeReading? {
        var parser = TimeParser(text)
        var isAfterSpace: Bool = false
        for part in format.parts {
            if case .literal(let character) = part, character.isWhitespace {
                guard isAfterSpace || parser.rest.first?.isWhitespace != false else { return nil }
                parser.rest = parser.rest.drop(while: \.isWhitespace)
                isAfterSpace = true
            } else {
                guard parser.read(part) else { return nil }
                isAfterSpace = false
            }
        }
        return parser.rest.isEmpty && parser.resolve() ? parser.result : nil
    }

    // MARK: Text

    private mutating func read(_ part: TimeFormat.Part) -> Bool {
        switch part {
        case .literal(let character):
            let next: Character? = rest.popFirst()
            return next == character || next?.lowercased() == character.lowercased()
        case .number(let field): return readNumber(field)
        case .spacedDay: return readNumber(.day)
        case .name(let field, let names):
            guard let index = names.firstIndex(where: { accept($0) }) else { return false }
            fields.append((field, field.range.lowerBound + index))
            return true
        case .fraction:
            let run: Substring = digits(atMost: .max)
            millisecond = Int((String(run) + "000").prefix(3)) ?? 0
            result.isTruncated = run.dropFirst(3).contains { $0 != "0" }
            return true
        case .epochSeconds:
            let sign: String = accept("-") ? "-" : ""
            epochSeconds = Int64(sign + digits(atMost: .max))
            if sign == "-", epochSeconds == 0 { result.flaw = "its sign would be dropped; write it as milliseconds" }
            return epochSeconds != nil
        case .offset, .zoneName: return readOffset() || accept("UTC") || accept("GMT") || accept("Z")
        case .unsupported: return false
        }
    }

    private mutating func readNumber(_ field: CalendarField) -> Bool {
        if field == .day, rest.first == " " { rest = rest.dropFirst() }
        var run: Substring = rest.prefix(field.digitCount).prefix { $0.isASCII && $0.isNumber }
        // In `930`, the hour has one digit.
        if Int(run) ?? 0 > field.range.upperBound { run = run.dropLast() }
        guard let value = Int(run), field.range.contains(value) else { return false }
        let isShort: Bool = run.count < field.digitCount
        let followsNumber: Bool = lastNumber?.end == rest.startIndex
        if followsNumber, isShort || lastNumber?.isShort == true { result.hasGuessedBorder = true }
        rest = rest[run.endIndex...]
        lastNumber = (rest.startIndex, isShort)
        if field.digitCount == 4, run.count <= 2 { result.flaw = "its year does not have four digits; use %y for two" }
        if field.digitCount == 4, run.count == 3, followsNumber {
            result.flaw = "it lacks a digit; restore its leading zeros"
        }
        fields.append((field, field == .hourOfHalfDay && value == 0 ? 12 : value))
        return true
    }

    /// Reads a UTC offset such as `+02`, `+0230`, `+02:30` or `+00:53:28`.
    private mutating func readOffset() -> Bool {
        guard let sign = rest.first, sign == "+" || sign == "-" else { return false }
        var ahead: TimeParser = self
        ahead.rest = rest.dropFirst()
        let run: Substring = ahead.digits(atMost: 4)
        guard let number = Int(run) else { return false }
        let hours: Int = run.count > 2 ? number / 100 : number
        let minutes: Int = run.count > 2 ? number % 100 : ahead.numberAfterColon()
        let seconds: Int = run.count > 2 ? 0 : ahead.numberAfterColon()
        guard hours < 24, minutes < 60, seconds < 60 else { return false }
        let magnitude: Int = hours * 3_600 + minutes * 60 + seconds
        result.zoneSeconds = sign == "-" ? -magnitude : magnitude
        rest = ahead.rest
        return true
    }

    private mutating func numberAfterColon() -> Int {
        guard rest.dropFirst().first?.isNumber == true, accept(":") else { return 0 }
        return Int(digits(atMost: 2)) ?? 0
    }

    private mutating func accept(_ word: String) -> Bool {
        let start: Substring = rest.prefix(word.count)
        guard start.lowercased() == word.lowercased() else { return false }
        rest = rest[start.endIndex...]
        return true
    }

    private mutating func digits(atMost limit: Int) -> Substring {
        let run: Substring = rest.prefix { $0.isASCII && $0.isNumber }.prefix(limit)
        rest = rest[run.endIndex...]
        return run
    }

    // MARK: Value

    private subscript(field: CalendarField) -> Int? { fields.first { $0.field == field }?.value }

    /// Computes the result. Returns false if there is no such time.
    private mutating func resolve() -> Bool {
        if let epochSeconds {
            guard let exact = Int64(exactly: Int128(epochSeconds) * 1_000 + Int128(millisecond)) else { return false }
            result.milliseconds = exact
            return true
        }
        let halfDay: Int? = self[.halfDay]
        // Beside AM or PM, `%H` is often written for `%I`.
        if halfDay != nil, let index = fields.firstIndex(where: { $0.field == .hour && $0.value <= 12 }) {
            fields[index] = (.hourOfHalfDay, (fields[index].value + 11) % 12 + 1)
        }
        let hourOfHalfDay: Int = (self[.hourOfHalfDay] ?? 0) % 12
        let hour: Int = self[.hour] ?? hourOfHalfDay + (halfDay == 1 ? 12 : 0)
        let minute: Int = self[.minute] ?? 0
        let second: Int = self[.second] ?? 0
        let date: CivilDate = date()
        guard date.isValid, hour < 24 || minute + second + millisecond == 0 else { return false }
        for (field, value) in fields where field.value(on: date, hour: hour, minute: minute, second: second) != value {
            let name: String = field == .weekday ? "weekday" : "%\(field.rawValue)"
            result.flaw = result.flaw ?? "its \(name) contradicts the rest; correct the value or the format"
        }
        let hours: Int = date.daysSinceEpoch * 24 + hour
        let seconds: Int = hours * 3_600 + minute * 60 + second - result.zoneSeconds
        result.milliseconds = Int64(seconds * 1_000 + millisecond)
        return true
    }

    private func date() -> CivilDate {
        // Two digits are a year from 1969 to 2068, as in POSIX.
        let fullShortYear: Int? = self[.shortYear].map { $0 < 69 ? $0 + 2_000 : $0 + 1_900 }
        let year: Int = self[.year] ?? fullShortYear ?? self[.isoYear] ?? 1970
        let written = CivilDate(year: year, month: self[.month] ?? 1, day: self[.day] ?? 1)
        if self[.month] != nil, self[.day] != nil { return written }
        if let day = self[.dayOfYear] {
            return CivilDate(daysSinceEpoch: CivilDate(year: year, month: 1, day: 1).daysSinceEpoch + day - 1)
        }
        guard let weekday = self[.weekday] ?? self[.isoWeekday],
            let week = fields.first(where: { [.isoWeek, .sundayWeek, .mondayWeek].contains($0.field) })
        else { return written }
        // This day is always in week 1.
        let anchor: CivilDate =
            week.field == .isoWeek
            ? CivilDate(year: self[.isoYear] ?? year, month: 1, day: 4) : CivilDate(year: year, month: 1, day: 7)
        let shift: Int = week.field == .sundayWeek ? 0 : 6
        let weekStart: Int = anchor.daysSinceEpoch - (CalendarField.weekday.value(on: anchor) + shift) % 7
        let dayOfWeek: Int = (weekday + shift) % 7
        return CivilDate(daysSinceEpoch: weekStart + (week.value - 1) * 7 + dayOfWeek)
    }
}
