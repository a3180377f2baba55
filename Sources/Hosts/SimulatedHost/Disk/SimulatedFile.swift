import Environment
import Primitives

/// An open file of a simulated disk.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class SimulatedFile: DiskFile, @unchecked Sendable {
    private let path: String
    private let file: StoredFile
    private let isWritable: Bool
    private let mount: MountedDisk
    private let handleNumber: Int
    private var isClosed = false

    init(path: String, file: StoredFile, isWritable: Bool, mount: MountedDisk) {
        self.path = path
        self.file = file
        self.isWritable = isWritable
        self.mount = mount
        self.handleNumber = mount.disk.opened(file, at: path)
    }

    var byteCount: Int { file.content.byteCount }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        try checkOpen()
        return try await mount.perform("read", path) { () throws(DiskError) in
            guard count >= 0, offset >= 0 else { throw .invalid(path) }
            if file.cannotRead(count, at: offset) { throw .inputOutput(path) }
            return file.content.bytes(count, at: offset)
        }
    }

    func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int? {
        guard !isClosed, !mount.process.hasEnded, offset >= 0 else { return nil }
        if mount.disk.generator.chance(mount.disk.faults.cacheMissProbability) { return nil }
        if file.cannotRead(target.count, at: offset) { return nil }
        return file.content.read(into: target, at: offset)
    }

    func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError) {
        try checkWritable()
        let disk: SimulatedDisk = mount.disk
        let written: Int = try await mount.perform("write", path) { () throws(DiskError) in
            guard offset >= 0, offset <= Int.max - bytes.count else { throw .invalid(path) }
            let growth: Int = max(0, offset + bytes.count - file.content.byteCount)
            let missing: Int = max(0, growth - disk.freeByteCount)
            let written: Int = max(0, bytes.count - missing)
            // Like write(2), write what fits before reporting a full disk.
            let part: [UInt8] = written == bytes.count ? bytes : Array(bytes.prefix(written))
            if !part.isEmpty { file.write(part, at: offset, sequence: disk.nextChange()) }
            return written
        } failure: {
            guard offset >= 0, !bytes.isEmpty, disk.faults.capacityByteCount == nil else { return }
            let part: [UInt8] = Array(bytes.prefix(disk.generator.below(bytes.count)))
            if !part.isEmpty { file.write(part, at: offset, sequence: disk.nextChange()) }
        }
        if written < bytes.count { throw .outOfSpace(path: path) }
    }

    func sync() async throws(DiskError) {
        try checkOpen()
        _ = try await mount.perform("sync", path) { () throws(DiskError) in
            mount.disk.lastChange
        } failure: {
            file.discardPending(through: mount.disk.lastChange)
        } finish: { through in
            file.makeDurable(through: through)
        }
    }

    func truncate(to byteCount: Int) async throws(DiskError) {
        try checkWritable()
        try await mount.perform("truncate", path) { () throws(DiskError) in
            guard byteCount >= 0 else { throw .invalid(path) }
            guard byteCount - file.content.byteCount <= mount.disk.freeByteCount else { throw .outOfSpace(path: path) }
            file.resize(to: byteCount, sequence: mount.disk.nextChange())
        }
    }

    func close() async {
        guard !isClosed else { return }
        isClosed = true
        if mount.process.hasEnded { await neverReturn() }
        mount.disk.closed(handleNumber)
    }

    private func checkOpen() throws(DiskError) {
        if isClosed { throw .closed(path: path) }
    }

    private func checkWritable() throws(DiskError) {
        try checkOpen()
        if !isWritable {
            throw .failed(path: path, code: SystemErrorNumber.badDescriptor, reason: "Bad file descriptor")
        }
    }
}

/// An open log file of a simulated disk.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class SimulatedLogFile: LogFile, @unchecked Sendable {
    let byteCount: Int
    private let path: String
    private let file: StoredFile
    private let access: LogAccess
    private let mount: MountedDisk
    private let handleNumber: Int
    private var isClosed = false
    private var isWriting = false

    init(path: String, file: StoredFile, byteCount: Int, access: LogAccess, mount: MountedDisk) {
        self.path = path
        self.file = file
        self.byteCount = byteCount
        self.access = access
        self.mount = mount
        self.handleNumber = mount.disk.opened(file, at: path)
    }

    func store(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        require(access == .stored, "only a stored log file takes stores")
        require(offset >= 0 && offset <= byteCount - bytes.count, "a store stays inside the log file")
        require(!isClosed, "a store goes to an open log file")
        guard !mount.process.hasEnded, !bytes.isEmpty else { return }
        let outcome: SimulatedDisk.OperationOutcome = mount.disk.begin("store", path)
        file.write([UInt8](bytes), at: offset, sequence: mount.disk.nextChange())
        // A store is a memory copy and cannot fail, but the power can.
        if case .crashes = outcome { mount.disk.stopMachine() }
    }

    func sync() async throws(DiskError) {
        try checkOpen()
        _ = try await mount.perform("syncLog", path) { () throws(DiskError) in
            mount.disk.lastChange
        } failure: {
            file.discardPending(through: mount.disk.lastChange)
        } finish: { through in
            file.makeDurable(through: through)
        }
    }

    func writeDurably(_ bytes: UnsafeRawBufferPointer, at offset: Int, for observer: any DurableWriteObserver) {
        let copy = [UInt8](bytes)
        let thread = SimulatedLoop(index: 0, lane: mount.process.diskLane, world: mount.world)
        SimulatedBackground(world: mount.world).run("durable write", on: thread) { [self] in
            do throws(DiskError) {
                try await writeDurably(copy, at: offset)
                observer.durableWriteEnded(nil)
            } catch {
                observer.durableWriteEnded(error)
            }
        }
    }

    private func writeDurably(_ bytes: [UInt8], at offset: Int) async throws(DiskError) {
        try checkOpen()
        require(access == .durable, "only a durable log file takes durable writes")
        require(!isWriting, "a log file takes one durable write at a time")
        guard offset >= 0, offset % 4_096 == 0, bytes.count % 4_096 == 0, offset <= byteCount - bytes.count else {
            throw .invalid(path)
        }
        guard !bytes.isEmpty else { return }
        isWriting = true
        defer { isWriting = false }
        _ = try await mount.perform("writeDurably", path) { () throws(DiskError) in
            let sequence: UInt64 = mount.disk.nextChange()
            file.write(bytes, at: offset, sequence: sequence)
            return sequence
        } failure: {
            // Part of the write may have reached the disk. Make that part durable now, so that a later crash cannot
            // replay it over a newer write to the same offset.
            let pages: Int = mount.disk.generator.below(bytes.count / 4_096)
            let sequence: UInt64 = mount.disk.nextChange()
            file.write(Array(bytes.prefix(pages * 4_096)), at: offset, sequence: sequence)
            file.makeDurable(only: sequence)
        } finish: { sequence in
            file.makeDurable(only: sequence)
        }
    }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        try checkOpen()
        return try await mount.perform("readLog", path) { () throws(DiskError) in
            guard count >= 0, offset >= 0 else { throw .invalid(path) }
            return file.content.bytes(min(count, max(0, byteCount - offset)), at: offset)
        }
    }

    func close() async {
        guard !isClosed else { return }
        isClosed = true
        if mount.process.hasEnded { await neverReturn() }
        mount.disk.closed(handleNumber)
    }

    private func checkOpen() throws(DiskError) {
        if isClosed { throw .closed(path: path) }
    }
}
