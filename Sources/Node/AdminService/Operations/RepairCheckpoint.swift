import AdminProtocol
import AntiEntropy
import Primitives

/// An unfinished cluster repair: its request and its progress. docs/formats/repair.md describes the encoding.
struct RepairCheckpoint: Sendable {
    let startedAtSeconds: Int64
    let parameters: [HTTPRequest.Parameter]
    var rangeCount: Int = 0
    var doneRangeCount: Int = 0
    var progress: RepairProgress = RepairProgress()

    init(startedAtSeconds: Int64, parameters: [HTTPRequest.Parameter]) {
        self.startedAtSeconds = startedAtSeconds
        self.parameters = parameters
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes)
        startedAtSeconds = try reader.readInt64()
        rangeCount = Int(try reader.readUInt32())
        doneRangeCount = Int(try reader.readUInt32())
        var parameters: [HTTPRequest.Parameter] = []
        let count: UInt32 = try reader.readUInt32()
        for _ in 0..<count {
            let name: String = try RepairCheckpoint.text(&reader)
            parameters.append(HTTPRequest.Parameter(name, try RepairCheckpoint.text(&reader)))
        }
        self.parameters = parameters
        progress = try RepairProgress(from: &reader)
    }

    func encoded() -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.write(startedAtSeconds)
        for count in [rangeCount, doneRangeCount, parameters.count] { writer.write(UInt32(clamping: count)) }
        for text in parameters.flatMap({ [$0.name, $0.value] }) {
            writer.write(UInt32(clamping: text.utf8.count))
            writer.write(Array(text.utf8))
        }
        progress.write(to: &writer)
        return writer.array()
    }

    private static func text(_ reader: inout ByteReader) throws(DecodingError) -> String {
        let byteCount: Int = Int(try reader.readUInt32())
        return String(decoding: try reader.readArray(byteCount), as: UTF8.self)
    }
}
