package import Primitives

/// Field encodings shared by internode messages and stored records.
extension ByteWriter {
    package mutating func writeIdentifier(_ id: UUID) {
        write(id.high)
        write(id.low)
    }

    package mutating func writeFlag(_ flag: Bool) { write(UInt8(flag ? 1 : 0)) }

    package mutating func writeSized(_ bytes: some Collection<UInt8>) {
        writeLength(bytes.count)
        write([UInt8](bytes))
    }
}

extension ByteReader {
    package mutating func readIdentifier() throws(DecodingError) -> UUID {
        UUID(high: try readUInt64(), low: try readUInt64())
    }

    package mutating func readFlag() throws(DecodingError) -> Bool { try readUInt8() != 0 }

    package mutating func readSized() throws(DecodingError) -> [UInt8] { try readArray(try readLength()) }

    package mutating func readSizedText() throws(DecodingError) -> String {
        String(decoding: try readSized(), as: UTF8.self)
    }
}
