import DataModel

/// A `java.util.Date`, the driver's `LocalDate` or a `java.time.LocalDate`.
///
/// The default time zone is UTC, and the calendar is Gregorian for all years.
final class DateObject: JavaObject {
    static let millisecondsPerDay: Int = 86_400_000

    static let date: [Native] = [
        Native("new()", .readsClock) { try $0.new(DateObject(.date, Int($0.machine.context.nowMilliseconds))) },
        Native("new(long)") { try $0.new(DateObject(.date, $0[0])) },
        Native("long getTime()") { try time($0) },
        Native("void setTime(long)") { call in
            try call.object(DateObject.self).time = call[0]
            return .void
        },
        Native("boolean before|after(Self)", body: precedes),
        Native("int getYear|getMonth|getDate|getDay|getHours|getMinutes|getSeconds()") { call in
            let moment = Moment(milliseconds: try time(call))
            let (year, month): (Int, Int) = (moment.date.year - 1900, moment.date.month - 1)
            return [year, month, moment.date.day, moment.weekday, moment.hour, moment.minute, moment.second][
                call.variant]
        },
    ]

    static let localDate: [Native] = [
        Native("static Self fromDaysSinceEpoch(int)") { try day($0[0], $0) },
        Native("static Self fromMillisSinceEpoch(long)") { try day($0[0] / millisecondsPerDay, $0) },
        Native("static Self fromYearMonthDay(int, int, int)", body: civilDay),
        Native("int getDaysSinceEpoch()") { try time($0) },
        Native("long getMillisSinceEpoch()") { try time($0) * millisecondsPerDay },
        Native("int getYear|getMonth|getDay()", body: field),
    ]

    static let isoDate: [Native] = [
        Native("static Self now()", .readsClock) {
            try day(Moment(milliseconds: Int($0.machine.context.nowMilliseconds)).days, $0)
        },
        Native("static Self ofEpochDay(long)") { try day($0[0], $0) },
        Native("static Self of(int, int, int)", body: civilDay),
        Native("static Self parse(CharSequence)") { call in
            let text: Text = try call.text(0, stepsEach: 10)
            var (numbers, index): ([Int], Int) = ([], text.scalar(0).isAny(of: "+-").value)
            for _ in 0..<3 {
                numbers.append(text.number(at: &index) ?? 0)
                index += 1
            }
            let date = CivilDate(
                year: text.scalar(0) == "-" ? -numbers[0] : numbers[0], month: numbers[1], day: numbers[2])
            guard date.isValid, Text(date.text(marksLongYears: true)) == text else {
                throw Raised(.dateTimeParse, "Text '\(text.string)' could not be parsed")
            }
            return try day(date.daysSinceEpoch, call)
        },
        Native("long toEpochDay()") { try time($0) },
        Native("int getYear|getMonthValue|getDayOfMonth()", body: field),
        Native("Self plusDays(long)") { try day(time($0) &+ $0[0], $0) },
        Native("Self minusDays(long)") { try day(time($0) &- $0[0], $0) },
        Native("boolean isBefore|isAfter(Self)", body: precedes),
    ]

    /// Milliseconds since the Unix epoch for a `Date`; days otherwise.
    private(set) var time: Int

    init(_ type: JavaClass, _ time: Int) {
        self.time = time
        super.init(type)
    }

    override func describe(on machine: Machine) throws -> Text? {
        try machine.spend(80)
        if type == .date {
            return try DateFormatObject(Text("EEE MMM dd HH:mm:ss 'UTC' y"), on: machine).format(time, on: machine)
        }
        return Text(CivilDate(daysSinceEpoch: time).text(marksLongYears: type == .isoDate))
    }

    override func hashCode(on machine: Machine) -> Int? {
        guard type == .isoDate else { return type == .date ? Primitive.long.hashCode(time) : time }
        let date = CivilDate(daysSinceEpoch: time)
        let packed: Int = (date.year * 32 + date.month) * 64 + date.day
        return (date.year & ~0x7FF) ^ packed
    }

    override func compare(_ other: JavaObject, on machine: Machine) -> Int? {
        guard let other = other as? DateObject else { return nil }
        return type == .isoDate
            ? zip(fields, other.fields).map(-).first { $0 != 0 } ?? 0 : Primitive.long.compare(time, other.time)
    }

    private var fields: [Int] {
        let date = CivilDate(daysSinceEpoch: time)
        return [date.year, date.month, date.day]
    }

    private static func time(_ call: Call, _ index: Int = Call.receiver) throws -> Int {
        try call.object(DateObject.self, index).time
    }

    private static func field(_ call: Call) throws -> Value { try call.object(DateObject.self).fields[call.variant] }

    private static func precedes(_ call: Call) throws -> Value {
        try (call.variant == 0 ? time(call) < time(call, 0) : time(call) > time(call, 0)).value
    }

    private static func civilDay(_ call: Call) throws -> Value {
        let date = CivilDate(year: call[0], month: call[1], day: call[2])
        return try day(date.isValid ? date.daysSinceEpoch : nil, call)
    }

    private static func day(_ days: Int?, _ call: Call) throws -> Value {
        let isISO: Bool = call.method.owner == .isoDate
        guard let days, isISO ? days >= -365_243_219_162 && days <= 365_241_780_471 : days == days.int else {
            throw Raised(isISO ? .dateTime : .illegalArgument, "Invalid date")
        }
        return try call.new(DateObject(call.method.owner, days))
    }
}

/// The calendar fields of a point in time.
struct Moment {
    let days: Int
    let millisecondOfDay: Int

    init(days: Int, millisecondOfDay: Int = 0) { (self.days, self.millisecondOfDay) = (days, millisecondOfDay) }

    init(milliseconds: Int) {
        let (whole, rest): (Int, Int) = milliseconds.quotientAndRemainder(dividingBy: DateObject.millisecondsPerDay)
        (days, millisecondOfDay) = rest < 0 ? (whole - 1, rest + DateObject.millisecondsPerDay) : (whole, rest)
    }

    var date: CivilDate { CivilDate(daysSinceEpoch: days) }
    var dayOfYear: Int { days - CivilDate(year: date.year, month: 1, day: 1).daysSinceEpoch + 1 }
    /// 0 for Sunday.
    var weekday: Int { (days % 7 + 11) % 7 }
    var hour: Int { millisecondOfDay / 3_600_000 }
    var minute: Int { millisecondOfDay / 60_000 % 60 }
    var second: Int { millisecondOfDay / 1_000 % 60 }

    /// The result may lie outside the milliseconds that a `long` can count.
    func advanced(by milliseconds: Int) -> Moment {
        let shift: Moment = Moment(milliseconds: millisecondOfDay + milliseconds)
        return Moment(days: days + shift.days, millisecondOfDay: shift.millisecondOfDay)
    }
}
