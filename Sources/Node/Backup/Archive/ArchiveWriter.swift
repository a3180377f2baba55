import AdminProtocol
import Archiving
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives
import Storage

/// Uploads this node's part of one schedule's archive.
///
///     ArchiveBuffer ─▶ segment and definitions ─▶ the archive log, which commits them
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class ArchiveWriter: @unchecked Sendable {
    private struct Definitions {
        var version: ArchiveLog.Version
        let catalog: [UInt8]
        let placement: [UInt8]
    }

    var schedule: BackupSchedule
    let id: UUID
    let buffer: ArchiveBuffer
    private let context: BackupContext
    private let cluster: UUID
    private var repository: BackupRepository?
    private let merger: SegmentMerger
    private var log: ArchiveLog?
    /// The origin of the next log.
    private var origin: ArchiveLog.Origin
    /// When the writer took over from a clean stop; nil from its first upload on.
    private var resumedMicroseconds: Int64?
    /// The time up to which the buffer has been drained.
    private var drainedThroughMicroseconds: Int64
    /// The wall and monotonic clock readings at the last drain.
    private var lastDrainTime: (microseconds: Int64, nanoseconds: UInt64)
    /// The version at the last drain, and all later ones.
    private var definitions: [Definitions] = []
    private var definitionsLostFrom: Int64 = .max
    /// Why the current metadata cannot be archived.
    private var metadataFault: String?
    /// The definitions already stored in the current log's folder.
    private var storedDigests: Set<UUID> = []
    private var archivedNanoseconds: UInt64
    /// When changes were last dropped.
    private var gapNanoseconds: UInt64 = 0
    private var failure: String?
    private var isFinishing: Bool = false
    private var work: (any BackgroundWork)?
    /// Set once the writer has finished and everything up to this time is in the destination.
    private(set) var finishedMicroseconds: Int64?

    private static let definitionByteLimit: Int = 16 << 20
    private static let finishTimeout: Duration = .seconds(10)

    init(_ schedule: BackupSchedule, cluster: UUID, origin: ArchiveLog.Origin, start: Int64, _ context: BackupContext) {
        self.schedule = schedule
        self.id = schedule.archiveID
        self.buffer = ArchiveBuffer(
            context.engine.slices, clock: context.coordination.services.clock.data)
        self.context = context
        self.cluster = cluster
        self.merger = SegmentMerger(context)
        self.origin = origin
        self.resumedMicroseconds = origin == .continued ? context.now : nil
        self.drainedThroughMicroseconds = start
        self.lastDrainTime = (context.now, context.host.time.monotonicNanoseconds)
        self.archivedNanoseconds = lastDrainTime.nanoseconds
    }

    var status: ArchiveStatus {
        // A drained node applies no more writes, so it has no lag after its final upload.
        let lag: UInt64 =
            finishedMicroseconds == nil ? context.host.time.monotonicNanoseconds &- archivedNanoseconds : 0
        return ArchiveStatus(
            schedule: schedule.name, intervalMicroseconds: schedule.archiveIntervalMicroseconds,
            lagMicroseconds: Int64(lag / 1_000), failure: failure)
    }

    func follow(_ metadata: ClusterMetadata) {
        let catalog: BackupCatalog = BackupCatalog(of: metadata, scope: schedule.scope)
        buffer.setTables(Set(catalog.tables.map(\.id)))
        let placement: [UInt8]
        do {
            placement = try ArchivePlacement(of: catalog, in: metadata).bytes
            metadataFault = nil
        } catch {
            metadataFault = "The replicas of the \(schedule.scope) cannot be determined: \(error)"
            definitionsLostFrom = min(definitionsLostFrom, context.now)
            return
        }
        let encoded: [UInt8] = catalog.encoded()
        if let last = definitions.last, last.catalog == encoded, last.placement == placement { return }
        let byteCount: Int = definitions.dropFirst().reduce(0) { $0 + $1.catalog.count + $1.placement.count }
        if byteCount > ArchiveWriter.definitionByteLimit {
            definitionsLostFrom = min(definitionsLostFrom, definitions.removeLast().version.microseconds)
        }
        let version: ArchiveLog.Version = ArchiveLog.Version(
            microseconds: max(context.now, drainedThroughMicroseconds + 1), epoch: Int(clamping: metadata.epoch),
            catalog: ArchiveKeys.digest(encoded), placement: ArchiveKeys.digest(placement))
        definitions.append(Definitions(version: version, catalog: encoded, placement: placement))
        buffer.due.signal()
    }

    /// Starts uploading. Called once all shards write to the buffer.
    func start() {
        if origin != .continued { drainedThroughMicroseconds = context.now }
        let loop: any Loop = context.host.loops[0]

        buffer.due.signal()
        work = context.host.background.run("archive writes", on: loop) { [self] in
            var timer: (any LoopTimer)?
            defer { timer?.cancel() }
            while true {
                await buffer.due.wait()
                timer?.cancel()
                // The other half of the interval is left for the upload.
                timer = loop.schedule(after: .microseconds(schedule.archiveIntervalMicroseconds / 2)) { [buffer] in
                    buffer.due.signal()
                }
                let isLast: Bool = isFinishing
                do throws(CancellationError) { try await flush() } catch { return }
                guard isLast else { continue }
                if origin == .continued { finishedMicroseconds = drainedThroughMicroseconds }
                return
            }
        }
    }

    /// Waits for the upload of all changes between two monotonic times, until `finishTimeout` after the second.
    ///
    /// - Returns: false if the destination may lack some of them.
    func confirm(from start: UInt64, through end: UInt64) async throws(CancellationError) -> Bool {
        let time: any TimeSource = context.host.time
        while gapNanoseconds < start {
            if archivedNanoseconds > end { return true }
            if .nanoseconds(time.monotonicNanoseconds &- end) > ArchiveWriter.finishTimeout { break }
            buffer.due.signal()
            try await time.sleep(for: .milliseconds(100))
        }
        return false
    }

    /// Starts the final upload, which is cancelled after `finishTimeout`.
    func finish() {
        guard !isFinishing, let work else { return }
        isFinishing = true
        buffer.due.signal()
        _ = context.host.loops[0].schedule(after: ArchiveWriter.finishTimeout) { work.cancel() }
    }

    func wait() async {
        await work?.wait()
        await merger.tasks.stop()
    }

    private func flush() async throws(CancellationError) {
        let (now, nanoseconds): (Int64, UInt64) = (context.now, context.host.time.monotonicNanoseconds)
        var gapReason: String? = clockFault(now, nanoseconds)
        let after: Int64 = drainedThroughMicroseconds
        drainedThroughMicroseconds = gapReason == nil ? max(now, after + 1) : now
        lastDrainTime = (now, nanoseconds)
        var batch: ArchiveBuffer.Batch = buffer.drain(through: drainedThroughMicroseconds)
        let byteCount: Int = batch.blocks.reduce(0) { $0 + $1.count }
        defer { buffer.release(byteCount) }
        let versions: [Definitions] = definitions
        var lostFrom: Int64 = min(batch.lostFrom, definitionsLostFrom)
        #if PLANTS
        if InjectedBug.isEnabled(.archiveHidesGap) { lostFrom = .max }
        #endif
        definitions = definitions.suffix(1)
        definitionsLostFrom = metadataFault == nil ? .max : drainedThroughMicroseconds
        if batch.latest > context.now + ArchiveBuffer.clockToleranceMicroseconds {
            gapReason = gapReason ?? "clock was set back"
        }
        if let gapReason {
            for index in definitions.indices { definitions[index].version.microseconds = now }
            return recordGap(.clock, "The node's \(gapReason), so its writes cannot be dated.")
        }
        if case let through = min(drainedThroughMicroseconds, lostFrom - 1), through > after {
            try await upload(&batch, versions, after: after, through: through)
        }
        guard lostFrom == .max else {
            return recordGap(.overflow, metadataFault ?? "Writes were dropped because the archive buffer was full.")
        }
        if failure != nil { context.log.notice("Archiving has resumed", metadata: ["schedule": "\(schedule.name)"]) }
        (archivedNanoseconds, failure) = (nanoseconds, nil)
    }

    /// Returns why the times since the last drain cannot be trusted. NTP slews a clock by less than 0.1%.
    private func clockFault(_ now: Int64, _ nanoseconds: UInt64) -> String? {
        let elapsed: Int64 = Int64((nanoseconds &- lastDrainTime.nanoseconds) / 1_000)
        let step: Int64 = abs(now - lastDrainTime.microseconds - elapsed)
        if step > ArchiveBuffer.clockToleranceMicroseconds + elapsed / 1_000 { return "clock was set" }
        return context.coordination.services.clock.data.skew.fault
    }

    private func upload(
        _ batch: inout ArchiveBuffer.Batch, _ versions: [Definitions], after: Int64, through: Int64
    ) async throws(CancellationError) {
        var start: Int64 = after
        // A disk image has the record of a clean stop from which the original has already continued.
        if let resumed = resumedMicroseconds.take(), origin == .continued, try await hasLog(from: after) {
            (origin, start) = (.restarted, max(after, min(resumed, through - 1)))
        }
        if log?.intervalMicroseconds != schedule.archiveIntervalMicroseconds { log = nil }
        var next: ArchiveLog = log ?? beginLog(after: start)
        next.versions += versions.map(\.version).filter { $0.epoch > next.versions.last?.epoch ?? 0 }
        next.events += batch.events
        next.end = through
        let key: String = next.keys.segment(after: next.segmentsEnd, through: through)
        var segment: [UInt8]?
        if !batch.blocks.isEmpty {
            segment = await ArchiveSegment.encode(&batch.blocks, key: key)
            next.segmentsEnd = through
        }
        let stored: StoredObject? = segment.map { StoredObject(key: key, byteCount: $0.count) }
        try await retryUntilUploaded { repository in
            if let segment { try await repository.put(key, segment) }
            segment = nil
            for entry in versions {
                for (digest, bytes) in [
                    (entry.version.catalog, entry.catalog), (entry.version.placement, entry.placement),
                ]
                where !storedDigests.contains(digest) {
                    try await repository.put(next.keys.definition(digest), bytes)
                    storedDigests.insert(digest)
                }
            }
            try await repository.put(next.keys.log, document: next)
        }
        if let stored, let repository, !isFinishing { merger.add(stored, of: next.keys, in: repository) }
        (log, origin) = (next.isFull ? nil : next, .continued)
    }

    /// Whether the destination has a log of this node that starts at or after a time.
    private func hasLog(from start: Int64) async throws(CancellationError) -> Bool {
        let folder: String = "\(ArchiveKeys.logs)\(cluster)/\(id)/\(context.local)/"
        var objects: [StoredObject] = []
        try await retryUntilUploaded { objects = try await $0.list(folder) }
        return objects.contains { ArchiveKeys($0.key)?.start ?? .min >= start }
    }

    private func beginLog(after start: Int64) -> ArchiveLog {
        storedDigests = []
        return ArchiveLog(
            keys: ArchiveKeys(
                cluster: cluster, archive: id, node: context.local, start: start, unique: context.newID()),
            schedule: schedule.name, scheduleCreatedMicroseconds: schedule.createdMicroseconds, scope: schedule.scope,
            intervalMicroseconds: schedule.archiveIntervalMicroseconds,
            address: context.name(of: context.local), origin: origin, end: start, segmentsEnd: start)
    }

    /// Retries an upload until it succeeds or is cancelled.
    private func retryUntilUploaded(_ body: (BackupRepository) async throws -> Void) async throws(CancellationError) {
        while true {
            do {
                if repository == nil {
                    let opened: BackupRepository = try await context.destinations.open(schedule.destination)
                    // A node that has joined without the key would archive plaintext, or what no other node can read.
                    try await opened.requireKeys(of: cluster)
                    repository = opened
                }
                if let repository {
                    try await requireMarker(in: repository)
                    return try await body(repository)
                }
            } catch {
                recordFailure("\(BackupError(error))")
                // The log may expire during a long outage.
                storedDigests = []
            }
            try await context.host.time.sleep(for: .seconds(1))
        }
    }

    private func requireMarker(in repository: BackupRepository) async throws {
        guard schedule.hasMarker else { return }
        do { _ = try await repository.get(BackupLayout(cluster: cluster).marker, 1) } catch ObjectStoreError.notFound(
            let key)
        {
            throw BackupError.unavailable(
                "\(repository.url) lacks \(key). Mount the directory; if it was emptied, take a backup.")
        }
    }

    private func recordGap(_ cause: ArchiveLog.Origin, _ reason: String) {
        if origin != cause {
            context.log.warning(
                "This node's archive has a gap; SHOW BACKUPS tells whether other replicas cover it",
                metadata: ["schedule": "\(schedule.name)", "reason": "\(reason)"])
        }
        (log, origin, failure) = (nil, cause, reason)
        gapNanoseconds = context.host.time.monotonicNanoseconds
    }

    private func recordFailure(_ reason: String) {
        if failure == nil {
            context.log.warning(
                "Cannot upload to the archive; retrying",
                metadata: ["schedule": "\(schedule.name)", "reason": "\(reason)"])
        }
        failure = reason
    }
}
