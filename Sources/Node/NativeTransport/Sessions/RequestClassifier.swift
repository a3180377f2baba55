import CQL
import DataModel
import Primitives
import Query
import Storage

/// Decides before a request is parsed whether it reads rows, and so is admitted by memory.
struct RequestClassifier {
    /// A write with IN counts as a batch. The forecast is that of the statement, and nil if it does not read.
    typealias Outcome = (start: StatementStart, forecast: ReadForecast?)

    let session: Session

    /// A malformed request fails in any lane.
    func classify(_ header: FrameHeader, _ fullBody: UnsafeRawBufferPointer) -> Outcome {
        guard let body = try? Envelope(header: header, body: fullBody).requestBody() else { return (.other, nil) }
        switch header.opcode {
        case .execute where body.count >= 18: return classify(id: UnsafeRawBufferPointer(rebasing: body[2..<18]))
        case .query where body.count >= 4:
            let length: Int = Int(UInt32(bigEndian: body.loadUnaligned(as: UInt32.self)))
            return classify(text: UnsafeRawBufferPointer(rebasing: body[4...].prefix(length)))
        case .batch: return classify(batch: body)
        default: return (.other, nil)
        }
    }

    /// Returns the consistency level where it selects the window that a request waits for, and otherwise ONE.
    func level(of request: QueuedRequest) -> Consistency {
        guard request.isLargeWrite, session.executor.hasSeveralDatacenters else { return .one }
        let version: ProtocolVersion = session.version
        let parameters: QueryParameters? = request.body.withUnsafeBytes { fullBody in
            guard let body = try? Envelope(header: request.header, body: fullBody).requestBody() else { return nil }
            switch request.header.opcode {
            case .execute: return try? ExecuteRequest(decoding: body.bytes, version: version).parameters
            case .query: return try? QueryRequest(decoding: body.bytes, version: version).parameters
            case .batch: return try? BatchRequest(decoding: body.bytes, version: version).parameters
            default: return nil
            }
        }
        return parameters?.consistency ?? .one
    }

    private func classify(id: UnsafeRawBufferPointer) -> Outcome {
        guard id.count == 16, let statement = StatementID(id.bytes).flatMap(session.executor.prepared) else {
            return (.other, nil)
        }
        guard statement.readsRows else { return (statement.mayWriteSeveralRows ? .batch : .other, nil) }
        return read(
            id.loadUnaligned(as: UInt64.self),
            isSingleRow: statement.mayRunInline && session.executor.fastStatement(statement)?.readsSingleRow == true)
    }

    private func classify(text: UnsafeRawBufferPointer) -> Outcome {
        let start: StatementStart = .of(text)
        if start == .read { return read(StatementStart.shape(of: text), isSingleRow: false) }
        return (start == .other && RequestClassifier.hasList(text) ? .batch : start, nil)
    }

    /// Whether IN precedes a list, a bind marker or a comment. A mistake only makes the statement wait with batches.
    private static func hasList(_ text: UnsafeRawBufferPointer) -> Bool {
        text.indices.dropFirst().dropLast(2).contains { (index: Int) in
            text[index] | 0x20 == UInt8(ascii: "i") && text[index + 1] | 0x20 == UInt8(ascii: "n")
                && text[index - 1] < UInt8(ascii: "0")
                && text[(index + 2)...].first { $0 > UInt8(ascii: " ") }.map("(?:/-".utf8.contains) == true
        }
    }

    /// A batch counts as its first statement with a condition.
    private func classify(batch body: UnsafeRawBufferPointer) -> Outcome {
        var cursor: BatchCursor? = try? BatchRequest(decoding: body.bytes, version: session.version).statements(
            version: session.version)
        while let entry = cursor?.next(in: body.bytes) {
            let bytes: UnsafeRawBufferPointer = UnsafeRawBufferPointer(
                rebasing: body.dropFirst(entry.queryOrID.offset).prefix(entry.queryOrID.byteCount))
            let outcome: Outcome = entry.isPrepared ? classify(id: bytes) : classify(text: bytes)
            if outcome.start == .read { return outcome }
        }
        return (.other, nil)
    }

    private func read(_ key: UInt64, isSingleRow: Bool) -> Outcome {
        (.read, session.dispatcher.forecast(for: key ^ UInt64(session.shares), isSingleRow: isSingleRow))
    }
}
