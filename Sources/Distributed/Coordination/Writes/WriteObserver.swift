/// Receives the outcome of a coordinated write. Called once, on the coordinating loop.
public protocol WriteObserver: AnyObject {
    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?)
    /// Reports a change, positive or negative, in the bytes that the coordinator holds for the observer's writes.
    func holds(byteCount: Int)
}

extension WriteObserver {
    public func holds(byteCount: Int) {}
}
