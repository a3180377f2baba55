import DataModel

/// A number in a date or time, with its `strftime` directive.
enum CalendarField: Character, Sendable {
    case year = "Y"
    case shortYear = "y"
    case month = "m"
    case day = "d"
    case dayOfYear = "j"
    /// 0 is Sunday.
    case weekday = "w"
    /// 1 is Monday.
    case isoWeekday = "u"
    case isoWeek = "V"
    case isoYear = "G"
    /// Week 1 begins on the year's first Sunday.
    case sundayWeek = "U"
    case mondayWeek = "W"
    case hour = "H"
    case hourOfHalfDay = "I"
    /// 0 is AM.
    case halfDay = "p"
    case minute = "M"
    case second = "S"

    /// A leap second and 24:00:00 are valid in ISO 8601.
    var range: ClosedRange<Int> {
        switch self {
        case .year, .isoYear: 0...9_999
        case .shortYear: 0...99
        case .month: 1...12
        case .day: 1...31
        case .dayOfYear: 1...366
        case .weekday: 0...6
        case .isoWeekday: 1...7
        case .isoWeek, .sundayWeek, .mondayWeek: 0...53
        case .hour: 0...24
        case .hourOfHalfDay: 0...12
        case .halfDay: 0...1
        case .minute: 0...59
        case .second: 0...60
        }
    }

    var digitCount: Int {
        switch self {
        case .year, .isoYear: 4
        case .dayOfYear: 3
        case .weekday, .isoWeekday, .halfDay: 1
        default: 2
        }
    }

    func value(on date: CivilDate, hour: Int = 0, minute: Int = 0, second: Int = 0) -> Int {
        switch self {
        case .year: date.year
        case .shortYear: date.year % 100
        case .month: date.month
        case .day: date.day
        case .dayOfYear: date.daysSinceEpoch - CivilDate(year: date.year, month: 1, day: 1).daysSinceEpoch + 1
        case .weekday: (date.daysSinceEpoch % 7 + 11) % 7
        case .isoWeekday: (date.daysSinceEpoch % 7 + 10) % 7 + 1
        case .isoWeek: (Self.dayOfYear.value(on: Self.thursday(inWeekOf: date)) + 6) / 7
        case .isoYear: Self.thursday(inWeekOf: date).year
        case .sundayWeek: (Self.dayOfYear.value(on: date) + 6 - Self.weekday.value(on: date)) / 7
        case .mondayWeek: (Self.dayOfYear.value(on: date) + 7 - Self.isoWeekday.value(on: date)) / 7
        case .hour: hour
        case .hourOfHalfDay: (hour + 11) % 12 + 1
        case .halfDay: hour / 12 % 2
        case .minute: minute
        case .second: second
        }
    }

    /// A week of ISO 8601 belongs to the year of its Thursday.
    private static func thursday(inWeekOf date: CivilDate) -> CivilDate {
        CivilDate(daysSinceEpoch: date.daysSinceEpoch + 4 - isoWeekday.value(on: date))
    }
}
