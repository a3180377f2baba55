/// The links of one loop that have unsent output, and whether a flush must be scheduled for them.
///
/// Hot: once per link and loop iteration. The two arrays swap, so it does not allocate once warm.
struct FlushQueue {
    private(set) var dirty: ContiguousArray<PeerLink> = []
    /// The links of the flush in progress. Links that become dirty meanwhile wait for the next one.
    private(set) var flushing: ContiguousArray<PeerLink> = []
    /// Whether input is being processed. A flush follows it, so none is scheduled.
    var isReading = false
    private var isScheduled = false
    private var isFlushing = false

    mutating func append(_ link: PeerLink) { dirty.append(link) }

    /// Returns false if a flush will follow anyway.
    mutating func schedule() -> Bool {
        guard !isReading, !isScheduled else { return false }
        isScheduled = true
        return true
    }

    mutating func scheduledFlushFired() { isScheduled = false }

    /// Moves the dirty links to `flushing`. Returns false if a flush is already in progress.
    mutating func beginFlush() -> Bool {
        guard !isFlushing else { return false }
        isFlushing = true
        swap(&dirty, &flushing)
        return true
    }

    mutating func endFlush() {
        flushing.removeAll(keepingCapacity: true)
        isFlushing = false
    }
}
