/// What parsing a field reveals about its notation, at any depth. `MisreadingCheck` draws the conclusions.
struct ValueClues: Equatable {
    /// A reading that may be intended, so it gets a warning and the row is imported.
    enum Remark: CaseIterable {
        case droppedTimeOfDay, displayFormat, guessedBorder, underflow, innerQuotes

        func warning(at location: String) -> String {
            switch self {
            case .droppedTimeOfDay:
                "the time of day was dropped from dates, first in \(location). To keep it, use a timestamp column"
            case .displayFormat:
                "timestamps were read in cqlshrc's time_format, first in \(location). If that is wrong, set DATETIMEFORMAT"
            case .guessedBorder:
                "dates or times lack digits and may be misread, first in \(location). Restore their leading zeros"
            case .underflow:
                "numbers too small for their type became 0, first in \(location). To keep them, use a decimal column"
            case .innerQuotes:
                "quotes inside an element were read as text, first in \(location). If that is wrong, write it like ['a', 'b']"
            }
        }
    }

    var remarks: Set<Remark> = []
    /// Whether a blob can only be Base64.
    var hasBase64: Bool = false
    /// Whether a blob that is not empty was read as hexadecimal.
    var hasHex: Bool = false
    /// Whether such a blob is about as likely to be Base64, like `AAAA`.
    var hasDoubtfulHex: Bool = false
    /// Whether an unquoted element such as `None` was read as text.
    var hasNullWord: Bool = false
    /// Whether another text element has no quotes, which neither JSON nor Python allows.
    var hasUnquotedText: Bool = false
    /// Whether a backslash in a collection was read as text. In Python, it would be an escape.
    var hasLiteralBackslash: Bool = false
    /// The numbers that were read as milliseconds because no option says otherwise.
    var numericTimestamps: [Int] = []
}
