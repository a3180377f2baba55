/// Whether a flush of a session's output is scheduled.
enum FlushState {
    case idle
    case scheduled
    /// The scheduled flush responds to a synced write. Other writes of that sync then skip the clock read.
    case scheduledAfterSync
}
