package import DataModel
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

extension ByteWriter {
    package mutating func write(tokens: TokenRanges) {
        writeLength(tokens.runs.count)
        for run in tokens.runs { write(run: run) }
    }

    package mutating func write(run: ClosedRange<Token>) {
        write(run.lowerBound.value)
        write(run.upperBound.value)
    }
}

extension ByteReader {
    package mutating func readRun() throws(DecodingError) -> ClosedRange<Token> {
        let (first, last): (Token, Token) = (Token(try readInt64()), Token(try readInt64()))
        guard first <= last else { throw .invalid(offset: offset, what: "an empty token range") }
        return first...last
    }

    package mutating func readTokens() throws(DecodingError) -> TokenRanges {
        var runs: [ClosedRange<Token>] = []
        for _ in 0..<(try readLength()) { runs.append(try readRun()) }
        return TokenRanges(runs)
    }
}
