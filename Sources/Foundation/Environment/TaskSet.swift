import Synchronization

/// The background tasks and jobs of one component, at most one for each name and key. Safe to use from any loop.
///
/// Starting a task that is running makes it run once more after its end, so work that arrives while it ends is not lost.
package final class TaskSet: Sendable {
    private typealias Launch = @Sendable (_ ended: @escaping @Sendable () -> Void) -> any BackgroundWork

    private struct Entry {
        let name: String
        let key: String
        let work: any BackgroundWork
        var next: Launch?
    }

    private let host: Host
    private let state = Mutex<(entries: [Entry], isClosed: Bool)>(([], false))

    package init(_ host: Host) { self.host = host }

    package var isClosed: Bool { state.withLock(\.isClosed) }
    package var count: Int { state.withLock(\.entries.count) }

    package func contains(_ name: String) -> Bool { state.withLock { $0.entries.contains { $0.name == name } } }

    package func job(_ key: String) -> Job? { state.withLock { $0.entries.first { $0.key == key }?.work as? Job } }

    /// - Parameter loop: loop 0 by default.
    package func start(
        _ name: StaticString, key: String = "", on loop: (any Loop)? = nil, _ body: @escaping @Sendable () async -> Void
    ) {
        add(name.description, key) { [host] ended in
            host.background.run(name, on: loop ?? host.loops[0]) {
                await body()
                ended()
            }
        }
    }

    /// Starts a task that operators can see.
    package func startJob(
        _ kind: String, of subject: String, key: String, _ body: @escaping @Sendable (Job) async -> Void
    ) {
        add(kind, key) { [host] ended in
            host.startJob(kind, of: subject) { job in
                await body(job)
                ended()
            }
        }
    }

    /// Runs `step` on loop 0 after each `interval`.
    package func periodically(
        _ name: StaticString, key: String = "", every interval: Duration, _ step: @escaping @Sendable () async -> Void
    ) {
        start(name, key: key) { [time = host.time] in while await time.tick(interval) { await step() } }
    }

    package func cancel(where isChosen: (_ key: String) -> Bool) {
        let chosen: [any BackgroundWork] = state.withLock { state in
            let indexes: [Int] = state.entries.indices.filter { isChosen(state.entries[$0].key) }
            for index in indexes { state.entries[index].next = nil }
            return indexes.map { state.entries[$0].work }
        }
        for work in chosen { work.cancel() }
    }

    /// Cancels all tasks, and starts no more.
    package func close() {
        state.withLock { $0.isClosed = true }
        cancel { _ in true }
    }

    /// Closes the set, and waits for its tasks.
    package func stop() async {
        close()
        await wait()
    }

    /// Waits until no task is left.
    package func wait() async {
        while let work = state.withLock({ $0.entries.first?.work }) { await work.wait() }
    }

    private func add(_ name: String, _ key: String, _ launch: @escaping Launch) {
        state.withLock { state in
            if state.isClosed { return }
            guard let index = state.entries.firstIndex(where: { $0.name == name && $0.key == key }) else {
                return state.entries.append(entry(name, key, launch))
            }
            state.entries[index].next = launch
        }
    }

    private func entry(_ name: String, _ key: String, _ launch: Launch) -> Entry {
        let work: any BackgroundWork = launch { [self] in
            state.withLock { state in
                guard let index = state.entries.firstIndex(where: { $0.name == name && $0.key == key }),
                    let next = state.entries.remove(at: index).next, !state.isClosed
                else { return }
                state.entries.append(entry(name, key, next))
            }
        }
        return Entry(name: name, key: key, work: work)
    }
}
