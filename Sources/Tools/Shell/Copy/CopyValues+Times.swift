import DataModel

/// Dates and timestamps. Every notation gives a `TimeReading`, which says what it has dropped.
extension CopyValues {
    /// From 1973 to 2286. As milliseconds, these are the first four months of 1970.
    private static let epochSeconds: Range<Int> = 100_000_000..<10_000_000_000
    /// Spreadsheet serial dates from 1927 to 9999. As milliseconds, they would be the first minutes of 1970.
    private static let spreadsheetDays: ClosedRange<Int64> = 10_000...2_958_465
    private static let isoDate = TimeFormat("%F")
    /// What cqlsh reads beyond the literals of CQL.
    private static let lenientTimestamps: [TimeFormat] = [.standard, TimeFormat("%F%T"), TimeFormat("%F'T'%T")]

    func date(_ text: String, _ clues: inout ValueClues) throws -> [UInt8] {
        if let format = options.dateFormat, let reading = TimeParser.reading(of: text, in: format) {
            return try day(of: reading, text: text, &clues)
        }
        // The server would interpret it as days since the year -5877641.
        if CopyValues.isWholeNumber(text) {
            throw Fault(text, "a number is not a valid date; export it from the spreadsheet as yyyy-mm-dd")
        }
        do {
            return try CQLType.date.valueBytes(ofText: text)
        } catch {
            let bare = String(text.dropLast(text.hasSuffix(" 00:00:00") ? 9 : 0))
            guard let reading = TimeParser.reading(of: bare, in: Self.isoDate), reading.flaw == nil,
                bare.prefix(while: \.isNumber).count == 4
            else { throw error }
            return try day(of: reading, text: text, &clues)
        }
    }

    func timestamp(_ text: String, _ clues: inout ValueClues) throws -> [UInt8] {
        let reading: TimeReading = try reading(of: text, &clues)
        try check(reading, text: text, &clues)
        if reading.isTruncated, !options.truncatesTimestamps {
            throw Fault(text, "a timestamp holds only milliseconds; to drop the rest, use TRUNCATETIMESTAMPS = true")
        }
        return withUnsafeBytes(of: reading.milliseconds.bigEndian) { [UInt8]($0) }
    }

    /// The DATETIMEFORMAT of a number that is unlikely to count milliseconds.
    static func likelyFormat(of number: Int) -> String? {
        if epochSeconds.contains(Int(clamping: number.magnitude)) { return "%s" }
        if (19_000_000..<22_000_000).contains(number / 1_000_000), likelyFormat(of: number / 1_000_000) != nil {
            return "%Y%m%d%H%M%S"
        }
        let date = CivilDate(year: number / 10_000, month: number / 100 % 100, day: number % 100)
        return (1_900...2_199).contains(date.year) && date.isValid ? "%Y%m%d" : nil
    }

    private func check(_ reading: TimeReading, text: String, _ clues: inout ValueClues) throws(Fault) {
        if let flaw = reading.flaw { throw Fault(text, flaw) }
        if reading.hasGuessedBorder { clues.remarks.insert(.guessedBorder) }
    }

    /// A date is the day as written, in any time zone.
    private func day(of reading: TimeReading, text: String, _ clues: inout ValueClues) throws -> [UInt8] {
        try check(reading, text: text, &clues)
        let local: Int64 = reading.milliseconds &+ Int64(reading.zoneSeconds) * 1_000
        guard let day = Self.isoDate.text(milliseconds: local) else {
            throw Fault(text, "its year does not have four digits")
        }
        if local % 86_400_000 != 0 || reading.isTruncated { clues.remarks.insert(.droppedTimeOfDay) }
        return try CQLType.date.valueBytes(ofText: day)
    }

    private func reading(of text: String, _ clues: inout ValueClues) throws -> TimeReading {
        let number = Int64(text)
        if let number, let units = options.timestampUnitsPerSecond {
            return try reading(of: number, unitsPerSecond: units)
        }
        if let reading = formattedReading(of: text, &clues) { return reading }
        guard let number else { return try literalReading(of: text) }
        if Self.spreadsheetDays.contains(number) {
            throw Fault(
                text, "it is probably a spreadsheet serial date; export it as yyyy-mm-dd hh:mm:ss, or set TIMESTAMPUNIT"
            )
        }
        // Where the format itself is a number, another number is a mistake and not a count of milliseconds.
        if let format = options.timeFormat, format.isNumeric {
            throw Fault(text, "it does not match DATETIMEFORMAT '\(format.pattern)'")
        }
        if number != 0 { clues.numericTimestamps.append(Int(number)) }
        return TimeReading(milliseconds: number)
    }

    private func formattedReading(of text: String, _ clues: inout ValueClues) -> TimeReading? {
        if let format = options.timeFormat { return TimeParser.reading(of: text, in: format) }
        guard let format = options.displayFormat, let reading = TimeParser.reading(of: text, in: format) else {
            return nil
        }
        guard let literal = try? literalReading(of: text) else { return reading }
        // The statement has not asked for this format, so a literal that fits it only loosely keeps its meaning.
        if reading.flaw != nil || Int64(text) != nil && format.text(milliseconds: reading.milliseconds) != text {
            return nil
        }
        if literal.milliseconds != reading.milliseconds { clues.remarks.insert(.displayFormat) }
        return reading
    }

    private func literalReading(of text: String) throws(InvalidValue) -> TimeReading {
        do {
            let literal: (milliseconds: Int64, isTruncated: Bool) = try TimestampText.reading(text)
            return TimeReading(milliseconds: literal.milliseconds, isTruncated: literal.isTruncated)
        } catch {
            guard text.prefix(while: \.isNumber).count == 4 else { throw error }
            for format in Self.lenientTimestamps {
                if let reading = TimeParser.reading(of: text, in: format) { return reading }
            }
            throw error
        }
    }

    private func reading(of number: Int64, unitsPerSecond: Int) throws(Fault) -> TimeReading {
        let scaled: Int128 = Int128(number) * 1_000
        let divisor = Int128(unitsPerSecond)
        let remainder: Int128 = (scaled % divisor + divisor) % divisor
        guard let milliseconds = Int64(exactly: (scaled - remainder) / divisor) else {
            throw Fault(String(number), "it is out of range for timestamp")
        }
        return TimeReading(milliseconds: milliseconds, isTruncated: remainder != 0)
    }
}
