import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The source-side state of one peer's stream of one table.
///
/// `Sendable` is unchecked because the object is confined to loop 0.
final class StreamSession: @unchecked Sendable {
    let request: StreamMessages.Open
    let peer: NodeID
    let capture: StreamCapture
    /// The response to the open request, kept for retries.
    let openResponse: [UInt8]
    /// When the session last received a request.
    var usedAtNanoseconds: UInt64
    private var lanes: [UInt32: StreamLane] = [:]
    private var pages: [UInt32: HashedPage] = [:]
    let watermarks: TokenTimeMap
    private var checksums: [UInt32: FileChecksum] = [:]
    var progress: StreamProgress
    /// The bytes that were hashed and not yet charged to the throttle.
    var unthrottledByteCount: Int = 0
    /// The path of the last SSTable that was sent completely, until the peer's next request shows that it accepted it.
    private(set) var unacceptedPath: String?
    var size: CaptureSize? {
        didSet { if let size, request.stripe != nil { progress.byteTotal = size.storedByteCount } }
    }
    /// The lanes that are being hashed, and nil while the size is being measured.
    private var scans: Set<UInt32?> = []

    init(
        _ request: StreamMessages.Open, of peer: NodeID, _ capture: StreamCapture, _ sourceState: StreamSourceState,
        now: UInt64
    ) {
        self.request = request
        self.peer = peer
        self.capture = capture
        self.watermarks = sourceState.watermarks
        self.usedAtNanoseconds = now
        let rest: (byteCount: Int, partitionCount: Int) = capture.estimatedRowStreamSize(in: request.ranges)
        let files: [OfferedFile] = capture.files.enumerated().map { number, file in
            var offer: OfferedFile = OfferedFile(
                number: UInt32(truncatingIfNeeded: number), byteCount: file.byteCount, rowCount: file.rowCount,
                tokens: file.tokens, fingerprint: file.fingerprint)
            if request.stripe != nil {
                (offer.stripe, offer.indexByteCounts) = (file.stripe, file.indexes.mapValues(\.byteCount))
            }
            return offer
        }
        self.openResponse =
            StreamMessages.Opened(
                restByteCount: rest.byteCount, restPartitionCount: rest.partitionCount, files: files,
                truncation: sourceState.truncation, watermarks: sourceState.watermarks,
                lacking: capture.incompleteRanges
            ).encoded()
        self.progress = StreamProgress(id: request.pull, title: request.title, peer: peer, isIncoming: false)
        progress.fileTotal = files.count
        progress.byteTotal = rest.byteCount + files.reduce(0) { $0 + $1.byteCount }
    }

    /// Returns bytes of an SSTable, or its checksum if the offset is at the end.
    func piece(_ request: StreamMessages.FilePiece, byteCountLimit: Int) async throws -> [UInt8] {
        if self.request.stripe != nil { return try await part(request, byteCountLimit: byteCountLimit) }
        guard request.number < capture.files.count else {
            throw Refusal(code: StreamRefusal.malformed, reason: "no file with this number")
        }
        let table: SSTable = capture.files[Int(request.number)].table
        unacceptedPath = nil
        let checksum: FileChecksum = checksums[request.number] ?? FileChecksum(table)
        checksums[request.number] = checksum
        guard request.offset < UInt64(table.byteCount) else {
            guard request.offset == UInt64(table.byteCount) else {
                throw Refusal(code: StreamRefusal.malformed, reason: "an offset past the end of a file")
            }
            let sum: UInt32 = try await checksum.finish()
            unacceptedPath = table.path
            progress.fileCount += 1
            var writer = ByteWriter(capacity: 4)
            writer.write(sum)
            return writer.array()
        }
        let offset = Int(request.offset)
        let count: Int = min(Int(request.byteCount), byteCountLimit, table.byteCount - offset)
        guard count > 0 else { throw Refusal(code: StreamRefusal.malformed, reason: "an empty request") }
        let bytes: [UInt8] = try await read(count, at: offset, of: table, for: table)
        guard bytes.count == count else {
            throw Refusal(code: StreamRefusal.failed, reason: "\(table.path) is shorter than it was")
        }
        checksum.note(bytes, at: offset)
        progress.byteCount += count
        return bytes
    }

    /// Returns bytes of an SSTable or an index file, whose blocks the receiver verifies.
    private func part(_ request: StreamMessages.FilePiece, byteCountLimit: Int) async throws -> [UInt8] {
        let (kind, number): (Int, Int) = Int(request.number).quotientAndRemainder(
            dividingBy: StreamMessages.fileCountLimit)
        guard number < capture.files.count, case let file = capture.files[number], kind <= file.indexes.count else {
            throw Refusal(code: StreamRefusal.malformed, reason: "no file with this number")
        }
        let table: SSTable = kind == 0 ? file.table : file.indexes.sorted { $0.key < $1.key }[kind - 1].value
        guard request.offset < UInt64(table.byteCount) else {
            unacceptedPath = file.table.path
            return []
        }
        let bytes: [UInt8] = try await read(
            min(Int(request.byteCount), byteCountLimit), at: Int(request.offset), of: table, for: file.table)
        progress.byteCount += bytes.count
        return bytes
    }

    /// An unreadable SSTable is verified like one that the receiver has rejected, so that it is not offered again.
    private func read(_ count: Int, at offset: Int, of file: SSTable, for table: SSTable) async throws -> [UInt8] {
        do { return try await file.readBytes(count, at: offset) } catch {
            if case .disk(let cause) = error, cause.isUnreadable { unacceptedPath = table.path }
            throw error
        }
    }

    func lane(_ request: StreamMessages.Rows) throws(Refusal) -> StreamLane {
        unacceptedPath = nil
        let slot: UInt32 = request.lane % StreamMessages.laneCountLimit
        if let known = lanes[slot], known.number == request.lane {
            if request.start == nil || request.start == known.start { return known }
            throw Refusal(code: StreamRefusal.malformed, reason: "the lane is already open")
        }
        guard request.sequence == 0, let start = request.start, lanes[slot]?.number ?? 0 <= request.lane else {
            throw Refusal(code: StreamRefusal.gone, reason: "no such lane")
        }
        if start.selection != nil { progress.fileTotal = 0 }
        let lane = StreamLane(request.lane, start, capture)
        lanes[slot] = lane
        return lane
    }

    func forget(_ lane: UInt32) {
        lanes[lane % StreamMessages.laneCountLimit] = nil
    }

    /// Returns a lane's current page. It is read once, however often and in whatever forms it is requested.
    func page(_ request: StreamMessages.Hashes, unitLimit: Int) async throws -> UnitPage {
        let slot: UInt32 = request.lane % StreamMessages.laneCountLimit
        let hashed: HashedPage = pages[slot] ?? HashedPage()
        pages[slot] = hashed
        progress.fileTotal = 0
        await hashed.gate.enter()
        defer { hashed.gate.leave() }
        if let last = hashed.last, last.scope == request.scope { return last.page }
        let page: UnitPage = try await capture.page(request.scope, unitLimit: unitLimit)
        hashed.last = (request.scope, page)
        unthrottledByteCount += page.byteCount
        return page
    }

    private final class HashedPage {
        let gate: SerialGate = SerialGate()
        var last: (scope: UnitPage.Scope, page: UnitPage)?
    }

    /// Runs a scan that may outlast its request. A repeated request is told to wait, so that the peer does not give up.
    func scanning<Value>(_ lane: UInt32?, _ body: () async throws -> Value) async throws -> Value {
        guard scans.insert(lane).inserted else {
            throw Refusal(code: StreamRefusal.busy, reason: "the rows are still being read")
        }
        defer { scans.remove(lane) }
        return try await body()
    }
}

/// A sequence of row chunks within a session. Chunks are kept until the peer confirms them, so that it can retry.
///
/// `Sendable` is unchecked because the object is confined to loop 0.
final class StreamLane: @unchecked Sendable {
    let number: UInt32
    let start: StreamMessages.LaneStart
    private let rows: CapturedRows
    private let gate = SerialGate()
    /// Sorted by sequence number.
    private var unconfirmedChunks: [(sequence: UInt32, bytes: [UInt8])] = []
    private var next: UInt32 = 0

    /// The maximum distance between the last confirmed chunk and a requested one.
    private static let windowCountLimit: UInt32 = 8

    init(_ number: UInt32, _ start: StreamMessages.LaneStart, _ capture: StreamCapture) {
        self.number = number
        self.start = start
        self.rows = capture.rows(
            in: start.ranges, stripe: start.stripe, from: start.position, selection: start.selection)
    }

    var rowCount: Int { rows.rowCount }

    /// Returns a chunk, or nothing after the last one.
    func chunk(_ request: StreamMessages.Rows, byteCount: Int) async throws -> [UInt8] {
        await gate.enter()
        defer { gate.leave() }
        unconfirmedChunks.removeAll { $0.sequence < request.confirmed }
        if let known = unconfirmedChunks.first(where: { $0.sequence == request.sequence }) { return known.bytes }
        guard request.sequence >= next else {
            throw Refusal(code: StreamRefusal.gone, reason: "the chunk was already acknowledged")
        }
        guard request.confirmed <= next, request.sequence - request.confirmed < StreamLane.windowCountLimit else {
            throw Refusal(code: StreamRefusal.malformed, reason: "a chunk too far ahead")
        }
        while next <= request.sequence {
            if rows.isAtEnd, next > 0 { return [] }
            let bytes: [UInt8] = try await rows.next(byteCount: byteCount)
            unconfirmedChunks.append((next, bytes))
            next += 1
        }
        return unconfirmedChunks.last?.bytes ?? []
    }
}

/// The CRC-32C of a file, computed from its pieces as they are read, in any order.
///
/// `Sendable` is unchecked because the object is confined to loop 0.
final class FileChecksum: @unchecked Sendable {
    private let table: SSTable
    private var sum: UInt32 = 0
    private var offset = 0
    /// The pieces that were read out of order, by offset.
    private var outOfOrderPieces: [Int: [UInt8]] = [:]
    private let gate = SerialGate()

    private static let outOfOrderLimit = 8
    private static let pieceByteCount = 1 << 20

    init(_ table: SSTable) {
        self.table = table
    }

    func note(_ bytes: [UInt8], at pieceOffset: Int) {
        guard pieceOffset >= offset else { return }
        if outOfOrderPieces.count < FileChecksum.outOfOrderLimit { outOfOrderPieces[pieceOffset] = bytes }
        while let next = outOfOrderPieces.removeValue(forKey: offset) {
            sum = Checksum.crc32c(next.span.bytes, seed: sum)
            offset += next.count
        }
    }

    /// Reads the rest of the file and returns the checksum.
    func finish() async throws -> UInt32 {
        await gate.enter()
        defer { gate.leave() }
        outOfOrderPieces = [:]
        while offset < table.byteCount {
            let pieceOffset: Int = offset
            let bytes: [UInt8] = try await table.readBytes(
                min(FileChecksum.pieceByteCount, table.byteCount - pieceOffset), at: pieceOffset)
            guard !bytes.isEmpty else {
                throw Refusal(code: StreamRefusal.failed, reason: "\(table.path) is shorter than it was")
            }
            guard pieceOffset == offset else { continue }
            sum = Checksum.crc32c(bytes.span.bytes, seed: sum)
            offset += bytes.count
        }
        return sum
    }
}
