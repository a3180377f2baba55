import Environment

/// Runs background work as tasks on the given loop.
struct SystemBackground: Background {
    @discardableResult
    func run(
        _ name: StaticString, on loop: any Loop, _ work: @escaping @Sendable () async -> Void
    ) -> any BackgroundWork {
        let executor: any TaskExecutor = (loop as? SystemLoop)?.executor(for: name) ?? loop.taskExecutor
        return SystemWork(task: Task(executorPreference: executor) { await work() })
    }
}

private final class SystemWork: BackgroundWork {
    private let task: Task<Void, Never>

    init(task: Task<Void, Never>) {
        self.task = task
    }

    func cancel() {
        task.cancel()
    }

    func wait() async {
        await task.value
    }
}
