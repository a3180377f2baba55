import DataModel
import Primitives

/// The ways in which DSBulk and pandas write integers, blobs and timestamps.
extension CopyValues {
    /// From 1973 to 2286. As milliseconds, these are the first four months of 1970.
    private static let epochSeconds: Range<Int> = 100_000_000..<10_000_000_000
    private static let certainHexByteCount: Int = 16

    /// Reads `3.0` as 3. In `3.000`, the point may separate thousands.
    func integer(_ text: String, _ type: CQLType) throws -> [UInt8] {
        guard let point = text.utf8.firstIndex(of: UInt8(ascii: ".")), let number = Int64(text[..<point]),
            case let zeros = text[point...].utf8.dropFirst(), zeros.count != 3,
            zeros.allSatisfy({ $0 == UInt8(ascii: "0") })
        else { return try type.valueBytes(ofText: text) }
        guard number.magnitude < 1 << 53 else {
            throw Fault(text, "a floating-point number of this size may be rounded; export it as an integer")
        }
        return try type.valueBytes(ofText: String(number))
    }

    static func isPythonBytes(_ text: String) -> Bool { text.hasPrefix("b'") || text.hasPrefix("b\"") }

    func blob(_ text: String, _ clues: inout ValueClues) throws -> [UInt8] {
        if CopyValues.isPythonBytes(text) {
            return try CQLType.blob.valueBytes(ofText: ForeignLiteral.rewritten(text))
        }
        if options.hasBase64Blobs == true {
            guard let bytes = CopyValues.base64(text) else { throw Fault(text, "it is not Base64 with padding") }
            return bytes
        }
        let hasPrefix: Bool = text.isEmpty || text.hasPrefix("0x") || text.hasPrefix("0X")
        let hasCapitals: Bool = text.utf8.contains { (0x41...0x5A).contains($0) }
        // `NULL` and `None` are valid Base64.
        guard options.hasBase64Blobs == nil, !hasPrefix || hasCapitals, let bytes = CopyValues.base64(text),
            !FieldAdvice.nullMarkers.contains(text.lowercased())
        else { return try hex(text, &clues) }
        guard hasPrefix || text.allSatisfy(\.isHexDigit) else {
            clues.hasBase64 = true
            return bytes
        }

        // Base64 without a capital letter is rare, and so is a long text with digits but only one case.
        if !hasPrefix, hasCapitals,
            text.count < Self.certainHexByteCount || text != text.uppercased()
                || text.count(where: \.isNumber) < text.count / 8
        {
            clues.hasDoubtfulHex = true
        }
        return try hex(text, &clues)
    }

    private func hex(_ text: String, _ clues: inout ValueClues) throws -> [UInt8] {
        let bytes: [UInt8] = try CQLType.blob.valueBytes(ofText: text)
        if !bytes.isEmpty { clues.hasHex = true }
        return bytes
    }

    private static func base64(_ text: String) -> [UInt8]? {
        Base64.decode(text[...]).flatMap { Base64.encode($0) == text ? $0 : nil }
    }

    func timestamp(_ number: Int64, unitsPerSecond: Int) throws(Fault) -> [UInt8] {
        let (scaled, divisor): (Int128, Int128) = (Int128(number) * 1_000, Int128(unitsPerSecond))
        let remainder: Int128 = (scaled % divisor + divisor) % divisor
        if remainder != 0 { try checkTruncation(of: String(number)) }
        guard let milliseconds = Int64(exactly: (scaled - remainder) / divisor) else {
            throw Fault(String(number), "it is out of range for timestamp")
        }
        return withUnsafeBytes(of: milliseconds.bigEndian) { [UInt8]($0) }
    }

    /// Rejects a fraction of a second that milliseconds cannot hold.
    func checkFraction(of text: String) throws(Fault) {
        let isDigit: (UInt8) -> Bool = { (0x30...0x39).contains($0) }
        let tail: Substring.UTF8View = text[...].utf8.drop { $0 != UInt8(ascii: ":") }
            .drop { isDigit($0) || $0 == UInt8(ascii: ":") }
        guard tail.first == UInt8(ascii: ".") else { return }
        if tail.dropFirst().prefix(while: isDigit).dropFirst(3).contains(where: { $0 != UInt8(ascii: "0") }) {
            try checkTruncation(of: text)
        }
    }

    /// The DATETIMEFORMAT of a number that is unlikely to count milliseconds.
    static func likelyFormat(of number: Int) -> String? {
        if epochSeconds.contains(Int(clamping: number.magnitude)) { return "%s" }
        if (19_000_000..<22_000_000).contains(number / 1_000_000), likelyFormat(of: number / 1_000_000) != nil {
            return "%Y%m%d%H%M%S"
        }
        let date: CivilDate = CivilDate(year: number / 10_000, month: number / 100 % 100, day: number % 100)
        return (1_900...2_199).contains(date.year) && date.isValid ? "%Y%m%d" : nil
    }

    private func checkTruncation(of text: String) throws(Fault) {
        if options.truncatesTimestamps { return }
        throw Fault(text, "a timestamp holds only milliseconds; to drop the rest, use TRUNCATETIMESTAMPS = true")
    }
}
