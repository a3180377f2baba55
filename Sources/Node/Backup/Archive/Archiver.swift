import Archiving
package import Cluster
import Coordination
package import DataModel
import Environment
import Logging
import Primitives
import Storage

/// One node's progress with the archive of a schedule.
package struct ArchiveStatus: Sendable, Equatable {
    package let schedule: String
    package let intervalMicroseconds: Int64
    /// The age of the newest time that the node has archived.
    package let lagMicroseconds: Int64
    /// Why archiving is stalled; nil if it is not.
    package let failure: String?
}

/// Continuous archiving on one node: keeps an `ArchiveWriter` for each continuous schedule.
///
/// Callable from any loop. `Sendable` is unchecked because its state is used on loop 0 only.
package final class Archiver: @unchecked Sendable {
    private let context: BackupContext
    private let stopRecord: ArchiveStopRecord
    private let gate: SerialGate = SerialGate()
    private var writers: [ArchiveWriter] = []
    /// The writers of dropped schedules, until their final upload is done.
    private var finishing: [ArchiveWriter] = []
    private var appliedMetadata: ClusterMetadata?
    private var stoppedAtMicroseconds: [UUID: Int64] = [:]
    private var isUploading: Bool = false
    private var isStopped: Bool = false

    /// - Parameter directory: the node's metadata directory.
    package init(_ context: BackupContext, directory: String) {
        self.context = context
        self.stopRecord = ArchiveStopRecord(disk: context.host.disk, directory: directory)
    }

    /// Must be called before `follow`, and before the node accepts writes.
    package func start() async throws {
        let ends: [UUID: Int64] = try await stopRecord.consume(log: context.log)
        await exclusively { self.stoppedAtMicroseconds = ends }
    }

    /// Must be called with each version of the metadata, before the node applies it.
    package func follow(_ metadata: ClusterMetadata) async {
        await exclusively { await self.apply(metadata) }
    }

    /// Must be called after the clock is checked against the peers: a wrong clock would make a log claim the future.
    func beginUploads() async {
        await exclusively { [self] in
            isUploading = true
            for writer in writers { writer.start() }
        }
    }

    package func statuses() async -> [ArchiveStatus] {
        await context.host.loops[0].value { self.writers.map(\.status) }
    }

    /// Waits until a table's archives have recorded an import. If this node crashed, no other replica would record it.
    ///
    /// - Parameter start: when the import started, on the monotonic clock.
    /// - Returns: a warning for each archive that may lack the record.
    package func confirmImport(into table: TableDefinition, since start: UInt64) async throws -> [String] {
        let host: Host = context.host
        return try await LoopWork<[String], any Error>("archive an import", on: host.loops[0], of: host) { [self] in
            let end: UInt64 = host.time.monotonicNanoseconds
            var warnings: [String] = []
            for writer in writers where writer.schedule.scope.contains(table) {
                if try await writer.confirm(from: start, through: end) { continue }
                warnings.append(
                    "The archive of the backup schedule \(writer.schedule.name) has not recorded the import, so AS OF may "
                        + "lack the imported rows without showing a gap. Take a backup."
                        + (writer.status.failure.map { " Cause: \($0)" } ?? ""))
            }
            return warnings
        }.value()
    }

    /// Must be read on loop 0.
    var buffers: [ArchiveBuffer] { writers.map(\.buffer) }

    /// Uploads the remaining changes. Must be called once the node acknowledges no more writes.
    package func stop() async {
        await exclusively { [self] in
            isStopped = true
            for writer in writers { writer.finish() }
            for writer in writers + finishing { await writer.wait() }
            for writer in writers { stoppedAtMicroseconds[writer.id] = writer.finishedMicroseconds }
            await stopRecord.store(stoppedAtMicroseconds, log: context.log)
        }
    }

    private func exclusively(_ body: @escaping @Sendable () async -> Void) async {
        await context.host.background.run("control archiving", on: context.host.loops[0]) { [gate] in
            await gate.enter()
            defer { gate.leave() }
            await body()
        }.wait()
    }

    private func apply(_ metadata: ClusterMetadata) async {
        guard !isStopped, metadata.epoch > appliedMetadata?.epoch ?? 0 else { return }
        var schedules: [BackupSchedule] = writers.map(\.schedule)
        do {
            schedules = try metadata.schedules().filter(\.isContinuous)
        } catch {
            context.log.error("Cannot read the backup schedules", metadata: ["reason": "\(error)"])
        }
        let archiveIDs: [UUID] = schedules.map(\.archiveID)
        let dropped: [ArchiveWriter] = writers.filter { !archiveIDs.contains($0.id) }
        let added: [ArchiveWriter] = zip(schedules, archiveIDs).filter { _, id in !writers.contains { $0.id == id } }
            .map { makeWriter($0.0, metadata) }
        let isUnchanged: Bool =
            appliedMetadata?.schema.epoch == metadata.schema.epoch
            && appliedMetadata?.placementEpoch == metadata.placementEpoch
            && appliedMetadata?.access == metadata.access
        writers = writers.filter { archiveIDs.contains($0.id) } + added
        finishing += dropped
        for writer in writers {
            guard let schedule = schedules.first(where: { $0.archiveID == writer.id }) else { continue }
            if exchange(&writer.schedule, with: schedule).archiveIntervalMicroseconds
                != schedule.archiveIntervalMicroseconds
            {
                writer.buffer.due.signal()
            }
        }
        (appliedMetadata, stoppedAtMicroseconds) = (metadata, [:])
        for writer in isUnchanged ? added : writers + finishing { writer.follow(metadata) }
        if !added.isEmpty { await installTaps() }
        for writer in added where isUploading { writer.start() }
        for writer in dropped { retire(writer) }
    }

    private func makeWriter(_ schedule: BackupSchedule, _ metadata: ClusterMetadata) -> ArchiveWriter {
        var origin: ArchiveLog.Origin = isUploading ? .scheduled : .restarted
        var start: Int64 = context.now
        if let end = stoppedAtMicroseconds[schedule.archiveID],
            end <= start + ArchiveBuffer.clockToleranceMicroseconds / 2
        {
            (origin, start) = (.continued, end)
        } else if metadata.member(context.local) == nil {
            origin = .joined
        }
        return ArchiveWriter(schedule, cluster: metadata.clusterID, origin: origin, start: start, context)
    }

    /// The writer's buffer keeps being filled until its last drain, since its log claims all writes up to then.
    private func retire(_ writer: ArchiveWriter) {
        writer.finish()
        context.host.background.run("end an archive", on: context.host.loops[0]) { [self] in
            await writer.wait()
            await exclusively { [self] in
                finishing.removeAll { $0 === writer }
                await installTaps()
            }
        }
    }

    private func installTaps() async {
        let all: [ArchiveBuffer] = buffers + finishing.map(\.buffer)
        for replica in context.coordination.replica.shards {
            await replica.store.loop.value { [context] in
                replica.recorders.archives = all
                ArchiveTap.install(on: replica, context.coordination.services.truncations)
            }
        }
    }
}
