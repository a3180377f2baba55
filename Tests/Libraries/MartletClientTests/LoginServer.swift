import CQL
import DataModel
import Environment
import Primitives
import SimulatedHost
import Synchronization

/// A server in a simulated world that wants SASL PLAIN and knows nothing but itself.
///
/// `Sendable` is unchecked because a simulated world has one thread.
final class LoginServer: ConnectionHandler, @unchecked Sendable {
    /// What all connections of a server were told.
    struct Recorded: Sendable {
        /// The answers to AUTHENTICATE, as they came.
        var tokens: [[UInt8]] = []
        /// The keys and values that travelled with each statement.
        var payloads: [[String: String]] = []
    }

    final class Record: Sendable {
        let recorded = Mutex(Recorded())
    }

    private let accepted: [UInt8]
    private let record: Record
    private var connection: (any Connection)?
    private var splitter = FrameSplitter(side: .server)
    private var frames = FrameWriter(version: .v5)
    private var output = ByteWriter()

    private init(accepted: [UInt8], record: Record) {
        self.accepted = accepted
        self.record = record
    }

    /// Listens on a machine of its own for those that send `accepted`.
    static func start(in world: SimulatedWorld, accepting accepted: [UInt8]) throws -> (SocketAddress, Record) {
        let machine = world.makeHost(name: "server")
        let (host, address, record): (Host, SocketAddress, Record) = (
            machine.host, machine.address(port: 9_042), Record()
        )
        try world.run(on: host.loops[0]) {
            _ = try await host.network.listen(at: address, on: host.loops) { _ in
                LoginServer(accepted: accepted, record: record)
            }
        }
        return (address, record)
    }

    func opened(_ connection: any Connection) {
        self.connection = connection
    }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        var used = 0
        while true {
            switch splitter.next(UnsafeRawBufferPointer(rebasing: bytes[used...])) {
            case .envelope(let envelope, let consumed):
                answer(envelope)
                used += consumed
            case .needMore(let consumed): return used + consumed
            default:
                connection?.close()
                return bytes.count
            }
        }
    }

    func receiveCompleted() {
        guard let connection, !output.isEmpty else { return }
        frames.finish(&output)
        connection.send(&output)
    }

    func drained() {}

    func closed(_ error: NetworkError?) {
        connection = nil
    }

    private func answer(_ envelope: Envelope) {
        let header: FrameHeader = envelope.header
        let body: RawSpan = envelope.body.bytes
        switch header.opcode {
        case .startup:
            reply(.authenticate, header) { $0.writeAuthenticate(className: "PasswordAuthenticator") }
            frames.startFraming(version: header.version, compression: .none)
            splitter.startFraming(version: header.version, compression: .none)
        case .authResponse:
            let token: [UInt8] = (try? AuthResponseRequest(decoding: body))?.token ?? []
            record.recorded.withLock { $0.tokens.append(token) }
            if token == accepted {
                reply(.authSuccess, header) { $0.writeAuthToken(nil) }
            } else {
                let refusal = CQLError.badCredentials(message: "Provided username and/or password are incorrect")
                frames.writeError(refusal, stream: header.stream, into: &output)
            }
        case .register: reply(.ready, header) { _ in }
        case .query:
            var reader = ByteReader(body)
            let payload: [String: [UInt8]?] =
                header.flags.contains(.customPayload) ? (try? reader.readBytesMap()) ?? [:] : [:]
            record.recorded.withLock { recorded in
                recorded.payloads.append(payload.mapValues { String(decoding: $0 ?? [], as: UTF8.self) })
            }
            answerAboutItself(header, isAsked: String(decoding: envelope.body, as: UTF8.self).contains("system.local"))
        default: connection?.close()
        }
    }

    /// It is one node in one data center, and has no rows of anything else.
    private func answerAboutItself(_ header: FrameHeader, isAsked: Bool) {
        let column = ColumnSpecification(keyspace: "system", table: "local", name: "data_center", type: .text)
        reply(.result, header) { writer in
            let countOffset = writer.beginRows(
                ResultMetadata(columns: [column]), version: header.version, pagingState: nil)
            if isAsked { writer.writeValue(Array("dc1".utf8)) }
            writer.endRows(countOffset, rowCount: isAsked ? 1 : 0)
        }
    }

    private func reply(_ opcode: Opcode, _ header: FrameHeader, _ body: (inout ByteWriter) -> Void) {
        frames.begin(opcode, stream: header.stream, prefix: ResponsePrefix(), into: &output)
        body(&output)
        frames.end(in: &output)
    }
}
