import DataModel

/// A lenient `SimpleDateFormat` in English.
final class DateFormatObject: JavaObject {
    enum Item {
        case literal(UInt16)
        case field(Unicode.Scalar, width: Int)

        var isNumeric: Bool {
            guard case .field(let letter, let width) = self else { return false }
            return !letter.isAny(of: "XZ") && DateFormatObject.names(letter, width: width) == nil
        }
    }

    static let constructors: [Native] = [
        Native("new(String); new(String, Locale)", .interprets { _ = try DateFormatObject($0, on: $1) }) {
            try $0.new(DateFormatObject($0.text(0), on: $0.machine))
        }
    ]

    static let methods: [Native] = [
        Native("void setTimeZone(TimeZone)") { call in
            try call.object(DateFormatObject.self).zone = call.zone(0)
            return .void
        },
        Native("String format(Object)") { call in
            guard let value = call.machine.find(call[0]), value.type == .date || value.type.descends(from: .number)
            else {
                throw Raised(.illegalArgument, "Cannot format given Object as a Date")
            }
            let time: Int = try (value as? DateObject)?.time ?? value.number(as: .long, on: call.machine)
            return try call.string(call.object(DateFormatObject.self).format(time, on: call.machine))
        },
        Native("Date parse(String) throws ParseException") { call in
            let text: Text = try call.text(0, stepsEach: 20)
            guard let time = try call.object(DateFormatObject.self).parse(text) else {
                throw Raised(.parse, "Unparseable date: \"\(text.string)\"")
            }
            return try call.new(DateObject(.date, time))
        },
    ]

    static let months: [String] = words(
        "January February March April May June July August September October November December")
    static let weekdays: [String] = words("Sunday Monday Tuesday Wednesday Thursday Friday Saturday")

    private(set) var items: [Item] = []
    private var zone: ZoneObject = ZoneObject.utc(.timeZone)

    init(_ pattern: Text, on machine: Machine) throws {
        try machine.spend(8 * pattern.count)
        var (index, isQuoted): (Int, Bool) = (0, false)
        while index < pattern.count {
            let (letter, start): (Unicode.Scalar, Int) = (pattern.scalar(index), index)
            index += 1
            if letter == "'", pattern.scalar(index) != "'" {
                isQuoted.toggle()
            } else if isQuoted || !letter.isASCII || !letter.isLetter {
                items.append(.literal(pattern[start]))
                if letter == "'" { index += 1 }
            } else {
                if letter.isAny(of: "GYLwWFkKz") { throw Unsupported("The date pattern letter \(letter)") }
                guard letter.isAny(of: "yMdDEuaHhmsSZX") else {
                    throw Raised(.illegalArgument, "Illegal pattern character '\(letter)'")
                }
                while pattern.scalar(index) == letter { index += 1 }
                items.append(.field(letter, width: index - start))
            }
        }
        if isQuoted { throw Raised(.illegalArgument, "Unterminated quote") }
        super.init(.simpleDateFormat)
    }

    override var byteCount: Int { 16 * items.count }

    func format(_ time: Int, on machine: Machine) throws -> Text {
        let offset: Int = try zone.offsetMilliseconds(at: time)
        let moment: Moment = Moment(milliseconds: time).advanced(by: offset)
        return try machine.join(items.count, "", [], "") { index in
            switch items[index] {
            case .literal(let unit): return [unit]
            case .field(let letter, let width):
                try machine.spend(30 + width)
                return Text(Self.field(letter, width: width, of: moment, offsetMinutes: offset / 60_000))
            }
        }
    }

    private static func names(_ letter: Unicode.Scalar, width: Int) -> [String]? {
        letter == "E" ? weekdays : letter == "a" ? ["AM", "PM"] : letter == "M" && width > 2 ? months : nil
    }

    static func field(_ letter: Unicode.Scalar, width: Int, of moment: Moment, offsetMinutes: Int = 0) -> String {
        let (date, names): (CivilDate, [String]?) = (moment.date, DateFormatObject.names(letter, width: width))
        let number: Int
        switch letter {
        case "y": number = max(date.year, 1 - date.year) % (width == 2 ? 100 : .max)
        case "M": number = names == nil ? date.month : date.month - 1
        case "d": number = date.day
        case "D": number = moment.dayOfYear
        case "E": number = moment.weekday
        case "u": number = moment.weekday == 0 ? 7 : moment.weekday
        case "a": number = moment.hour / 12
        case "H": number = moment.hour
        case "h": number = (moment.hour + 11) % 12 + 1
        case "m": number = moment.minute
        case "s": number = moment.second
        case "S": number = moment.millisecondOfDay % 1_000
        default:
            if letter == "X", offsetMinutes == 0 { return "Z" }
            let (offset, style): (Moment, Int) = (
                Moment(milliseconds: abs(offsetMinutes) * 60_000), letter == "X" ? width : 2
            )
            let minutes: String = style == 1 ? "" : field("m", width: 2, of: offset)
            return
                "\(offsetMinutes < 0 ? "-" : "+")\(field("H", width: 2, of: offset))\(style > 2 ? ":" : "")\(minutes)"
        }
        if let names { return width > 3 ? names[number] : String(names[number].prefix(3)) }
        return zeros(width - String(number).utf8.count) + String(number)
    }

    private func parse(_ text: Text) throws -> Int? {
        var fields: [Unicode.Scalar: Int] = ["y": 1970, "M": 1]
        var index: Int = 0
        for (position, item) in items.enumerated() {
            switch item {
            case .literal(let unit):
                guard text.has([unit], at: index) else { return nil }
                index += 1
            case .field(let letter, let width):
                if letter == "y", width <= 2 { throw Unsupported("Parsing a two-digit year") }
                while text.scalar(index).isAny(of: " \t") { index += 1 }
                var length: Int = .max
                if position + 1 < items.count, items[position + 1].isNumeric { length = width }
                guard let value = read(letter, width: width, maximumLength: length, text, &index) else { return nil }
                if letter == "D" { fields["d"] = nil } else if letter == "d" { fields["D"] = nil }
                fields[letter == "X" ? "Z" : letter] = value
            }
        }
        func value(_ letter: Unicode.Scalar) -> Int { fields[letter] ?? 0 }
        let month: Int = (fields["D"] == nil ? value("M") : 1) + 11
        let first = CivilDate(year: value("y") - 1 + month / 12, month: month % 12 + 1, day: 1)
        // A weekday without a day is the first such day of the month. Day 0 is a Thursday.
        let firstWeekday: Int? = (fields["E"] ?? fields["u"]).map { (($0 - 4 - first.daysSinceEpoch) % 7 + 7) % 7 + 1 }
        let days: Int = first.daysSinceEpoch - 1 + (fields["d"] ?? fields["D"] ?? firstWeekday ?? 1)
        let clockHour: Int = value("h") == 12 ? 0 : value("h")
        let hours: Int = days * 24 + (fields["H"] ?? clockHour + 12 * value("a"))
        let minutes: Int = hours * 60 + value("m") - value("Z")
        let time: Int = (minutes * 60 + value("s")) &* 1_000 &+ value("S")
        return fields["Z"] == nil ? try time &- zone.offsetMilliseconds(at: time, isLocal: true) : time
    }

    private func read(_ letter: Unicode.Scalar, width: Int, maximumLength: Int, _ text: Text, _ index: inout Int)
        -> Int?
    {
        if letter == "X", text.scalar(index) == "Z" {
            index += 1
            return 0
        }
        if letter == "Z", case let name = Text(text[index...].prefix(3)).caseFolded.string,
            name == "gmt" || name == "utc"
        {
            index += 3
            guard name == "gmt", text.scalar(index).isAny(of: "+-") else { return 0 }
        }
        if letter.isAny(of: "XZ") { return DateFormatObject.offset(text, &index) }
        guard let names = DateFormatObject.names(letter, width: width) else {
            return text.number(at: &index, maximumLength: maximumLength)
        }
        let word: Text = Text(text[index...].prefix(9)).caseFolded
        for (number, name) in names.enumerated() {
            let full: Text = Text(name).caseFolded
            guard word.starts(with: full.prefix(3)) else { continue }
            index += word.starts(with: full) ? full.count : 3
            return letter == "M" ? number + 1 : number
        }
        return nil
    }

    /// Reads `+h`, `+hmm`, `+hhmm` or `+hh:mm` as minutes.
    static func offset(_ text: Text, _ index: inout Int) -> Int? {
        let sign: Unicode.Scalar = text.scalar(index)
        index += 1
        let hourLength: Int = text.dropFirst(index).prefix(4).prefix { $0.scalar.isDigit }.count == 3 ? 1 : 2
        guard sign.isAny(of: "+-"), let hours = text.number(at: &index, maximumLength: hourLength), hours < 24 else {
            return nil
        }
        if text.scalar(index) == ":" {
            index += 1
            guard text.scalar(index).isDigit, text.scalar(index + 1).isDigit else { return nil }
        }
        let minutes: Int = text.number(at: &index, maximumLength: 2) ?? 0
        return minutes < 60 ? (hours * 60 + minutes) * (sign == "-" ? -1 : 1) : nil
    }

}
