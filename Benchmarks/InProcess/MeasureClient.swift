import CQL
import DataModel
import Environment
import Primitives

/// The other end of the connection: it asks, and counts the answers.
///
/// `Sendable` is unchecked because it is touched on its loop only.
final class MeasureClient: @unchecked Sendable {
    struct Failed: Error, CustomStringConvertible {
        let description: String
    }

    /// Reads of the connection that are handed over in one turn of the loop, as long as they are answered at once.
    private static let burstsInTurn = 64
    private static let traceParent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"

    private let loop: any Loop
    private let slices: ShardSlices
    private let session: any ConnectionHandler
    private let version: ProtocolVersion
    private let consistency: Consistency
    private var splitter = FrameSplitter(side: .client, limits: .client)
    private var frames: FrameWriter
    private var answer: UnsafeContinuation<Response, any Error>?
    private var isCounting = false
    private var isInside = false
    private var answeredCount = 0
    /// Bytes that are still to come of an answer that is larger than a segment.
    private var missingByteCount = 0
    private var failure: String?
    private var advance: (() -> Void)?

    init(
        loop: any Loop, of shardCount: Int = 1, version: ProtocolVersion = .v5, consistency: Consistency = .localOne,
        handler: @Sendable () -> any ConnectionHandler
    ) throws {
        self.loop = loop
        self.slices = ShardSlices(count: shardCount)
        self.version = version
        self.consistency = consistency
        self.frames = FrameWriter(version: version)
        self.session = handler()
    }

    // MARK: Answers

    /// Takes what the session sends.
    func take(_ bytes: UnsafeRawBufferPointer) {
        if isCounting { return count(bytes) }
        var used = 0
        while true {
            guard
                case .envelope(let envelope, let consumed) = splitter.next(
                    UnsafeRawBufferPointer(rebasing: bytes[used...]))
            else { return }
            used += consumed
            let waiting = answer
            answer = nil
            do {
                waiting?.resume(returning: try Response.decode(envelope.header, envelope.body.bytes).response)
            } catch { waiting?.resume(throwing: error) }
        }
    }

    /// Counts one large answer, which comes by itself.
    func take(answerBeginning bytes: UnsafeRawBufferPointer) {
        if bytes[6 + 4] != Opcode.result.rawValue { failure = "an answer is no result" }
        answeredCount &+= 1
        if !isInside { advance?() }
    }

    /// Counts answers by their lengths alone, so that this side costs next to nothing (protocol specification, v5:
    /// section 2.2, a segment's header has the length of its payload in its first 17 bits).
    private func count(_ bytes: UnsafeRawBufferPointer) {
        var place = 0
        while version < .v5, place &+ 9 <= bytes.count {
            if bytes[place &+ 4] != Opcode.result.rawValue { failure = "an answer is no result" }
            place &+= 9 &+ Int(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: place &+ 5, as: UInt32.self)))
            answeredCount &+= 1
        }
        while place &+ 6 <= bytes.count {
            let payload = Int(bytes[place]) | Int(bytes[place &+ 1]) << 8 | Int(bytes[place &+ 2] & 1) << 16
            let end: Int = place &+ 6 &+ payload
            place &+= 6 &+ missingByteCount
            while place &+ 9 <= end, end <= bytes.count {
                if bytes[place &+ 4] != Opcode.result.rawValue { failure = "an answer is no result" }
                let body = Int(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: place &+ 5, as: UInt32.self)))
                place &+= 9 &+ body
                answeredCount &+= 1
            }
            missingByteCount = max(0, place &- end)
            place = end &+ 4
        }
        // Inside of a turn, that goes on by itself.
        if !isInside { advance?() }
    }

    // MARK: Requests

    private func ask(_ opcode: Opcode, _ write: @escaping @Sendable (inout ByteWriter) -> Void) async throws -> Response
    {
        let response: Response = try await withUnsafeThrowingContinuation { continuation in
            loop.execute { [self] in
                answer = continuation
                var output = ByteWriter()
                frames.begin(opcode, stream: 0, into: &output)
                write(&output)
                frames.end(in: &output)
                frames.finish(&output)
                output.withUnsafeBytes { hand($0) }
            }
        }
        if case .error(let error) = response { throw Failed(description: error.message) }
        return response
    }

    private func hand(_ bytes: UnsafeRawBufferPointer) {
        require(session.received(bytes) == bytes.count, "whole requests are used whole")
        session.receiveCompleted()
    }

    private func query(_ text: String) async throws {
        let version: ProtocolVersion = self.version
        _ = try await ask(.query) { $0.writeQuery(text, options: QueryOptions(), version: version) }
    }

    private func prepare(_ text: String) async throws -> PreparedResult {
        let version: ProtocolVersion = self.version
        guard case .prepared(let prepared) = try await ask(.prepare, { $0.writePrepare(text, version: version) }) else {
            throw Failed(description: "no answer to PREPARE")
        }
        return prepared
    }

    // MARK: The measurement

    /// Says STARTUP, and who it is where the node wants to know.
    func connect(as role: String?) async throws {
        let connection = MemoryConnection(loop: loop, client: self)
        await onLoop { [self] in session.opened(connection) }
        let isAsked: Bool
        if case .authenticate = try await ask(.startup, { $0.writeStartup() }) {
            isAsked = true
        } else {
            isAsked = false
        }
        await onLoop { [self] in
            splitter.startFraming(version: version, compression: .none)
            frames.startFraming(version: version, compression: .none)
        }
        guard let role, isAsked else { return }
        let token: [UInt8]? = AuthResponseRequest.plain(user: role, password: role).token
        _ = try await ask(.authResponse) { $0.writeAuthResponse(token) }
    }

    /// Makes the table, and a role that may read and write it.
    func prepareNode(for role: String?, replicationFactor: Int) async throws {
        try await query(
            "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(replicationFactor)}"
        )
        let definitions: String = MeasuredKind.columns.map { $0 + " blob" }.joined(separator: ", ")
        try await query("CREATE TABLE bench.kv (key blob PRIMARY KEY, \(definitions))")
        try await query("CREATE TABLE bench.wide (key blob, place bigint, \(definitions), PRIMARY KEY (key, place))")
        try await query(
            "CREATE TABLE bench.parts (key blob PRIMARY KEY, s set<bigint>, m map<bigint, bigint>, l list<bigint>)")
        guard let role else { return }
        try await query("CREATE ROLE \(role) WITH PASSWORD = '\(role)' AND LOGIN = true")
        try await query("GRANT SELECT ON bench.kv TO \(role)")
        try await query("GRANT MODIFY ON bench.kv TO \(role)")
    }

    /// Writes all rows once.
    func fill(withPartitions: Bool) async throws {
        for kind in withPartitions ? [MeasuredKind.write, .append] : [.write] {
            try await send(requests(kind, burst: 32, atMost: .max), MeasuredKind.rowCount, 32)
        }
    }

    /// Requests for the rows, each row once, as they come in reads of the connection.
    func requests(_ kind: MeasuredKind, burst: Int, atMost count: Int) async throws -> [[UInt8]] {
        let statement: PreparedResult? = kind.isPrepared ? try await prepare(kind.statement) : nil
        return await onLoop { [self] in bursts(kind, statement, burst, min(count, MeasuredKind.rowCount)) }
    }

    private func bursts(_ kind: MeasuredKind, _ statement: PreparedResult?, _ size: Int, _ count: Int) -> [[UInt8]] {
        var generator = SeededGenerator(seed: 1)
        var options = QueryOptions(consistency: consistency)
        options.skipsMetadata = kind.isPrepared && !kind.isWrite
        let text: String = kind.statement
        var bursts: [[UInt8]] = []
        var output = ByteWriter()
        var number = 0
        for index in 0..<count {
            var values: [[UInt8]]
            repeat {
                values = kind.values(number, &generator)
                number += 1
            } while !(values.first.map(isOwn) ?? true)
            let opcode: Opcode = statement == nil ? .query : kind == .batch ? .batch : .execute
            frames.begin(
                opcode, stream: Int16(index % size), flags: kind == .payloadRead ? .customPayload : [], into: &output)
            if kind == .payloadRead { output.writeBytesMap(["traceparent": Array(MeasureClient.traceParent.utf8)]) }
            if let statement, kind == .batch {
                let rows: [BatchedStatement] = (0..<MeasuredKind.batchRowCount).map { row in
                    values[1][0] = UInt8(row)
                    return BatchedStatement(.prepared(statement.statementID), values: values.map(BoundValue.bytes))
                }
                output.writeBatch(.unlogged, statements: rows, options: options, version: version)
            } else if let statement {
                output.writeExecute(
                    statementID: statement.statementID, resultMetadataID: statement.resultMetadataID, options: options,
                    values: values.map(BoundValue.bytes), version: version)
            } else {
                output.writeQuery(MeasuredKind.text(text, values), options: options, version: version)
            }
            frames.end(in: &output)
            if index % size == size - 1 {
                frames.finish(&output)
                bursts.append(output.array())
                output.removeAll()
            }
        }
        // Requests that do not fill a burst are left out.
        frames.finish(&output)
        return bursts
    }

    /// Creates and fills the tables of the statement with this name.
    func prepareTables(for name: String) async throws {
        let (texts, fills): ([String], [MeasuredStatement]) =
            if name.hasPrefix("threads") {
                ([MeasuredStatement.threadsSchema, MeasuredStatement.threadsRows], MeasuredStatement.threadsDeletions)
            } else if name.hasPrefix("share") {
                (MeasuredStatement.sharesSchema, MeasuredStatement.sharesFills)
            } else if name.hasPrefix("matches") {
                (MeasuredStatement.matchesSchema, MeasuredStatement.matchesFills)
            } else {
                (MeasuredStatement.schema, MeasuredStatement.fills)
            }
        for text in texts { try await query(text) }
        for fill in fills { try await send(requests(fill, burst: 32), MeasuredStatement.partitionCount, 32) }
    }

    /// Returns a request for each partition, in bursts.
    func requests(_ statement: MeasuredStatement, burst size: Int) async throws -> [[UInt8]] {
        let prepared: PreparedResult = try await prepare(statement.text)
        var states: [[UInt8]?] = Array(repeating: nil, count: MeasuredStatement.partitionCount)
        for number in states.indices {
            guard case .secondPage = statement.form else { break }
            let first: Response = try await ask(.execute) {
                statement.write(number, prepared, pagingState: nil, self.version, at: self.consistency, to: &$0)
            }
            guard case .rows(let rows) = first, let state = rows.metadata.pagingState else {
                throw Failed(description: "no second page")
            }
            states[number] = state
        }
        return await onLoop { [self, states] in
            (0..<states.count / size).map { burst in
                var output: ByteWriter = ByteWriter()
                for number in burst * size..<(burst + 1) * size {
                    frames.begin(statement.opcode, stream: Int16(number), into: &output)
                    statement.write(
                        number, prepared, pagingState: states[number], version, at: consistency, to: &output)
                    frames.end(in: &output)
                }
                frames.finish(&output)
                return output.array()
            }
        }
    }

    private func isOwn(_ key: [UInt8]) -> Bool { slices.shard(of: Token(ofKey: key.span.bytes)) == loop.index }

    /// Sends `count` requests, burst after burst, so many together when those before are answered.
    func send(_ bursts: [[UInt8]], _ count: Int, _ size: Int, together: Int = 1) async throws {
        let total: Int = (count + size - 1) / size
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            loop.execute { [self] in
                isCounting = true
                answeredCount = 0
                var sent = 0
                // The arrays are kept until the end.
                let places: [UnsafeRawBufferPointer] = bursts.map { $0.withUnsafeBytes { $0 } }
                advance = { [self] in
                    if answeredCount < sent * size { return }
                    loop.execute { [self] in turn() }
                }
                turn = { [self] in
                    isInside = true
                    var left: Int = MeasureClient.burstsInTurn
                    while left > 0, sent < total, answeredCount >= sent * size || sent % together != 0 {
                        let burst: UnsafeRawBufferPointer = places[sent % places.count]
                        sent += 1
                        left -= 1
                        hand(burst)
                    }
                    isInside = false
                    guard answeredCount >= sent * size else { return }
                    if sent < total { return loop.execute { [self] in turn() } }
                    isCounting = false
                    advance = nil
                    turn = {}
                    continuation.resume()
                }
                turn()
            }
        }
        extendLifetime(bursts)
        if let failure { throw Failed(description: failure) }
    }

    private var turn: () -> Void = {}

    private func onLoop<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async -> Value {
        await withUnsafeContinuation { continuation in loop.execute { continuation.resume(returning: work()) } }
    }
}
