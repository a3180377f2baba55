package import Environment

/// Reads the commit log of earlier processes, in the order in which each shard wrote it.
///
/// All readable records are delivered. Unreadable regions are classified at the end, once all durability evidence is
/// known. A region that was once durable is corrupt. Any other is a torn write that was never acknowledged.
/// `ChunkHeader.Kind` defines exact and open chunks.
package struct LogReplay: ~Copyable {
    /// Mutations of one chunk.
    package struct Batch: Sendable {
        package struct Record: Sendable {
            package let position: LogPosition
            package let offset: Int
            package let byteCount: Int
        }

        /// The index of the shard that wrote them, in the process that wrote them.
        package let shard: Int
        package fileprivate(set) var bytes: [UInt8]
        /// The locations of the mutations in `bytes`, by ascending position. Mutations of a group share one position.
        package internal(set) var records: [Record]

        /// Returns false if the record is malformed.
        fileprivate mutating func add(_ payload: Range<Int>, isGroup: Bool, at position: LogPosition) -> Bool {
            guard payload.upperBound <= bytes.count else { return false }
            guard isGroup else {
                records.append(Record(position: position, offset: payload.lowerBound, byteCount: payload.count))
                return true
            }
            guard let members = try? MutationGroup.members(of: bytes.span.bytes.extracting(payload)) else {
                return false
            }
            records += members.map {
                Record(position: position, offset: payload.lowerBound + $0.lowerBound, byteCount: $0.count)
            }
            return true
        }

        /// Calls `body` for each mutation.
        package func visit<Failure: Error>(
            _ body: (LogPosition, RawSpan) throws(Failure) -> Void
        ) throws(Failure) {
            for record in records {
                let end: Int = record.offset + record.byteCount
                try body(record.position, bytes.span.bytes.extracting(record.offset..<end))
            }
        }
    }

    /// The result of a replay.
    package struct Outcome: Sendable {
        package internal(set) var mutationCount: Int = 0
        /// The greatest position found.
        package internal(set) var lastPosition: LogPosition = .start
        /// The highest segment ID, or 0 if there are no segments.
        package internal(set) var lastSegment: UInt64 = 0
        /// The files read, to be removed once their mutations are in SSTables.
        package internal(set) var paths: [String] = []
        /// Corruption that was skipped because of the failure policy.
        package internal(set) var corruptions: [StorageError] = []
        /// The entry of `corruptions` that reports a missing or incomplete commit log, as opposed to corrupt bytes.
        package internal(set) var missingLogError: StorageError?
        /// Anomalies that caused no data loss.
        package internal(set) var notices: [String] = []
        /// A message for each corruption.
        package var warnings: [String] {
            corruptions.map { corruption in
                guard case .damaged(let file, let offset, let reason) = corruption else { return "\(corruption)" }
                return "\(file) is corrupt at offset \(offset): \(reason)"
            }
        }
        /// The number of torn writes.
        package internal(set) var tornCount: Int = 0

        package init() {}
    }

    private let disk: any Disk
    private let directory: String
    private var opener: RecordOpener
    private var outcome = Outcome()
    private var evidence = DurabilityEvidence()
    private var unreadableRegions: [UnreadableRegion] = []
    /// The segment files found, in order.
    private var lengths = SegmentLengths()
    /// Data that once existed and is now missing.
    private var losses: [StorageError] = []
    /// The last position of each shard that was delivered.
    private var delivered: [Int: LogPosition] = [:]

    /// An unreadable region.
    struct UnreadableRegion {
        var location: SegmentOffset
        /// Nil if even the chunk header was unreadable.
        var openChunkShard: Int?
        var reason: String
    }

    private init(_ host: Host, _ directory: String) {
        self.disk = host.disk
        self.opener = RecordOpener(host.keys, for: LogFormat.keyPurpose)
        self.directory = directory
    }

    /// Reads all segments in the commit log directory. A missing directory is treated as empty.
    ///
    /// - Parameters:
    ///   - known: the location recorded when the commit log was last open.
    ///   - deliver: receives the mutations chunk by chunk, each shard's in ascending order of position.
    /// - Throws: `.damaged` if durable data is unreadable and the failure policy is not `ignore`; any error from
    ///   `deliver`.
    package static func run(
        _ options: CommitLogOptions, host: Host, known: LogLocation? = nil,
        deliver: (Batch) async throws(StorageError) -> Void
    ) async throws(StorageError) -> Outcome {
        var replay = LogReplay(host, options.directory)
        let segments: [UInt64] = try await replay.segmentIDs()
        if let loss = known?.loss(in: segments, of: options.directory) {
            replay.losses.append(loss)
            replay.outcome.missingLogError = loss
        }
        for id in segments { try await replay.read(id, deliver) }
        replay.checkSegmentLengths(known)
        try replay.classifyUnreadableRegions(options.failurePolicy)
        return replay.outcome
    }

    /// Like `run`, but delivers one mutation at a time: the shard that wrote it, its position and its bytes.
    package static func run(
        _ options: CommitLogOptions, host: Host,
        each: (Int, LogPosition, RawSpan) throws(StorageError) -> Void
    ) async throws(StorageError) -> Outcome {
        try await run(options, host: host) { (batch: Batch) async throws(StorageError) in
            try batch.visit { (position, mutation) throws(StorageError) in
                try each(batch.shard, position, mutation)
            }
        }
    }

    private func segmentIDs() async throws(StorageError) -> [UInt64] {
        do throws(DiskError) {
            guard try await disk.kind(of: directory) != nil else { return [] }
            return try await disk.list(directory).compactMap { LogFormat.segmentID($0) }.sorted()
        } catch {
            throw StorageError(error)
        }
    }

    private mutating func read(
        _ id: UInt64, _ deliver: (Batch) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        let path: String = directory + "/" + LogFormat.segmentName(id)
        outcome.lastSegment = max(outcome.lastSegment, id)
        outcome.paths.append(path)
        var window: SegmentWindow
        do throws(DiskError) {
            window = SegmentWindow(try await disk.open(path, .read))
        } catch {
            throw StorageError(error)
        }
        do throws(StorageError) {
            try await readMarks(id, &window)
            try await readChunks(id, &window, deliver)
        } catch {
            await window.close()
            throw error
        }
        await window.close()
    }

    private mutating func readMarks(_ id: UInt64, _ window: inout SegmentWindow) async throws(StorageError) {
        for offset in [0, SyncMark.slotByteCount] {
            let slot: [UInt8] = try await window.copy(SyncMark.slotByteCount, at: offset)
            // A slot without a valid mark is empty, torn or left over from before recycling. It proves nothing.
            guard let mark = try? SyncMark(slot.span.bytes, segment: id) else { continue }
            evidence.add(mark)
        }
    }

    private mutating func readChunks(
        _ id: UInt64, _ window: inout SegmentWindow, _ deliver: (Batch) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        var offset: Int = LogFormat.firstChunkOffset
        var isInUnreadableRegion = false
        lengths.begin(id, byteCount: window.byteCount)
        while offset + ChunkHeader.byteCount <= window.byteCount {
            try await window.load(ChunkHeader.byteCount, at: offset)
            guard let header = window.header(at: offset, segment: id) else {
                if !isInUnreadableRegion {
                    recordUnreadable(SegmentOffset(segment: id, offset: offset), "a chunk is missing")
                }
                isInUnreadableRegion = true
                offset += LogFormat.chunkAlignment
                continue
            }
            isInUnreadableRegion = false
            evidence.add(header)
            try await window.load(header.byteCount, at: offset)
            var (batch, isIntact): (Batch, Bool) = try readRecords(header, at: offset, window)
            lengths.add(header, at: offset, isIntact: isIntact)
            // Failed writes are retried, so a record may appear twice.
            let lastDelivered: LogPosition = delivered[header.shard] ?? .start
            if let first = batch.records.first, first.position <= lastDelivered {
                batch.records.removeAll { $0.position <= lastDelivered }
            }
            if let last = batch.records.last {
                delivered[header.shard] = last.position
                outcome.mutationCount += batch.records.count
                outcome.lastPosition = max(outcome.lastPosition, last.position)
                try await deliver(batch)
            }
            offset += header.extent
        }
    }

    /// Reads a chunk's records from the window, up to the first incomplete one, and reports whether it was intact.
    private mutating func readRecords(
        _ header: ChunkHeader, at start: Int, _ window: borrowing SegmentWindow
    ) throws(StorageError) -> (Batch, isIntact: Bool) {
        var batch = Batch(shard: header.shard, bytes: window.bytes, records: [])
        let bytes: RawSpan = window.bytes.span.bytes
        let base: Int = start - window.offset
        let end: Int = min(base + header.byteCount, bytes.byteCount)
        var offset: Int = base + ChunkHeader.byteCount
        var position: LogPosition = header.firstPosition
        var ending: RecordReadResult = .missing
        while offset + LogFormat.recordHeaderByteCount <= end {
            ending = LogReplay.record(bytes, at: offset, end: end, position, shard: header.shard)
            guard case .record(let payload, let isGroup, let isSealed) = ending else { break }
            var plain: Range<Int> = payload
            if isSealed {
                do throws(MissingKey) {
                    guard let plaintext = try opener.open(window.bytes[payload], number: position.value) else { break }
                    // All records of a chunk come from one process.
                    if batch.records.isEmpty { batch.bytes = [] }
                    plain = batch.bytes.count..<(batch.bytes.count + plaintext.count)
                    batch.bytes += plaintext
                } catch { throw .disk(error.failure(of: directory + "/" + LogFormat.segmentName(header.segment))) }
            }
            guard batch.add(plain, isGroup: isGroup, at: position) else { break }
            (offset, position) = (payload.upperBound, LogPosition(position.value &+ 1))
        }
        let location = SegmentOffset(segment: header.segment, offset: start + offset - base)
        switch header.kind {
        case .exact:
            if position.value &- header.firstPosition.value == UInt64(header.recordCount) { return (batch, true) }
            recordUnreadable(location, "a record does not match its checksum")
            return (batch, false)
        case .open:
            if case .endOfChunk = ending { return (batch, true) }
            let isEmpty: Bool = if case .empty = ending { true } else { false }
            let reason: String = isEmpty ? "records are missing" : "a record does not match its checksum"
            unreadableRegions.append(UnreadableRegion(location: location, openChunkShard: header.shard, reason: reason))
            if !isEmpty { outcome.tornCount += 1 }
            return (batch, isEmpty)
        }
    }

    private enum RecordReadResult {
        case record(payload: Range<Int>, isGroup: Bool, isSealed: Bool)
        /// Zeros: nothing has been written here yet.
        case empty
        case endOfChunk
        case broken
        case missing
    }

    private static func record(
        _ bytes: RawSpan, at offset: Int, end: Int, _ position: LogPosition, shard: Int
    ) -> RecordReadResult {
        let length = UInt32(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self))
        let stored = UInt32(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: offset + 4, as: UInt32.self))
        if length == 0 { return stored == 0 ? .empty : .broken }
        if length == LogFormat.endOfChunk {
            return stored == LogFormat.seed(position, shard: shard, length: length) ? .endOfChunk : .broken
        }
        let start: Int = offset + LogFormat.recordHeaderByteCount
        guard Int(length) <= end - start else { return .broken }
        let computed: UInt32 = bytes.extracting(start..<(start + Int(length))).withUnsafeBytes {
            LogFormat.checksum($0, position, shard: shard)
        }
        let (mask, group, sealed): (UInt32, UInt32, UInt32) = (
            stored ^ computed, MutationGroup.checksumMask, LogFormat.sealedMask
        )
        let (isGroup, isSealed): (Bool, Bool) = (
            mask == group || mask == group ^ sealed, mask == sealed || mask == group ^ sealed
        )
        return mask == 0 || isGroup || isSealed
            ? .record(payload: start..<(start + Int(length)), isGroup: isGroup, isSealed: isSealed) : .broken
    }

    private mutating func recordUnreadable(_ location: SegmentOffset, _ reason: String) {
        unreadableRegions.append(UnreadableRegion(location: location, openChunkShard: nil, reason: reason))
    }

    /// Checks for missing or truncated segments, which neither a process crash nor a power failure can cause.
    private mutating func checkSegmentLengths(_ known: LogLocation?) {
        for finding in lengths.findings(evidence, known) {
            let path: String = directory + "/" + LogFormat.segmentName(finding.segment)
            if finding.isLoss {
                losses.append(.damaged(file: path, offset: finding.offset, reason: finding.reason))
            } else {
                outcome.notices.append("\(path): \(finding.reason)")
            }
        }
    }

    private mutating func classifyUnreadableRegions(_ policy: CommitLogOptions.FailurePolicy) throws(StorageError) {
        for region in unreadableRegions where evidence.wasDurable(region) {
            let path: String = directory + "/" + LogFormat.segmentName(region.location.segment)
            losses.append(.damaged(file: path, offset: region.location.offset, reason: region.reason))
        }
        if policy != .ignore, let first = losses.first { throw first }
        outcome.corruptions = losses
    }
}

/// The durability claims in the chunk headers and sync marks of all segments.
struct DurabilityEvidence {
    /// Per segment: all chunks that start before this offset were durable, including all records of exact chunks.
    private var chunksBefore: [UInt64: Int] = [:]
    /// Per segment: the end of its chunks, if the next segment records it.
    private var ends: [UInt64: Int] = [:]
    /// All chunks of the segments in `key..<value` were durable. The key is a `ChunkHeader.trustedFrom`.
    private var syncedBefore: [UInt64: UInt64] = [:]
    /// Per `trustedFrom` value and shard: all of the shard's records before this location were durable.
    private var recordsBefore: [[UInt64]: SegmentOffset] = [:]

    mutating func add(_ header: ChunkHeader) {
        addEnd(beforeSegment: header.segment, header.previousEnd)
        // An open chunk's header is written before anything is durable, so it proves nothing more.
        guard header.kind == .exact else { return }
        addChunks(header.segment, before: header.durableBefore)
        addSyncedSegments(from: header.trustedFrom, before: header.segment)
    }

    mutating func add(_ mark: SyncMark) {
        addEnd(beforeSegment: mark.segment, mark.previousEnd)
        addChunks(mark.segment, before: mark.headersDurableBefore)
        addSyncedSegments(from: mark.trustedFrom, before: mark.segment)
        for (shard, end) in mark.ends.enumerated() {
            let key: [UInt64] = [mark.trustedFrom, UInt64(shard)]
            recordsBefore[key] = max(recordsBefore[key] ?? end, end)
        }
    }

    private mutating func addChunks(_ segment: UInt64, before offset: Int) {
        chunksBefore[segment] = max(chunksBefore[segment] ?? 0, offset)
    }

    private mutating func addEnd(beforeSegment segment: UInt64, _ offset: Int) {
        if offset > 0, segment > 0 { ends[segment - 1] = max(ends[segment - 1] ?? 0, offset) }
    }

    private mutating func addSyncedSegments(from first: UInt64, before segment: UInt64) {
        syncedBefore[first] = max(syncedBefore[first] ?? 0, segment)
    }

    /// Returns the end of a segment's chunks as recorded by the next segment, or 0 if unknown.
    func end(of segment: UInt64) -> Int { ends[segment] ?? 0 }

    /// Whether the unreadable region was once durable.
    func wasDurable(_ region: LogReplay.UnreadableRegion) -> Bool {
        let location: SegmentOffset = region.location
        guard let shard = region.openChunkShard else {
            if location.offset < chunksBefore[location.segment] ?? 0 { return true }
            let isSynced: Bool = syncedBefore.contains { $0.key <= location.segment && location.segment < $0.value }
            return isSynced && location.offset < ends[location.segment] ?? 0
        }
        return recordsBefore.contains { entry in
            entry.key[1] == UInt64(shard) && entry.key[0] <= location.segment && location < entry.value
        }
    }
}

/// An in-memory window that slides forward over a segment file.
struct SegmentWindow: ~Copyable {
    private static let smallestByteCount: Int = 256 << 10

    let byteCount: Int
    private let file: any DiskFile
    /// The file offset of `bytes`.
    private(set) var offset: Int = 0
    private(set) var bytes: [UInt8] = []

    init(_ file: any DiskFile) {
        self.file = file
        self.byteCount = file.byteCount
    }

    /// Moves the window to cover `count` bytes from `start`, or up to the end of the file.
    mutating func load(_ count: Int, at start: Int) async throws(StorageError) {
        let end: Int = min(start + count, byteCount)
        if start >= offset, end <= offset + bytes.count { return }
        do throws(DiskError) {
            bytes = try await file.readZeroingUnreadable(
                min(max(count, SegmentWindow.smallestByteCount), byteCount - start), at: start)
        } catch { throw StorageError(error) }
        offset = start
    }

    mutating func copy(_ count: Int, at start: Int) async throws(StorageError) -> [UInt8] {
        try await load(count, at: min(start, byteCount))
        let first: Int = min(max(0, start - offset), bytes.count)
        return Array(bytes[first..<min(first + count, bytes.count)])
    }

    /// Returns the chunk header at a file offset inside the window.
    func header(at start: Int, segment: UInt64) -> ChunkHeader? {
        let first: Int = start - offset
        guard first >= 0, first + ChunkHeader.byteCount <= bytes.count else { return nil }
        let span: RawSpan = bytes.span.bytes.extracting(first..<(first + ChunkHeader.byteCount))
        return ChunkHeader(span, segment: segment)
    }

    func close() async {
        await file.close()
    }
}
