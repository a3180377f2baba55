import Environment

/// Loads missing blocks into a shard's cache, for reads that have no task and then try again.
///
/// `Sendable` is unchecked because it is confined to the shard's event loop.
package final class BlockLoader: @unchecked Sendable {
    /// `Sendable` is unchecked because it stays on the loop.
    private final class Load: @unchecked Sendable {
        var completion: (@Sendable (Bool) -> Void)?
    }

    private let cache: BlockCache
    private let host: Host
    private let loop: any Loop
    /// The loads that have started since the last tick, and those of the interval before.
    private var loads: (recent: [Load], older: [Load]) = ([], [])
    package private(set) var activeCount: Int = 0

    /// How many blocks one read may load.
    package static var attemptLimit: Int { 12 }

    init(cache: BlockCache, host: Host, loop: any Loop) {
        (self.cache, self.host, self.loop) = (cache, host, loop)
    }

    /// Whether the last read has stopped at a block that is not in memory.
    package var hasMissingBlock: Bool { cache.missing != nil }

    /// Starts loading the block at which the last read of a table has stopped. Returns false if there is none.
    ///
    /// - Parameters:
    ///   - readAheadByteCount: how much to bring into the page cache, for a read that needs the following blocks too.
    ///   - completion: receives false if the disk fails or takes more than two ticks. The caller then needs a read that
    ///     reports errors, has a deadline and can turn to other replicas.
    package func load(
        for table: TableStore, readAheadByteCount: Int = 0, completion: @escaping @Sendable (Bool) -> Void
    ) -> Bool {
        guard let missing = cache.missing.take(),
            let sstable = table.sstables.first(where: { $0.table.id == missing.file })?.table
        else { return false }
        let load: Load = Load()
        load.completion = completion
        if loads.recent.isEmpty, loads.older.isEmpty { scheduleTick() }
        loads.recent.append(load)
        activeCount += 1
        cache.beginDiskRead()
        let count: Int = max(missing.location.storedByteCount, missing.isFilter ? 0 : readAheadByteCount)
        let finish: @Sendable (UnsafeRawBufferPointer) -> Void = { [self] bytes in
            activeCount -= 1
            cache.endDiskRead()
            // The following blocks are now in the page cache.
            if readAheadByteCount > 0 { cache.probesToSkip = 0 }
            load.completion.take()?(insert(bytes, missing, of: sstable))
        }
        if sstable.file.startRead(count, at: missing.location.offset, on: loop, completion: finish) {
            if missing.wasProbed, activeCount > 2 { cache.probesToSkip = 16 }
            return true
        }
        host.background.run("load a block", on: loop) {
            ((try? await sstable.file.read(count, at: missing.location.offset)) ?? []).withUnsafeBytes(finish)
        }
        return true
    }

    private func insert(_ bytes: UnsafeRawBufferPointer, _ missing: MissingBlock, of sstable: SSTable) -> Bool {
        let location: BlockLocation = missing.location
        guard bytes.count >= location.storedByteCount else { return false }
        let stored: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: bytes[..<location.storedByteCount])
        if missing.isFilter { return sstable.decodeFilterPart(stored, at: location.offset, cache) != nil }
        guard let block = try? sstable.decode(stored, at: location.offset, cache.decompressor) else { return false }
        cache.insert(block, sstable.id, location.offset)
        return cache.discountNextHit(sstable.id, location.offset)
    }

    private func scheduleTick() {
        _ = loop.schedule(after: .milliseconds(50)) { [self] in
            let overdue: [Load] = loads.older
            loads = ([], loads.recent)
            if !loads.older.isEmpty { scheduleTick() }
            for load in overdue { load.completion.take()?(false) }
        }
    }
}
