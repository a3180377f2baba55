import DataModel
import Primitives

/// The ways in which DSBulk and pandas write numbers and blobs.
extension CopyValues {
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

    func floatingPoint(_ text: String, _ type: CQLType, _ clues: inout ValueClues) throws -> [UInt8] {
        let bytes: [UInt8] = try type.valueBytes(ofText: text)
        let bits: UInt64 = bytes.reduce(0) { $0 << 8 | UInt64($1) }
        let number: Double = type == .float ? Double(Float(bitPattern: UInt32(bits))) : Double(bitPattern: bits)
        if number.isInfinite, text.contains(where: \.isNumber) {
            throw Fault(text, "it is out of range for \(type.cqlName)")
        }
        if number == 0, text.prefix(while: { !$0.isLetter }).contains(where: { $0.isNumber && $0 != "0" }) {
            clues.remarks.insert(.underflow)
        }
        return bytes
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
}
