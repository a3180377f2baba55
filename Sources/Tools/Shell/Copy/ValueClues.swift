/// What parsing a field reveals about its notation, at any depth. `MisreadingCheck` draws the conclusions.
struct ValueClues: Equatable {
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
    /// A number that was read as milliseconds, but looks like seconds or a date.
    var doubtfulTimestamp: Int?
}
