internal import Cluster
internal import Environment
internal import Primitives
import Storage
internal import Synchronization

/// The hint files of one replica: the active file and the sealed files before it.
///
/// `Sendable` is unchecked because all uses are on loop 0. Work that waits for the disk holds the store's gate, so only
/// one task at a time changes this state.
final class ReplicaHintFiles: @unchecked Sendable {
    let target: HintTarget
    private unowned let store: HintStore
    /// Oldest first. The last file is active while `activeFile` is set.
    private(set) var files: [HintFile] = []
    private var activeFile: (any DiskFile)?
    private var isUnsynced = false
    private var isDirectoryUnsynced = false

    init(target: HintTarget, store: HintStore) {
        self.target = target
        self.store = store
    }

    func path(_ name: String) -> String { "\(store.options.directory)/\(name)" }

    /// Adds a file written before the last restart.
    func adopt(_ file: HintFile) {
        files.append(file)
        files.sort { $0.name < $1.name }
        target.pendingByteCount.add(file.byteCount, ordering: .relaxed)
    }

    // MARK: Writing

    /// Writes hints and returns the failure, if any. After a failure, any number of the hints reported as lost may
    /// still be on disk.
    func write(_ runs: [HintRun], isSynced: Bool) async -> HintRejection? {
        var bodies = ByteWriter(capacity: 16)
        var hintCount = 0
        for run in runs {
            bodies.write(run.bodies.span)
            hintCount += run.hintCount
        }
        let bytes: [UInt8] = bodies.array()
        var writtenCount = 0
        do throws(DiskError) {
            var startOffset = 0
            while startOffset < bytes.count {
                let chunk: HintChunk = try await prepare(bytes, from: startOffset)
                try await write(chunk)
                startOffset = chunk.end
                writtenCount += chunk.hintCount
            }
            if isSynced { try await syncOrThrow() }
            return nil
        } catch {
            let failedPath: String = files.last.map { path($0.name.name) } ?? store.options.directory
            let lostCount: Int = hintCount - writtenCount
            store.counters.lost += lostCount
            store.failureCount.add(1, ordering: .relaxed)
            store.report(.lost(path: failedPath, hintCount: lostCount, reason: "\(error)"))
            await abandon()
            recount()
            return .disk("\(error)")
        }
    }

    /// Returns a chunk with as many of the bodies from `startOffset` on as fit in the active file. Starts a new file if
    /// not even the first one fits.
    private func prepare(_ bytes: [UInt8], from startOffset: Int) async throws(DiskError) -> HintChunk {
        if let chunk = chunk(bytes, from: startOffset) { return chunk }
        try await closeActiveFile()
        try await createFile(bytes, from: startOffset)
        guard let chunk = chunk(bytes, from: startOffset) else {
            throw .failed(path: store.options.directory, code: 0, reason: "a hint is truncated")
        }
        return chunk
    }

    /// Returns nil if there is no active file or the first body does not fit in it.
    private func chunk(_ bytes: [UInt8], from startOffset: Int) -> HintChunk? {
        guard activeFile != nil, let file = files.last else { return nil }
        let isNew: Bool = file.byteCount == 0
        var writer = ByteWriter(capacity: min(bytes.count - startOffset, store.options.fileByteCount) + 4_096)
        if isNew { file.head.write(to: &writer) }
        let sealer: RecordSealer? = store.keys.flatMap {
            file.head.key == nil ? nil : RecordSealer($0, for: HintRecord.keyPurpose)
        }
        var sealed: ByteWriter = ByteWriter()
        var chunk = HintChunk(offset: file.byteCount, end: startOffset)
        var reader = ByteReader(bytes.span.bytes.extracting(startOffset..<bytes.count))
        do throws(DecodingError) {
            while !reader.isAtEnd {
                let length = Int(try reader.readUInt32())
                let body: RawSpan = try reader.readBytes(length)
                let offset: Int = file.byteCount + writer.count
                let isFirstOfFile: Bool = offset == HintFileHeader.byteCount
                let end: Int = offset + length + HintRecord.headByteCount
                if end > store.options.fileByteCount && !isFirstOfFile { break }
                if let sealer {
                    sealed.removeAll()
                    sealer.seal(body.unsafeBytes, number: UInt64(offset), to: &sealed)
                    HintRecord.write(sealed.span, offset: offset, salt: file.head.salt, to: &writer)
                } else {
                    HintRecord.write(body, offset: offset, salt: file.head.salt, to: &writer)
                }
                chunk.hintCount += 1
                chunk.end = startOffset + reader.offset
                var head = ByteReader(body)
                chunk.newestMicroseconds = max(chunk.newestMicroseconds, try head.readInt64())
            }
        } catch {
            return nil
        }
        guard chunk.hintCount > 0 else { return nil }
        chunk.bytes = writer.array()
        return chunk
    }

    /// Creates a new file, dated by the first of the bodies.
    private func createFile(_ bytes: [UInt8], from startOffset: Int) async throws(DiskError) {
        var created: Int64 = 0
        do throws(DecodingError) {
            var reader = ByteReader(bytes.span.bytes.extracting(startOffset..<bytes.count))
            try reader.skip(4)
            created = try reader.readInt64()
        } catch {
            throw .failed(path: store.options.directory, code: 0, reason: "a hint is truncated")
        }
        let name = HintFileName(target: target.id, number: store.nextNumber)
        store.nextNumber += 1
        var head = HintFileHeader(target: target.id, salt: store.entropy.next(), createdMicroseconds: created)
        head.key = store.keys?.localKey
        activeFile = try await store.disk.open(path(name.name), .create)
        isDirectoryUnsynced = true
        files.append(HintFile(name: name, head: head, byteCount: 0, hintCount: 0, newestMicroseconds: created))
    }

    private func write(_ chunk: HintChunk) async throws(DiskError) {
        guard let activeFile, let index = files.indices.last else { return }
        isUnsynced = true
        try await activeFile.write(chunk.bytes, at: chunk.offset)
        if files[index].byteCount == 0 {
            target.pendingByteCount.add(HintFileHeader.byteCount, ordering: .relaxed)
        }
        if files[index].head.key != nil {
            target.pendingByteCount.add(chunk.hintCount * RecordSealer.overhead, ordering: .relaxed)
        }
        files[index].byteCount = chunk.offset + chunk.bytes.count
        files[index].hintCount = (files[index].hintCount ?? 0) + chunk.hintCount
        files[index].newestMicroseconds = max(files[index].newestMicroseconds, chunk.newestMicroseconds)
    }

    private func syncOrThrow() async throws(DiskError) {
        if isUnsynced, let activeFile { try await activeFile.sync() }
        isUnsynced = false
        if isDirectoryUnsynced { try await store.disk.syncDirectory(store.options.directory) }
        isDirectoryUnsynced = false
    }

    /// Syncs what has been written. Failures are reported, not thrown.
    func sync() async {
        guard isUnsynced || isDirectoryUnsynced else { return }
        do throws(DiskError) {
            try await syncOrThrow()
        } catch {
            let failedPath: String = files.last.map { path($0.name.name) } ?? store.options.directory
            store.report(.failed(path: failedPath, reason: "\(error)"))
            store.failureCount.add(1, ordering: .relaxed)
            // The file's contents are unknown after a failed sync, so further hints go to a new file.
            await abandon()
        }
    }

    /// Closes the active file, so that all of it can be delivered.
    func seal() async {
        await sync()
        do throws(DiskError) {
            try await closeActiveFile()
        } catch {
            store.report(.failed(path: store.options.directory, reason: "\(error)"))
            await abandon()
        }
    }

    private func closeActiveFile() async throws(DiskError) {
        guard let former = activeFile, let file = files.last else { return }
        try await syncOrThrow()
        activeFile = nil
        await former.close()
        await writeProgress(file)
    }

    /// Abandons the active file after an I/O error.
    private func abandon() async {
        let former: (any DiskFile)? = activeFile
        activeFile = nil
        isUnsynced = false
        isDirectoryUnsynced = false
        await former?.close()
        if let last = files.last, last.byteCount == 0 {
            files.removeLast()
            await store.removeFile(path(last.name.name))
        }
    }

    // MARK: Delivering

    /// Returns the first file, or the first one after `former`. Seals it if it is the active file.
    func nextFile(after former: HintFileName?) async -> HintFile? {
        let name: HintFileName? = files.first { file in former.map { $0 < file.name } ?? true }?.name
        if activeFile != nil, name == files.last?.name { await seal() }
        return files.first { $0.name == name }
    }

    func has(_ name: HintFileName) -> Bool { files.contains { $0.name == name } }

    /// Records how much of a file has been delivered. Also writes the progress file if `savesProgress`.
    func setDelivered(_ name: HintFileName, offset: Int, savesProgress: Bool) async {
        guard let index = files.firstIndex(where: { $0.name == name }), offset > files[index].deliveredOffset else {
            return
        }
        files[index].deliveredOffset = min(offset, files[index].byteCount)
        if savesProgress { await writeProgress(files[index]) }
    }

    func saveProgress(_ name: HintFileName) async {
        guard let file = files.first(where: { $0.name == name }) else { return }
        await writeProgress(file)
    }

    private func writeProgress(_ file: HintFile) async {
        do throws(DiskError) {
            let progressFile = try await store.disk.open(path(file.name.progressName), .update)
            do throws(DiskError) {
                try await progressFile.write(HintProgress(file).bytes, at: 0)
            } catch {
                await progressFile.close()
                throw error
            }
            await progressFile.close()
        } catch {
            store.report(.failed(path: path(file.name.progressName), reason: "\(error)"))
        }
    }

    /// Deletes a hint file and its progress file.
    func remove(_ name: HintFileName) async {
        guard let index = files.firstIndex(where: { $0.name == name }) else { return }
        files.remove(at: index)
        await store.removeFile(path(name.name))
        await store.removeFile(path(name.progressName))
        recount()
    }

    func removeAll() async {
        let former: (any DiskFile)? = activeFile
        activeFile = nil
        isUnsynced = false
        await former?.close()
        for file in files { await remove(file.name) }
        recount()
    }

    /// Recomputes the pending byte count, which may be off in either direction. Buffered hints are not counted, which
    /// is negligible for a limit of many megabytes.
    private func recount() {
        target.pendingByteCount.store(files.reduce(0) { $0 + $1.byteCount }, ordering: .relaxed)
    }

    var backlog: HintStore.Backlog? {
        let byteCount: Int = target.pendingByteCount.load(ordering: .relaxed)
        let unopenedCount: Int = store.unopened.count { $0.target == target.id }
        guard byteCount > 0 || !files.isEmpty || unopenedCount > 0 else { return nil }
        var hintCount: Int? = unopenedCount > 0 ? nil : 0
        for file in files {
            if let known = file.hintCount, let sum = hintCount { hintCount = sum + known } else { hintCount = nil }
        }
        return HintStore.Backlog(
            target: target.id, fileCount: files.count + unopenedCount, byteCount: byteCount, hintCount: hintCount,
            oldestMicroseconds: files.map(\.head.createdMicroseconds).min(),
            newestMicroseconds: files.map(\.newestMicroseconds).max(),
            deliveredByteCount: files.reduce(0) { $0 + $1.deliveredOffset })
    }
}

/// Records that are appended to a file in a single write.
private struct HintChunk: Sendable {
    /// The file offset.
    let offset: Int
    /// The offset in the input at which the chunk's bodies end.
    var end: Int
    var hintCount = 0
    var newestMicroseconds: Int64 = .min
    var bytes: [UInt8] = []
}
