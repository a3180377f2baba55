extension Loop {
    /// Suspends a task of this loop. Cancellation does not shorten the pause.
    package func pause(nanoseconds: UInt64) async {
        let awaited: Awaited<Void> = Awaited()
        _ = schedule(after: .nanoseconds(nanoseconds)) { awaited.finish(()) }
        await awaited.wait()
    }
}
