import CSystemCalls
import Glibc

/// A bounded thread pool for work that must not run on a loop: blocking calls such as file I/O, and long computations.
///
/// A thread starts when there is work and none is idle, and lives until the pool is shut down.
///
/// `Sendable` is unchecked because all state is accessed only with `lock` held.
package final class BlockingThreadPool: @unchecked Sendable {
    package enum Purpose: Sendable {
        case blockingCalls
        /// Network transfers of backups, which may block for minutes.
        case transfers
        /// CPU-bound work that runs at low priority.
        case lowPriorityWork
    }

    /// Wraps the closure, because storing one directly in an array allocates an extra box.
    private struct Job {
        let run: @Sendable () -> Void
    }

    private let purpose: Purpose
    private let lock: UnsafeMutablePointer<pthread_mutex_t>
    /// A semaphore, because signaling a condition variable can block on a previously woken thread that has no CPU yet.
    private let semaphore: UnsafeMutablePointer<sem_t>
    private let limit: Int
    private var jobs: [Job] = []
    private var nextJob = 0
    /// The number of sleeping threads that have not been woken.
    private var idleCount = 0
    private var threads: [pthread_t] = []
    private var isStopping = false

    package init(limit: Int, purpose: Purpose = .blockingCalls) {
        self.purpose = purpose
        self.limit = limit
        self.lock = .allocate(capacity: 1)
        self.semaphore = .allocate(capacity: 1)
        pthread_mutex_init(lock, nil)
        sem_init(semaphore, 0, 0)
    }

    deinit {
        sem_destroy(semaphore)
        pthread_mutex_destroy(lock)
        semaphore.deallocate()
        lock.deallocate()
    }

    package func run<Value: Sendable, Failure: Error>(
        _ body: @escaping @Sendable () throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let result: Result<Value, Failure> = await withUnsafeContinuation { continuation in
            submit { continuation.resume(returning: Result(catching: body)) }
        }
        return try result.get()
    }

    /// Runs `job` on a thread of the pool without waiting for it.
    func submit(_ job: @escaping @Sendable () -> Void) {
        pthread_mutex_lock(lock)
        var isQueued = false
        let hasIdleThread: Bool = idleCount > 0
        if !isStopping {
            jobs.append(Job(run: job))
            isQueued = true
            if hasIdleThread {
                idleCount -= 1
            } else if threads.count < limit {
                isQueued = startThread() || !threads.isEmpty
                if !isQueued { jobs.removeLast() }
            }
        }
        pthread_mutex_unlock(lock)
        // Wake the thread after unlocking, or it would immediately block on the lock.
        if hasIdleThread { sem_post(semaphore) }
        // If no thread is available, run the job on the caller's thread. That is slower, but loses no work.
        if !isQueued { job() }
    }

    /// Finishes the submitted jobs and stops the threads.
    func shutdown() async {
        let stoppingThreads: [pthread_t] = stop()
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            // Join on a separate thread, because a thread cannot join itself.
            let joiner = Joiner(threads: stoppingThreads) { continuation.resume() }
            if !joiner.start() { continuation.resume() }
        }
    }

    private func stop() -> [pthread_t] {
        pthread_mutex_lock(lock)
        defer { pthread_mutex_unlock(lock) }
        isStopping = true
        for _ in 0..<idleCount { sem_post(semaphore) }
        idleCount = 0
        let stoppingThreads: [pthread_t] = threads
        threads = []
        return stoppingThreads
    }

    /// Starts a thread, or returns false if the system cannot create one. The lock must be held.
    private func startThread() -> Bool {
        var thread = pthread_t()
        let context: UnsafeMutableRawPointer = Unmanaged.passRetained(self).toOpaque()
        let status: Int32 = pthread_create(
            &thread, nil,
            { context in
                guard let context else { return nil }
                let threads: BlockingThreadPool = Unmanaged<BlockingThreadPool>.fromOpaque(context).takeRetainedValue()
                switch threads.purpose {
                case .blockingCalls: martlet_name_thread("martlet-disk")
                case .transfers: martlet_name_thread("martlet-s3")
                case .lowPriorityWork:
                    martlet_name_thread("martlet-patient")
                    martlet_lower_priority()
                }
                threads.serve()
                return nil
            }, context)
        guard status == 0 else {
            Unmanaged<BlockingThreadPool>.fromOpaque(context).release()
            return false
        }
        threads.append(thread)
        return true
    }

    /// The main function of a pool thread.
    private func serve() {
        while let job = dequeueJob() { job.run() }
    }

    private func dequeueJob() -> Job? {
        pthread_mutex_lock(lock)
        defer { pthread_mutex_unlock(lock) }
        while nextJob == jobs.count {
            if isStopping { return nil }
            idleCount += 1
            pthread_mutex_unlock(lock)
            _ = retrying { sem_wait(semaphore) }
            pthread_mutex_lock(lock)
        }
        let job: Job = jobs[nextJob]
        nextJob += 1
        if nextJob == jobs.count || nextJob == 1_024 {
            jobs.removeFirst(nextJob)
            nextJob = 0
        }
        return job
    }
}

/// Joins threads on a dedicated thread.
private final class Joiner: Sendable {
    private let threads: [pthread_t]
    private let done: @Sendable () -> Void

    init(threads: [pthread_t], done: @escaping @Sendable () -> Void) {
        self.threads = threads
        self.done = done
    }

    func start() -> Bool {
        var thread = pthread_t()
        let context: UnsafeMutableRawPointer = Unmanaged.passRetained(self).toOpaque()
        let status: Int32 = pthread_create(
            &thread, nil,
            { context in
                guard let context else { return nil }
                Unmanaged<Joiner>.fromOpaque(context).takeRetainedValue().join()
                return nil
            }, context)
        if status == 0 {
            pthread_detach(thread)
        } else {
            Unmanaged<Joiner>.fromOpaque(context).release()
        }
        return status == 0
    }

    private func join() {
        for thread in threads { pthread_join(thread, nil) }
        done()
    }
}
