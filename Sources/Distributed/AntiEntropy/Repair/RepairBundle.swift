import Cluster
import Primitives

/// Several repair requests in one message, and the replies to the first of them.
///
///     request := reply limit u32 · (verb u8 · length u32 · body)*
///     reply   := (code u16 · length u32 · body)*        code 0: a response; otherwise a refusal, with its reason
enum RepairBundle {
    struct Request: Equatable, Sendable {
        let verb: Verb
        let body: [UInt8]
    }

    typealias Reply = Result<[UInt8], Refusal>

    /// Nothing is added to a request or a reply of this size.
    static let byteLimit: Int = 4 << 20
    /// How long a replica works before it replies to a part of the requests.
    static let timeSlice: Duration = .seconds(2)

    static func write(_ request: Request, to writer: inout ByteWriter) {
        writer.write(request.verb.rawValue)
        Fragments.write(request.body, to: &writer)
    }

    static func write(_ reply: Reply, to writer: inout ByteWriter) {
        switch reply {
        case .success(let body):
            writer.write(UInt16(0))
            Fragments.write(body, to: &writer)
        case .failure(let refusal):
            writer.write(refusal.code)
            Fragments.write(Array(refusal.reason.utf8), to: &writer)
        }
    }

    static func requests(_ bytes: [UInt8]) throws(DecodingError) -> (replyLimit: Int, requests: [Request]) {
        var reader = ByteReader(bytes.span.bytes)
        let replyLimit: Int = min(byteLimit, Int(try reader.readUInt32()))
        var requests: [Request] = []
        while !reader.isAtEnd {
            guard let verb = Verb(rawValue: try reader.readUInt8()) else {
                throw .invalid(offset: reader.offset, what: "an unknown verb")
            }
            requests.append(Request(verb: verb, body: try reader.readArray(Int(try reader.readUInt32()))))
        }
        return (replyLimit, requests)
    }

    static func replies(_ bytes: [UInt8]) throws(DecodingError) -> [Reply] {
        var reader = ByteReader(bytes.span.bytes)
        var replies: [Reply] = []
        while !reader.isAtEnd {
            let code: UInt16 = try reader.readUInt16()
            let body: [UInt8] = try reader.readArray(Int(try reader.readUInt32()))
            replies.append(
                code == 0
                    ? .success(body) : .failure(Refusal(code: code, reason: String(decoding: body, as: UTF8.self)))
            )
        }
        return replies
    }
}
