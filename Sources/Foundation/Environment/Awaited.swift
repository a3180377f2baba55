/// A one-shot result that a task can wait for. The first result wins, and later ones are ignored.
///
/// Confined to one loop, so it needs no lock. Response collectors subclass it and add only their counting.
///
/// `Sendable` is unchecked because every use is on the waiter's loop.
open class Awaited<End>: @unchecked Sendable {
    private var waiter: UnsafeContinuation<Void, Never>?
    /// Nil until `finish` is called.
    public private(set) final var end: End?

    public init() {}

    public final func finish(_ end: End) {
        guard self.end == nil else { return }
        self.end = end
        waiter?.resume()
        waiter = nil
    }

    /// Waits for the result. Only one task may wait at a time.
    public final func wait() async -> End {
        while true {
            if let end { return end }
            await withUnsafeContinuation { waiter = $0 }
        }
    }
}
