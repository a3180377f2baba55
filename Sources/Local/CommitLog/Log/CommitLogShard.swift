import Environment
public import Primitives

/// One shard's interface to the commit log. Confined to the shard's event loop.
///
/// In periodic mode a record is in the segment file when `append` returns, so it survives a process crash and may be
/// acknowledged. In the other modes records are buffered, and `onAdvance` reports when they are durable.
///
/// A record whose write failed is retried even after the failure was reported, unless the commit log has failed
/// permanently. The record is already in a memtable, so no later record may count as durable before it.
///
/// `Sendable` is unchecked because all state is used only on the shard's event loop, except `outbox` and `segments`,
/// which have their own locks.
public final class CommitLogShard: @unchecked Sendable {
    /// The last mutation that may be acknowledged.
    public private(set) var acknowledgeable: LogPosition
    /// Called on the event loop, once per group, when `acknowledgeable` advances after `append` has returned.
    public var onAdvance: ((LogPosition) -> Void)?
    /// Called on the event loop when unacknowledged records could not be made durable. A retry may still persist them.
    public var onFailure: ((StorageError) -> Void)?

    /// The index of the shard in the commit log, and of its event loop in the host.
    public let index: Int
    let loop: any Loop
    let outbox: LogOutbox
    private let segments: LogSegments
    /// Non-nil while the commit log is open.
    var writer: GroupWriter?
    private let isPeriodic: Bool
    /// The maximum size of a mutation, in bytes.
    package let mutationLimit: Int
    private var position: LogPosition
    /// The permanent failure, if any. Records that were not acknowledgeable when it occurred never will be.
    public private(set) var failure: StorageError?
    /// The error with which appends are temporarily rejected until the failed writes have been retried.
    private var transientFailure: StorageError?
    /// The buffered records: one at a time in periodic mode, otherwise those of this event loop iteration.
    private var buffered = ByteWriter(capacity: 4_096)
    private var bufferedCount: Int = 0
    private let sealer: RecordSealer?
    private let recordOverhead: Int
    private var isPublishing = false
    /// The tables written since the last report to `segments`. `lastTable` indexes the table of the latest record.
    private var tables: [(table: UUID, last: LogPosition)] = []
    private var lastTable: Int = 0
    /// Periodic mode: the segment and chunk being filled. The chunk's reserved space ends at `chunkEnd`.
    private var segment: LogSegment?
    private var chunkOffset: Int = 0
    private var chunkEnd: Int = 0
    /// Cached fields of the segment, which is shared with other shards. Valid while there is a chunk.
    private var chunkSegment: (id: UInt64, memory: UnsafeMutableRawPointer?) = (0, nil)
    /// Where the last record ends.
    private var lastEnd: SegmentOffset

    init(
        index: Int, loop: any Loop, segments: LogSegments, start: LogPosition,
        firstSegment: UInt64
    ) {
        self.index = index
        self.loop = loop
        self.segments = segments
        self.sealer = segments.host.keys.flatMap {
            $0.coverage == .all ? RecordSealer($0, for: LogFormat.keyPurpose) : nil
        }
        self.recordOverhead = LogFormat.recordHeaderByteCount + (sealer == nil ? 0 : RecordSealer.overhead)
        self.isPeriodic = segments.options.isPeriodic
        self.mutationLimit = segments.options.mutationLimit
        self.position = start
        self.acknowledgeable = start
        self.outbox = LogOutbox(limit: segments.options.segmentByteCount / 2)
        self.lastEnd = SegmentOffset(segment: firstSegment, offset: 0)
    }

    public var lastPosition: LogPosition { position }

    /// Appends a mutation to the commit log.
    ///
    /// Hot: once per write. In periodic mode it makes no system call; in the other modes it copies the bytes.
    ///
    /// - Throws: `.tooLarge`; `.overloaded` if the commit log is behind; or the commit log's permanent or temporary
    ///   failure. Nothing is appended in these cases.
    public func append(_ mutation: RawSpan) throws(StorageError) -> LogPosition {
        try checkAccepts(mutation.byteCount)
        let table: UUID = try CommitLogShard.table(of: mutation)
        let position: LogPosition = try appendRecord(mutation, checksumMask: 0)
        markDirty(table, position)
        return position
    }

    /// Appends a `MutationGroup` as one record, at one position. Releases before format 5 cannot read it.
    ///
    /// - Throws: the same errors as `append`. The size limit applies to the entire group.
    package func append(group: RawSpan) throws(StorageError) -> LogPosition {
        try checkAccepts(group.byteCount)
        let position: LogPosition = try appendRecord(group, checksumMask: MutationGroup.checksumMask)
        MutationGroup.forEachTable(of: group) { markDirty($0, position) }
        return position
    }

    @inline(__always)
    private func checkAccepts(_ byteCount: Int) throws(StorageError) {
        if let failure { throw failure }
        if let transientFailure { throw transientFailure }
        guard byteCount <= mutationLimit else { throw .tooLarge(byteCount: byteCount, limit: mutationLimit) }
    }

    @inline(__always)
    private static func table(of mutation: RawSpan) throws(StorageError) -> UUID {
        guard let table = UUID(mutation) else {
            throw .decoding(.truncated(offset: mutation.byteCount, missing: 16 - mutation.byteCount))
        }
        return table
    }

    @inline(__always)
    private func appendRecord(_ mutation: RawSpan, checksumMask: UInt32) throws(StorageError) -> LogPosition {
        let next = LogPosition(position.value &+ 1)
        let recordByteCount: Int = recordOverhead &+ mutation.byteCount
        if isPeriodic {
            // Always leave space after a record for the end-of-chunk marker.
            if chunkEnd &- chunkOffset < recordByteCount &+ LogFormat.recordHeaderByteCount {
                try startChunk(recordByteCount)
            }
            store(mutation, next, checksumMask)
        } else {
            try bufferRecord(mutation, next, checksumMask)
        }
        position = next
        if isPeriodic { acknowledgeable = next }
        return next
    }

    /// Records that a table's mutations are flushed up to `position`.
    public func markFlushed(_ table: UUID, upTo position: LogPosition) {
        if isPeriodic { reportDirtyTables(isLeaving: false) }
        segments.markFlushed(DirtyTable(shard: index, table: table), upTo: position)
    }

    @inline(__always)
    private func markDirty(_ table: UUID, _ position: LogPosition) {
        if lastTable < tables.count, tables[lastTable].table == table {
            tables[lastTable].last = position
        } else if let index = tables.firstIndex(where: { $0.table == table }) {
            tables[index].last = position
            lastTable = index
        } else {
            lastTable = tables.count
            tables.append((table, position))
        }
    }

    /// Encodes a record into the buffer. In periodic mode it is followed by zeros.
    @inline(__always)
    private func writeRecord(_ mutation: RawSpan, _ position: LogPosition, _ checksumMask: UInt32) {
        if let sealer { return writeSealedRecord(mutation, position, checksumMask, sealer) }
        let checksum: UInt32 = mutation.withUnsafeBytes { LogFormat.checksum($0, position, shard: index) }
        var reserved: ReservedBytes = buffered.room(for: mutation.byteCount &+ 2 &* LogFormat.recordHeaderByteCount)
        reserved.put(UInt32(truncatingIfNeeded: mutation.byteCount))
        reserved.put(checksum ^ checksumMask)
        reserved.put(mutation.unsafeBytes)
        if isPeriodic { reserved.put(UInt64(0)) }
        buffered.take(reserved)
    }

    @inline(never)
    private func writeSealedRecord(
        _ mutation: RawSpan, _ position: LogPosition, _ checksumMask: UInt32, _ sealer: RecordSealer
    ) {
        buffered.write(UInt32(truncatingIfNeeded: mutation.byteCount &+ RecordSealer.overhead))
        buffered.write(UInt32(0))
        let start: Int = buffered.count
        sealer.seal(mutation.unsafeBytes, number: position.value, to: &buffered)
        let checksum: UInt32 = LogFormat.checksum(
            UnsafeRawBufferPointer(rebasing: buffered.unsafeBytes[start...]), position, shard: index)
        buffered.overwrite(checksum ^ checksumMask ^ LogFormat.sealedMask, at: start - 4)
        if isPeriodic { buffered.write(UInt64(0)) }
    }

    // MARK: Periodic

    /// Stores a record in the chunk, followed by zeros that terminate the chunk until the next record overwrites them.
    @inline(__always)
    private func store(_ mutation: RawSpan, _ position: LogPosition, _ checksumMask: UInt32) {
        buffered.removeAll(keepingAtMost: 256 << 10)
        writeRecord(mutation, position, checksumMask)
        if let memory = chunkSegment.memory, let start = buffered.unsafeBytes.baseAddress {
            unsafe (memory + chunkOffset).copyMemory(from: start, byteCount: buffered.count)
        } else {
            segment?.file.store(buffered.unsafeBytes, at: chunkOffset)
        }
        chunkOffset &+= buffered.count &- LogFormat.recordHeaderByteCount
        lastEnd = SegmentOffset(segment: chunkSegment.id, offset: chunkOffset)
    }

    /// Reserves a new chunk with space for a record of `recordByteCount`.
    @inline(never)
    private func startChunk(_ recordByteCount: Int) throws(StorageError) {
        let needed: Int = ChunkHeader.byteCount + recordByteCount + LogFormat.recordHeaderByteCount
        let smallest: Int = min(LogFormat.openChunkByteCount, segments.options.segmentByteCount / 8)
        let extent: Int = LogFormat.rounded(max(smallest, needed), to: LogFormat.pageByteCount)
        while true {
            let current: LogSegment
            if let held = segment {
                current = held
            } else {
                current = try segments.segment(after: nil, holds: true)
                segment = current
            }
            if let offset = current.reserve(extent) {
                endChunk()
                beginChunk(in: current, at: offset, extent: extent)
                return
            }
            let next: LogSegment = try segments.segment(after: current.id, holds: true)
            endChunk()
            reportDirtyTables(isLeaving: true)
            segment = next
        }
    }

    private func beginChunk(in segment: LogSegment, at offset: Int, extent: Int) {
        let header = ChunkHeader(
            kind: .open, segment: segment.id, trustedFrom: 0, durableBefore: 0, byteCount: extent,
            firstPosition: LogPosition(position.value &+ 1), shard: index, recordCount: 0, extent: extent,
            previousEnd: segment.previousEnd, segmentByteCount: segment.byteCount)
        buffered.removeAll()
        header.write(to: &buffered)
        buffered.write(UInt64(0))
        buffered.withUnsafeBytes { segment.file.store($0, at: offset) }
        chunkOffset = offset + ChunkHeader.byteCount
        chunkEnd = offset + extent
        chunkSegment = (segment.id, segment.file.storedMemory)
    }

    /// Writes the end-of-chunk marker, which tells replay that the chunk is complete.
    private func endChunk() {
        guard let segment, chunkEnd > 0 else { return }
        buffered.removeAll()
        buffered.write(LogFormat.endOfChunk)
        buffered.write(LogFormat.seed(LogPosition(position.value &+ 1), shard: index, length: LogFormat.endOfChunk))
        buffered.withUnsafeBytes { segment.file.store($0, at: chunkOffset) }
        chunkOffset = 0
        chunkEnd = 0
    }

    private func reportDirtyTables(isLeaving: Bool) {
        guard let segment else { return }
        segments.note(tables, shard: index, in: segment.id, isLeaving: isLeaving)
        tables.removeAll(keepingCapacity: true)
        lastTable = 0
    }

    /// Prepares for a sync: reports the dirty tables and releases the segment if it is full. Returns the end of the
    /// shard's records.
    func prepareForSync() -> SegmentOffset {
        guard let current = segment else { return lastEnd }
        let isFull: Bool = segments.withLock { $0.ledger.isSealed(current.id) }
        if isFull { endChunk() }
        reportDirtyTables(isLeaving: isFull)
        if isFull { segment = nil }
        return lastEnd
    }

    // MARK: Batch and group

    private func bufferRecord(_ mutation: RawSpan, _ position: LogPosition, _ checksumMask: UInt32) throws(StorageError)
    {
        let recordByteCount: Int = recordOverhead &+ mutation.byteCount
        guard bufferedCount == 0 || buffered.count &+ recordByteCount <= outbox.limit else { throw .overloaded }
        writeRecord(mutation, position, checksumMask)
        bufferedCount &+= 1
        guard !isPublishing else { return }
        isPublishing = true
        loop.execute { self.publish() }
    }

    /// Passes this iteration's buffered records to the writer. If the writer is behind, `advance` retries later.
    private func publish() {
        isPublishing = false
        guard bufferedCount > 0 else { return }
        let first = LogPosition(position.value &- UInt64(bufferedCount) &+ 1)
        guard outbox.add(&buffered, count: bufferedCount, first: first, tables: tables) else { return }
        bufferedCount = 0
        tables.removeAll(keepingCapacity: true)
        lastTable = 0
        writer?.wake()
    }

    /// Called when the writer has made more of the outbox durable.
    func advance() {
        let position: LogPosition = outbox.durable
        transientFailure = nil
        if position > acknowledgeable {
            acknowledgeable = position
            onAdvance?(position)
        }
        publish()
    }

    /// Passes the buffered records to the writer. Returns whether the buffer is now empty.
    func handOver() -> Bool {
        publish()
        return bufferedCount == 0
    }

    /// Fails the pending records. If the failure is final, they are dropped and further mutations are rejected.
    /// Otherwise they are retried as soon as possible, and new mutations are rejected until then.
    func fail(_ error: StorageError, isFinal: Bool) {
        if isFinal {
            failure = error
            outbox.drop()
            buffered.removeAll(keepingAtMost: 64 << 10)
            bufferedCount = 0
            tables.removeAll()
            lastTable = 0
        } else if !isPeriodic, bufferedCount > 0 || outbox.isBusy {
            transientFailure = error
        }
        onFailure?(error)
    }

    /// Passes all buffered records to the writer and rejects further appends.
    func finish() {
        if isPeriodic {
            endChunk()
            reportDirtyTables(isLeaving: true)
            segment = nil
        } else {
            publish()
        }
        failure = .closed
    }
}
