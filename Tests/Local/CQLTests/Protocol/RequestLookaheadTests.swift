import CQL
import DataModel
import Primitives
import Testing

@Suite struct RequestLookaheadTests {
    /// An EXECUTE with three values, a QUERY, an EXECUTE without values, and one with one.
    private func envelopes(_ version: ProtocolVersion) -> [UInt8] {
        var frames = FrameWriter(version: version)
        var output = ByteWriter()
        let values: [[BoundValue]?] = [[.null, .bytes([1, 2]), .bytes([3])], nil, [], [.bytes([4])]]
        for (stream, values) in values.enumerated() {
            frames.begin(values == nil ? .query : .execute, stream: Int16(stream), into: &output)
            if let values {
                output.writeExecute(
                    statementID: Array(repeating: UInt8(stream), count: 16), resultMetadataID: [9, 9, 9],
                    options: QueryOptions(), values: values, version: version)
            } else {
                output.writeQuery("SELECT * FROM somewhere", options: QueryOptions(), version: version)
            }
            frames.end(in: &output)
        }
        return output.array()
    }

    private func glance(_ bytes: [UInt8], _ version: ProtocolVersion) -> [[[UInt8]?]] {
        bytes.withUnsafeBytes { bytes in
            var ahead = RequestLookahead(bytes, version: version)
            var found: [[[UInt8]?]] = []
            while let next = ahead.next() {
                let parts: [UnsafeRawBufferPointer?] = [next.statementID] + (0..<4).map(next.value)
                for case let part? in parts {
                    let start: Int = (part.baseAddress ?? bytes.baseAddress).map { $0 - (bytes.baseAddress ?? $0) } ?? 0
                    #expect(start >= 0 && start + part.count <= bytes.count)
                }
                found.append(parts.map { $0.map { [UInt8]($0) } })
            }
            #expect(ahead.offset == bytes.count)
            return found
        }
    }

    @Test(arguments: [ProtocolVersion.v4, .v5]) func itFindsTheValuesOfPreparedStatements(version: ProtocolVersion) {
        let first: [[UInt8]?] = [Array(repeating: 0, count: 16), nil, [1, 2], [3], nil]
        let last: [[UInt8]?] = [Array(repeating: 3, count: 16), [4], nil, nil, nil]
        #expect(glance(envelopes(version), version) == [first, last])
        #expect(glance(envelopes(version).dropLast(), version) == [first])
    }

    @Test(arguments: [ProtocolVersion.v4, .v5]) func whatItFindsInDamagedBytesLiesInsideThem(version: ProtocolVersion) {
        let whole: [UInt8] = envelopes(version)
        for offset in whole.indices {
            _ = glance(Array(whole[..<offset]), version)
            for byte: UInt8 in [0, 1, 0x7F, 0xFF] {
                var corrupted: [UInt8] = whole
                corrupted[offset] = byte
                _ = glance(corrupted, version)
            }
        }
    }
}
