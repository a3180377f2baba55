import CSystemCalls
import Environment
import Glibc

/// A fixed pool of threads for what must not run on a loop: calls that block, such as those for files, and long sums.
///
/// A thread starts when there is work and none is idle, and stays until the pool is shut down.
///
/// `Sendable` is unchecked because all state is only touched with `lock` held.
package final class BlockingThreads: @unchecked Sendable {
    package enum Purpose: Sendable {
        case blockingCalls
        /// Network transfers of backups, which may block for minutes.
        case transfers
        /// Work that keeps a processor busy, and may wait for everything else.
        case patientWork
    }

    /// A closure that is put into an array as it is gets a box of its own.
    private struct Job {
        let run: @Sendable () -> Void
    }

    private let purpose: Purpose
    private let lock: UnsafeMutablePointer<pthread_mutex_t>
    /// Not a condition: whoever signals one may have to wait for a thread that was woken before and has no processor yet.
    private let work: UnsafeMutablePointer<sem_t>
    private let limit: Int
    private var jobs: [Job] = []
    private var nextJob = 0
    /// Threads that sleep, and that nobody has woken.
    private var idleCount = 0
    private var threads: [pthread_t] = []
    private var isStopping = false

    package init(limit: Int, purpose: Purpose = .blockingCalls) {
        self.purpose = purpose
        self.limit = limit
        self.lock = .allocate(capacity: 1)
        self.work = .allocate(capacity: 1)
        pthread_mutex_init(lock, nil)
        sem_init(work, 0, 0)
    }

    deinit {
        sem_destroy(work)
        pthread_mutex_destroy(lock)
        work.deallocate()
        lock.deallocate()
    }

    /// Runs `body` on a thread of the pool.
    package func run<Value: Sendable, Failure: Error>(
        _ body: @escaping @Sendable () throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let result: Result<Value, Failure> = await withUnsafeContinuation { continuation in
            submit { continuation.resume(returning: Result(catching: body)) }
        }
        return try result.get()
    }

    /// Runs `job` on a thread of the pool; nobody waits for it.
    func submit(_ job: @escaping @Sendable () -> Void) {
        pthread_mutex_lock(lock)
        var isTaken = false
        let wakes: Bool = idleCount > 0
        if !isStopping {
            jobs.append(Job(run: job))
            isTaken = true
            if wakes {
                idleCount -= 1
            } else if threads.count < limit {
                isTaken = startThread() || !threads.isEmpty
                if !isTaken { jobs.removeLast() }
            }
        }
        pthread_mutex_unlock(lock)
        // Woken before the lock is free, a thread would go to sleep again for that.
        if wakes { sem_post(work) }
        // With no thread to be had the caller waits: slower, and nothing is lost.
        if !isTaken { job() }
    }

    /// Finishes what was submitted and ends the threads.
    func shutdown() async {
        let ending: [pthread_t] = stop()
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            // A thread that cannot join itself does the waiting.
            let joiner = Joiner(threads: ending) { continuation.resume() }
            if !joiner.start() { continuation.resume() }
        }
    }

    private func stop() -> [pthread_t] {
        pthread_mutex_lock(lock)
        defer { pthread_mutex_unlock(lock) }
        isStopping = true
        for _ in 0..<idleCount { sem_post(work) }
        idleCount = 0
        let ending: [pthread_t] = threads
        threads = []
        return ending
    }

    /// With the lock held. False when the system has no thread to give.
    private func startThread() -> Bool {
        var thread = pthread_t()
        let context: UnsafeMutableRawPointer = Unmanaged.passRetained(self).toOpaque()
        let status: Int32 = pthread_create(
            &thread, nil,
            { context in
                guard let context else { return nil }
                let threads: BlockingThreads = Unmanaged<BlockingThreads>.fromOpaque(context).takeRetainedValue()
                switch threads.purpose {
                case .blockingCalls: martlet_name_thread("martlet-disk")
                case .transfers: martlet_name_thread("martlet-s3")
                case .patientWork:
                    martlet_name_thread("martlet-patient")
                    martlet_lower_priority()
                }
                threads.serve()
                return nil
            }, context)
        guard status == 0 else {
            Unmanaged<BlockingThreads>.fromOpaque(context).release()
            return false
        }
        threads.append(thread)
        return true
    }

    /// The life of one thread.
    private func serve() {
        while let job = takeJob() { job.run() }
    }

    private func takeJob() -> Job? {
        pthread_mutex_lock(lock)
        defer { pthread_mutex_unlock(lock) }
        while nextJob == jobs.count {
            if isStopping { return nil }
            idleCount += 1
            pthread_mutex_unlock(lock)
            _ = retrying { sem_wait(work) }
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

/// Waits for threads to end, on a thread of its own.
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
