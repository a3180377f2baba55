import Environment
import Logging
import Synchronization

/// A bounded queue of audit log lines. All shards add to it, and loop 0 writes it to the files.
final class AuditQueue: Sendable {
    private struct State {
        var lines: [[UInt8]] = []
        /// The size of the queued lines plus those being written.
        var byteCount = 0
        var isWriting = false
        /// Set on close. From then on, a failed write is not retried.
        var isClosing = false
        var droppedCount = 0
        var dropLogLimiter = LogLimiter()
        /// Requests that wait for space.
        var spaceWaiters: [UnsafeContinuation<Void, Never>] = []
        /// Callers that wait for the queue to drain.
        var drainWaiters: [UnsafeContinuation<Void, Never>] = []
    }

    private let state = Mutex(State())
    private let files: AuditFiles
    private let host: Host
    private let log: Logger
    private let byteLimit: Int
    private let blocksWhenFull: Bool

    /// Lines are batched into writes of about this size.
    private static let blockByteCount = 1 << 20
    private static let retryInterval: Duration = .seconds(1)

    init(_ options: AuditOptions, _ files: AuditFiles, on host: Host, _ log: Logger) {
        self.files = files
        self.host = host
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

    private func enqueue(_ line: [UInt8], upTo limit: Int) -> Bool {
        let (isAccepted, startsWriter): (Bool, Bool) = state.withLock { state in
            guard state.byteCount < limit || state.isClosing else { return (false, false) }
            state.lines.append(line)
            state.byteCount += line.count
            defer { state.isWriting = true }
            return (true, !state.isWriting)
        }
        if startsWriter { host.background.run("audit log", on: host.loops[0]) { [self] in await write() } }
        return isAccepted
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
        while let lines = dequeueAll() {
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
    }

    /// Dequeues all lines. Returns nil if there are none; the next line added then starts a new writer.
    private func dequeueAll() -> [[UInt8]]? {
        let (lines, drainWaiters): ([[UInt8]], [UnsafeContinuation<Void, Never>]) = state.withLock { state in
            let lines: [[UInt8]] = exchange(&state.lines, with: [])
            guard lines.isEmpty else { return (lines, []) }
            state.isWriting = false
            return ([], exchange(&state.drainWaiters, with: []))
        }
        for continuation in drainWaiters { continuation.resume() }
        return lines.isEmpty ? nil : lines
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
            if state.withLock({ $0.isClosing }) { return false }
            do throws(CancellationError) {
                try await host.time.sleep(for: AuditQueue.retryInterval)
            } catch { return false }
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
        let spaceWaiters: [UnsafeContinuation<Void, Never>] = state.withLock { state in
            state.isClosing = true
            return exchange(&state.spaceWaiters, with: [])
        }
        for continuation in spaceWaiters { continuation.resume() }
        await withUnsafeContinuation { continuation in
            let isDone: Bool = state.withLock { state in
                if state.isWriting { state.drainWaiters.append(continuation) }
                return !state.isWriting
            }
            if isDone { continuation.resume() }
        }
        let files: AuditFiles = self.files
        await host.background.run("close the audit log", on: host.loops[0]) { await files.close() }.wait()
    }
}
