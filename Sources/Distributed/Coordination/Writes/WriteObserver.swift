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

/// Reports a success only once a crash of the coordinator cannot hide a missed write from repair: when all replicas have the
/// write, or its table is in the hint inventory (docs/decisions/convergence.md).
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class UnlistedWrite: WriteObserver, @unchecked Sendable {
    private let observer: any WriteObserver
    private var heldTag: UInt64?
    private var isReleased: Bool = false

    init(_ observer: any WriteObserver) { self.observer = observer }

    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        if isReleased || failure != nil { observer.coordinatedWriteEnded(tag, failure) } else { heldTag = tag }
    }

    func holds(byteCount: Int) { observer.holds(byteCount: byteCount) }

    func release() {
        isReleased = true
        if let tag = heldTag.take() { observer.coordinatedWriteEnded(tag, nil) }
    }
}
