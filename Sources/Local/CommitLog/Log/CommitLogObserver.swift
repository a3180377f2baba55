/// Is notified, on any thread, when the commit log fails or runs out of space.
package protocol CommitLogObserver: AnyObject, Sendable {
    /// A nil reason means that the commit log accepts writes again.
    func logRejectsWrites(_ reason: StorageError?)

    /// A write or sync has failed. If the failure is final, writes are rejected until the next start.
    func logFailed(_ error: StorageError, isFinal: Bool)
}
