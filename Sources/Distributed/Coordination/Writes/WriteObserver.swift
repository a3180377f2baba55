/// Receives the outcome of a coordinated write. Called once, on the coordinating loop.
public protocol WriteObserver: AnyObject {
    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?)
    /// Reports a change, positive or negative, in the bytes that the coordinator holds for the observer's writes.
    func holds(byteCount: Int)
}

extension WriteObserver {
    public func holds(byteCount: Int) {}
}

/// The observer of a write whose outcome nothing depends on.
final class UnobservedWrite: WriteObserver {
    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {}
}
