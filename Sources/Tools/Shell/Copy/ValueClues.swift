/// What parsing a field reveals about its notation, at any depth. `MisreadingCheck` draws the conclusions.
struct ValueClues: Equatable {
    /// Whether a blob can only be Base64.
    var hasBase64: Bool = false
    /// Whether a blob that was read as hexadecimal is also valid Base64.
    var hasAmbiguousHex: Bool = false
    /// Whether such a blob is about as likely to be Base64, like `AAAA`.
    var hasDoubtfulHex: Bool = false
    /// Whether a blob is too long to be hexadecimal by chance, like a digest.
    var hasCertainHex: Bool = false
    /// Whether an unquoted element such as `None` was read as text.
    var hasNullWord: Bool = false
    /// Whether another text element has no quotes, which neither JSON nor Python allows.
    var hasUnquotedText: Bool = false
    /// A number that was read as milliseconds, but looks like seconds or a date.
    var doubtfulTimestamp: Int?
}
