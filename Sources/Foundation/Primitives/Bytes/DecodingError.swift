/// Why a sequence of bytes could not be decoded.
public enum DecodingError: Error, Equatable, Sendable {
    /// The input ended early. `missing` is the number of additional bytes that were needed.
    case truncated(offset: Int, missing: Int)
    /// The stored checksum does not match the bytes it covers.
    case checksumMismatch(offset: Int, stored: UInt32, computed: UInt32)
    /// An invalid length, count or tag at `offset`, described by `what`.
    case invalid(offset: Int, what: StaticString)
    /// The data was written by a newer release. It is not corrupt: that release and later ones can read it. `what` is a
    /// plural noun.
    case newer(what: StaticString, version: Int, known: Int)

    public static func == (left: DecodingError, right: DecodingError) -> Bool {
        switch (left, right) {
        case (.truncated(let a, let b), .truncated(let c, let d)): a == c && b == d
        case (.checksumMismatch(let a, let b, let c), .checksumMismatch(let d, let e, let f)):
            a == d && b == e && c == f
        case (.invalid(let a, let b), .invalid(let c, let d)): a == c && b.description == d.description
        case (.newer(let a, let b, let c), .newer(let d, let e, let f)):
            a.description == d.description && b == e && c == f
        default: false
        }
    }
}
