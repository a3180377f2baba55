import Environment

/// A batch of hints in flight.
///
/// `Sendable` is unchecked because all uses are on loop 0.
final class InFlightHintBatch: @unchecked Sendable {
    var isAcknowledged = false
    /// Nil until the batch is answered or has failed.
    var duration: Duration?
    var work: (any BackgroundWork)?
}

/// The in-flight batches of one hint file, in the order in which they were sent.
struct HintSendWindow {
    private let replicaFiles: ReplicaHintFiles
    private let file: HintFileName
    private let progressIntervalByteCount: Int
    private var batches: [(end: Int, byteCount: Int, growth: Int, inFlight: InFlightHintBatch)] = []
    private var byteCount: Int = 0
    /// It starts small and grows with each quick acknowledgment, so that a slow link or replica is not flooded.
    private(set) var windowByteCount: Int
    static let smallestByteCount: Int = 256 << 10
    /// A batch that takes longer halves the window, long before it would time out.
    private static let slowResponse: Duration = .seconds(1)
    private var acknowledgedOffset = 0
    private var savedOffset = 0
    private var hasFailed = false

    init(replicaFiles: ReplicaHintFiles, file: HintFileName, progressIntervalByteCount: Int, windowByteCount: Int) {
        self.windowByteCount = windowByteCount
        self.replicaFiles = replicaFiles
        self.file = file
        self.progressIntervalByteCount = progressIntervalByteCount
    }

    var hasResponse: Bool { batches.first?.inFlight.duration != nil }

    func hasRoom(for added: Int, limit: Int) -> Bool {
        batches.isEmpty || byteCount + added <= min(windowByteCount, limit)
    }

    mutating func add(end: Int, byteCount: Int, _ inFlight: InFlightHintBatch) {
        self.byteCount += byteCount
        // Only a batch that needed the window shows that it may grow.
        batches.append((end, byteCount, 2 * self.byteCount > windowByteCount ? 4 * byteCount : 0, inFlight))
    }

    /// Waits for the oldest batch, or for all. Returns false if any batch so far was not acknowledged. Progress stops
    /// before the first such batch.
    mutating func awaitResponses(all: Bool) async -> Bool {
        while !batches.isEmpty {
            let oldest = batches.removeFirst()
            await oldest.inFlight.work?.wait()
            let change: Int =
                oldest.inFlight.duration ?? .zero < HintSendWindow.slowResponse
                ? oldest.growth : -oldest.byteCount / 2
            windowByteCount = max(HintSendWindow.smallestByteCount, windowByteCount + change)
            byteCount -= oldest.byteCount
            if !oldest.inFlight.isAcknowledged { hasFailed = true }
            if !hasFailed {
                acknowledgedOffset = oldest.end
                let savesProgress: Bool = acknowledgedOffset - savedOffset >= progressIntervalByteCount
                if savesProgress { savedOffset = acknowledgedOffset }
                await replicaFiles.setDelivered(file, offset: acknowledgedOffset, savesProgress: savesProgress)
            }
            if !all { return !hasFailed }
        }
        if all, acknowledgedOffset > savedOffset {
            savedOffset = acknowledgedOffset
            await replicaFiles.saveProgress(file)
        }
        return !hasFailed
    }
}
