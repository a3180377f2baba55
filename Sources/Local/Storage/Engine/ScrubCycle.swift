import Primitives

/// The progress of a shard's scrub cycle. It is a value, so that its pacing can be tested without a disk.
///
/// A cycle reads the shard's SSTables from oldest to newest, so that newly written ones come last.
struct ScrubCycle: Equatable, Sendable {
    /// The SSTable generation and offset of the next read. Everything before it is done.
    var generation: UInt64 = 0
    var offset = 0
    /// The start of the cycle. All times are in microseconds since 1970.
    var startedMicroseconds: Int64
    /// The start of the previous cycle, since which everything has been read. 0 if there was none.
    var lastStartedMicroseconds: Int64 = 0
    var lastEndedMicroseconds: Int64 = 0
    /// The bytes read in this cycle.
    var doneByteCount = 0
    /// The time and size of the last read.
    private(set) var readMicroseconds: Int64
    private(set) var readByteCount: Int

    /// - Parameter stepByteCount: the size of one read.
    init(startedMicroseconds: Int64, stepByteCount: Int) {
        self.startedMicroseconds = startedMicroseconds
        self.readMicroseconds = startedMicroseconds
        self.readByteCount = stepByteCount
    }

    /// Returns when the next read is due.
    ///
    /// The remaining bytes are spread over the remaining time. The rate is capped so that a full cycle takes at least
    /// 1/20 of the window. A node that was down for days or has gained much data therefore does not read it all at
    /// once.
    ///
    /// - Parameter leftByteCount: the bytes that the cycle has not read yet.
    func dueMicroseconds(windowMicroseconds window: Int64, leftByteCount: Int) -> Int64 {
        guard leftByteCount > 0 else { return doneByteCount > 0 ? readMicroseconds : readMicroseconds + window }
        // Leave slack for delays from restarts and busy disks.
        let end: Double = Double(startedMicroseconds) + 0.9 * Double(window)
        let pause: Double = (end - Double(readMicroseconds)) * min(1, Double(readByteCount) / Double(leftByteCount))
        let totalByteCount: Double = Double(doneByteCount) + Double(leftByteCount)
        let minimumPause: Double = Double(window) / 20 * min(1, Double(readByteCount) / totalByteCount)
        return readMicroseconds + Int64(max(pause, minimumPause))
    }

    mutating func noteRead(_ byteCount: Int, at now: Int64) {
        doneByteCount += max(0, byteCount)
        readByteCount = max(1, byteCount)
        readMicroseconds = now
    }

    /// Finishes the cycle and starts the next.
    mutating func end(at now: Int64) {
        (lastStartedMicroseconds, lastEndedMicroseconds) = (startedMicroseconds, now)
        (startedMicroseconds, readMicroseconds) = (now, now)
        (generation, offset, doneByteCount) = (0, 0, 0)
    }
}

extension ScrubCycle {
    static let magic: UInt32 = 0x4D52_5054  // MRPT
    static let fileName = "patrol"

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(generation)
        writer.write(UInt64(offset))
        writer.write(startedMicroseconds)
        writer.write(lastStartedMicroseconds)
        writer.write(lastEndedMicroseconds)
        writer.write(UInt64(doneByteCount))
        writer.write(readMicroseconds)
        writer.write(UInt64(readByteCount))
        return writer.array()
    }

    /// - Parameter now: caps the stored times, so that a clock that was wrong earlier cannot stall scrubbing.
    init(decoding bytes: [UInt8], at now: Int64) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        generation = try reader.readUInt64()
        offset = Int(clamping: try reader.readUInt64())
        startedMicroseconds = min(now, try reader.readInt64())
        lastStartedMicroseconds = min(now, try reader.readInt64())
        lastEndedMicroseconds = min(now, try reader.readInt64())
        doneByteCount = Int(clamping: try reader.readUInt64())
        readMicroseconds = min(now, try reader.readInt64())
        readByteCount = Int(clamping: try reader.readUInt64())
    }
}
