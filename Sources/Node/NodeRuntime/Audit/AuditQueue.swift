import Environment
import Logging
import Synchronization

/// A bounded queue of audit log lines. All shards add to it, and loop 0 writes it to the files.
final class AuditQueue: Sendable {
    private struct State {
        var lines: [[UInt8]] = []
        /// The size of the queued lines plus those being written.
        var byteCount = 0
        /// Set on close. From then on, a failed write is not retried.
        var isClosing = false
        var droppedCount = 0
        var dropLogLimiter = LogLimiter()
        /// Requests that wait for space.
        var spaceWaiters: [UnsafeContinuation<Void, Never>] = []
    }

    private let state = Mutex(State())
    private let files: AuditFiles
    private let host: Host
    private let tasks: TaskSet
    private let log: Logger
    private let byteLimit: Int
    private let blocksWhenFull: Bool

    /// Lines are batched into writes of about this size.
    private static let blockByteCount = 1 << 20
    private static let retryInterval: Duration = .seconds(1)

    init(_ options: AuditOptions, _ files: AuditFiles, on host: Host, _ log: Logger) {
        self.files = files
        (self.host, tasks) = (host, TaskSet(host))
        self.log = log
        self.byteLimit = options.queueByteLimit
        self.blocksWhenFull = options.blocksWhenFull
    }

    /// The number of lines lost because the queue was full or the disk failed.
    var droppedCount: Int { state.withLock { $0.droppedCount } }

    /// Enqueues a line. If the queue is full, waits for space or drops the line, depending on the options.
    func add(_ line: [UInt8]) async {
        while !enqueue(line, upTo: byteLimit) {
            guard blocksWhenFull else { return drop(1) }
            await withUnsafeContinuation { continuation in
                let mayProceed: Bool = state.withLock { state in
                    if state.byteCount < byteLimit || state.isClosing { return true }
                    state.spaceWaiters.append(continuation)
                    return false
                }
                if mayProceed { continuation.resume() }
            }
        }
    }

    /// Enqueues a line for a caller that cannot wait. In blocking mode such lines may fill twice the limit.
    func addWithoutWaiting(_ line: [UInt8]) {
        if !enqueue(line, upTo: blocksWhenFull ? 2 * byteLimit : byteLimit) { drop(1) }
    }

    var mustWait: Bool { blocksWhenFull && state.withLock { $0.byteCount >= byteLimit && !$0.isClosing } }

    /// Enqueues the line of a request that has begun while `mustWait` was false. The requests in flight bound such lines.
    func addAdmitted(_ line: [UInt8]) {
        if !enqueue(line, upTo: blocksWhenFull ? .max : byteLimit) { drop(1) }
    }

    private func enqueue(_ line: [UInt8], upTo limit: Int) -> Bool {
        state.withLock { state in
            guard state.byteCount < limit || state.isClosing else { return false }
            state.lines.append(line)
            state.byteCount += line.count
            if state.lines.count == 1 { tasks.start("audit log") { await self.write() } }
            return true
        }
    }

    private func drop(_ count: Int) {
        let now: UInt64 = host.time.monotonicNanoseconds
        let (shouldLog, total): (Bool, Int) = state.withLock { state in
            state.droppedCount += count
            return (state.dropLogLimiter.admits(now) != nil, state.droppedCount)
        }
        if shouldLog { log.error("Dropped audit log entries", metadata: ["dropped": "\(total)"]) }
    }

    private func write() async {
        let lines: [[UInt8]] = state.withLock { exchange(&$0.lines, with: []) }
        var block: [UInt8] = []
        var count = 0
        for (index, line) in lines.enumerated() {
            block += line
            count += 1
            if block.count < AuditQueue.blockByteCount, index + 1 < lines.count { continue }
            if await !store(block) { drop(count) }
            release(block.count)
            block.removeAll(keepingCapacity: true)
            count = 0
        }
    }

    /// Retries the write until it succeeds. Returns false if the log is closed first.
    private func store(_ block: [UInt8]) async -> Bool {
        var hasFailed = false
        while true {
            do throws(DiskError) {
                try await files.append(block, at: host.time.wallMicroseconds)
                if hasFailed { log.notice("Writing to the audit log has resumed") }
                return true
            } catch {
                if !hasFailed {
                    log.error("Cannot write the audit log; retrying", metadata: ["reason": "\(error)"])
                }
                hasFailed = true
            }
            guard !state.withLock(\.isClosing), await host.time.tick(AuditQueue.retryInterval) else { return false }
        }
    }

    private func release(_ byteCount: Int) {
        let spaceWaiters: [UnsafeContinuation<Void, Never>] = state.withLock { state in
            state.byteCount -= byteCount
            guard state.byteCount < byteLimit || state.isClosing else { return [] }
            return exchange(&state.spaceWaiters, with: [])
        }
        for continuation in spaceWaiters { continuation.resume() }
    }

    /// Wakes all blocked requests, writes the queued lines and closes the files.
    func close() async {
        state.withLock { $0.isClosing = true }
        release(0)
        await tasks.wait()
        await host.background.run("close the audit log", on: host.loops[0]) { [files] in await files.close() }.wait()
    }
}
