import Cluster
import Environment
import Primitives
import Synchronization

/// Holds back the schedules and jobs that a node finds at startup, until it has seen all members or a minute has passed.
///
/// All nodes may be starting from disk images. Starting a job changes the metadata, and a majority of older images would
/// reuse the epochs that a later one has (docs/operating/disk-images.md).
final class RestartWait: Sendable {
    private let time: any TimeSource
    private let liveness: Liveness
    private let endNanoseconds: Mutex<UInt64>
    private let foundJobs: [UUID]

    init(_ found: ClusterMetadata?, _ liveness: Liveness, _ time: any TimeSource) {
        let timeout: UInt64 = UInt64(MetadataLog.Settings().latecomerTimeout / .nanoseconds(1))
        self.time = time
        self.liveness = liveness
        self.endNanoseconds = Mutex(found?.backupRecords.isEmpty == false ? time.monotonicNanoseconds &+ timeout : 0)
        // The supervisor reports jobs that cannot be read.
        self.foundJobs = (try? found?.openJobs())?.map(\.id) ?? []
    }

    func isOver(in metadata: ClusterMetadata) -> Bool {
        endNanoseconds.withLock { end in
            if metadata.survivors([]).allSatisfy({ liveness.isAlive($0) }) { end = 0 }
            return time.monotonicNanoseconds >= end
        }
    }

    func holdsBack(_ job: BackupJob, in metadata: ClusterMetadata) -> Bool {
        !isOver(in: metadata) && foundJobs.contains(job.id)
    }
}
