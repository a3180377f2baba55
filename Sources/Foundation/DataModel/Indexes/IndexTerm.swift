import Primitives

/// Encodes index terms, whose byte order matches the order of their values.
///
///     term := the value as a clustering key component, without the first byte; truncated to 1,000 bytes
///           | one zero byte, for an empty value
///
/// Different values may have the same term, so a lookup must still check the value in each matching row.
public enum IndexTerm {
    public static let byteLimit = 1_000
    /// The term of an empty value. Sorts before all other terms.
    public static let empty: [UInt8] = [0]

    /// Returns the term of a value.
    ///
    /// - Throws: if the bytes are not a valid value of the type.
    public static func of(_ value: RawSpan, _ form: borrowing ByteComparableEncoding) throws(InvalidValue) -> [UInt8] {
        var writer = ByteWriter(capacity: value.byteCount + 8)
        try ComparableEncoder.append(value, form: form, descending: false, to: &writer)
        return truncated(writer.array()[...])
    }

    /// Returns the term of a map entry.
    public static func ofEntry(
        key: RawSpan, _ keyForm: borrowing ByteComparableEncoding, value: RawSpan,
        _ form: borrowing ByteComparableEncoding
    ) throws(InvalidValue) -> [UInt8] {
        var writer = ByteWriter(capacity: key.byteCount + value.byteCount + 16)
        try ComparableEncoder.append(key, form: keyForm, descending: false, to: &writer)
        try ComparableEncoder.append(value, form: form, descending: false, to: &writer)
        return truncated(writer.array()[...])
    }

    /// Returns the term of a value that is already in byte-comparable encoding.
    package static func truncated(_ component: ArraySlice<UInt8>) -> [UInt8] {
        component.count < 2 ? empty : Array(component.dropFirst().prefix(byteLimit))
    }

    /// Returns the prefix shared by the terms of all texts that start with `text`.
    public static func beginning(_ text: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        for byte in text {
            bytes.append(byte)
            if byte == 0 { bytes.append(0xFF) }
        }
        return Array(bytes.prefix(byteLimit))
    }
}
