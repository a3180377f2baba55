package import Environment
package import Primitives

/// A deterministic simulation of machines with disks, clocks and a network, on one thread and in virtual time.
///
///     let world = SimulatedWorld(seed: 42)
///     let machine = world.makeHost(name: "a", loopCount: 2)
///     let names = try world.run { try await machine.host.disk.list("/") }
///
/// Jobs run in lanes. The seed picks the next lane among those with a ready job; if there is none, time jumps to the
/// next timer. The same seed and program produce the same `traceHash` on every run. Code in a world must not use
/// `Task { }`, `Task.sleep` or anything else that leaves the world's executors.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time: the one that calls
/// `run`.
package final class SimulatedWorld: @unchecked Sendable {
    package let seed: UInt64
    /// Virtual time since the world began.
    package private(set) var nowNanoseconds: UInt64 = 0
    package private(set) var stepCount = 0
    /// The maximum number of jobs in one call to `run`, so that an infinite loop fails instead of hanging.
    package var stepLimit = 200_000_000
    package private(set) var network: SimulatedNetwork
    package let objects: SimulatedObjects
    package private(set) var machines: [SimulatedMachine] = []
    /// The names of the machines crashed by `SimulatedDisk.crashAfterOperation`, in order.
    package internal(set) var crashedMachineNames: [String] = []

    private var schedulingGenerator: SeededGenerator
    private var rootGenerator: SeededGenerator
    private var trace: TraceHash
    private var ready: [Lane] = []
    private var timers = TimerHeap()
    private var timerSequence: UInt64 = 0
    private var laneCount = 0
    private(set) var currentLane: Lane?
    private var isRunning = false
    private var mainLane: Lane?

    package init(seed: UInt64) {
        self.seed = seed
        self.rootGenerator = SeededGenerator(seed: seed)
        self.schedulingGenerator = rootGenerator.split()
        self.trace = TraceHash(seed: seed)
        self.objects = SimulatedObjects(seed: seed)
        self.network = SimulatedNetwork(generator: rootGenerator.split())
    }

    /// A digest of the history so far: the order of jobs, their times, and what disks and networks did.
    package var traceHash: UInt64 { trace.value }

    /// Receives the name of each background task that a machine starts.
    package var taskObserver: ((StaticString) -> Void)?

    /// Adds a string to the history.
    package func record(_ text: String) {
        trace.mix(text)
    }

    /// Adds an operation on a file to the history.
    func record(_ operation: StaticString, _ path: String) {
        operation.withUTF8Buffer { trace.mix(UnsafeRawBufferPointer($0)) }
        trace.mix(path)
    }

    /// Adds a number to the history.
    package func record(_ number: Int) {
        trace.mix(number)
    }

    /// Returns a generator determined by the seed and by the number of generators created before it.
    package func makeGenerator() -> SeededGenerator {
        rootGenerator.split()
    }

    /// Adds a machine. Without an address it gets 10.0.0.1, 10.0.0.2 and so on.
    package func makeHost(name: String, loopCount: Int = 1, address: [UInt8]? = nil) -> SimulatedMachine {
        let number: Int = machines.count + 1
        let low = UInt8(truncatingIfNeeded: number)
        let high = UInt8(truncatingIfNeeded: number >> 8)
        let machine = SimulatedMachine(
            world: self, number: number, name: name, loopCount: loopCount, host: address ?? [10, 0, high, low])
        machines.append(machine)
        return machine
    }

    /// Frees the contents of all disks once the simulation is over. Swift cannot destroy a suspended task, so those of the
    /// processes keep the world itself alive.
    package func releaseDisks() {
        for disk in machines.map(\.disk) {
            disk.root.releaseContents()
            for handle in disk.openPaths { handle.file.replaceContents([]) }
        }
    }

    // MARK: Driving

    /// Runs the simulation until `body` returns.
    ///
    /// - Parameters:
    ///   - loop: where `body` runs. Nil means a lane outside all machines.
    ///   - timeLimit: the limit in virtual time.
    /// - Throws: the error of `body`, or a `SimulationFailure` if it cannot make progress.
    package func run<Value: Sendable>(
        on loop: (any Loop)? = nil, timeLimit: Duration = .seconds(86_400),
        _ body: @escaping @Sendable () async throws -> Value
    ) throws -> Value {
        let outcome = Outcome<Value>()
        let formerCrashCount: Int = crashedMachineNames.count
        let executor: any TaskExecutor = loop?.taskExecutor ?? outsideLane
        Task(executorPreference: executor, priority: .medium) {
            do { outcome.result = .success(try await body()) } catch { outcome.result = .failure(error) }
        }
        let end: UInt64 = nowNanoseconds &+ timeLimit.wholeNanoseconds
        try drive { outcome.result != nil || self.nowNanoseconds > end }
        if let result = outcome.result { return try result.get() }
        if nowNanoseconds > end { throw SimulationFailure.timeLimitReached(world: description) }
        if crashedMachineNames.count > formerCrashCount, let name = crashedMachineNames.last {
            throw SimulationFailure.crashed(machine: name)
        }
        throw SimulationFailure.deadlock(world: description)
    }

    /// Runs all jobs due in the next `duration` of virtual time, and advances the clock by that duration.
    package func run(for duration: Duration) throws {
        let end: UInt64 = nowNanoseconds &+ duration.wholeNanoseconds
        try drive { self.ready.isEmpty && (self.nextDueNanoseconds ?? .max) > end }
        nowNanoseconds = max(nowNanoseconds, end)
    }

    /// Runs until `condition` holds. It is checked before every job.
    package func run(until condition: () -> Bool) throws {
        try drive(until: condition)
        if !condition() { throw SimulationFailure.deadlock(world: description) }
    }

    /// Runs until nothing is left to do, timers included.
    package func runUntilIdle() throws {
        try drive { false }
    }

    /// Identifies this point of the run in error messages, so that it can be reproduced.
    package var description: String {
        "seed \(seed), \(stepCount) jobs, \(nowNanoseconds) ns, \(ready.count) lanes ready"
    }

    private func drive(until isDone: () -> Bool) throws {
        require(!isRunning, "a world is driven by one caller at a time")
        isRunning = true
        defer { isRunning = false }
        let lastStep: Int = stepCount + stepLimit
        while !isDone() {
            guard step() else { return }
            if stepCount > lastStep { throw SimulationFailure.stepLimitReached(world: description) }
        }
    }

    /// Runs one job. Returns false if there is none.
    private func step() -> Bool {
        // Timers of a suspended lane fire without making it ready, so keep advancing.
        while ready.isEmpty, nextDueNanoseconds != nil { advance() }
        guard !ready.isEmpty else { return false }
        let index: Int = ready.count == 1 ? 0 : schedulingGenerator.below(ready.count)
        let lane: Lane = ready[index]
        guard let job = lane.removeFirst() else { return true }
        if lane.isEmpty {
            ready.swapAt(index, ready.count - 1)
            ready.removeLast()
        }
        stepCount += 1
        trace.mix(lane.number)
        trace.mix(nowNanoseconds)
        currentLane = lane
        lane.run(job)
        currentLane = nil
        return true
    }

    /// Advances time to the next timer and enqueues all jobs due at that time.
    private func advance() {
        guard let due = nextDueNanoseconds else { return }
        nowNanoseconds = max(nowNanoseconds, due)
        while let timer = timers.first, timer.dueNanoseconds <= nowNanoseconds {
            _ = timers.removeFirst()
            if timer.isActive { enqueue(.closure { timer.fire() }, on: timer.lane) }
        }
    }

    /// The due time of the first timer that is still active.
    private var nextDueNanoseconds: UInt64? {
        while let timer = timers.first {
            if timer.isActive { return timer.dueNanoseconds }
            _ = timers.removeFirst()
        }
        return nil
    }

    // MARK: Interface for other parts of the world

    func makeLane() -> Lane {
        laneCount += 1
        return Lane(number: laneCount, world: self)
    }

    func enqueue(_ job: Lane.Job, on lane: Lane) {
        guard !lane.isDead else { return }
        if lane.isEmpty, !lane.isSuspended { ready.append(lane) }
        lane.append(job)
    }

    func schedule(
        afterNanoseconds delay: UInt64, on lane: Lane, _ job: @escaping () -> Void
    ) -> SimulatedTimer {
        timerSequence += 1
        let timer = SimulatedTimer(
            dueNanoseconds: nowNanoseconds &+ delay, sequence: timerSequence, lane: lane, job: job)
        timers.insert(timer)
        return timer
    }

    /// Kills the lanes of a process that has ended.
    func drop(_ lanes: [Lane]) {
        for lane in lanes {
            lane.die()
            ready.removeAll { $0 === lane }
        }
        timers.cancelDead()
    }

    /// Makes lanes queue their jobs instead of running them.
    func suspend(_ lanes: [Lane]) {
        for lane in lanes where !lane.isSuspended {
            lane.isSuspended = true
            ready.removeAll { $0 === lane }
        }
    }

    func resume(_ lanes: [Lane]) {
        for lane in lanes where lane.isSuspended {
            lane.isSuspended = false
            if !lane.isEmpty, !lane.isDead { ready.append(lane) }
        }
    }

    /// Sleeps in virtual time on `lane`. Never returns if the lane dies first.
    func sleep(nanoseconds: UInt64, on lane: Lane) async {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            _ = schedule(afterNanoseconds: nanoseconds, on: lane) { continuation.resume() }
        }
    }

    /// Whether no machine's code is currently running.
    var isOutside: Bool { currentLane == nil || currentLane === mainLane }

    private var outsideLane: Lane {
        if let lane = mainLane { return lane }
        let lane: Lane = makeLane()
        mainLane = lane
        return lane
    }
}

/// Holds the result of the body passed to `run`.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
private final class Outcome<Value: Sendable>: @unchecked Sendable {
    var result: Result<Value, any Error>?
}

/// Why a simulation cannot continue.
package enum SimulationFailure: Error, Equatable {
    /// No jobs are left and the body has not returned, so it is waiting for something that will never happen.
    case deadlock(world: String)
    /// A disk crashed its machine while the body was waiting for it.
    case crashed(machine: String)
    case timeLimitReached(world: String)
    case stepLimitReached(world: String)
}

extension Duration {
    /// The duration in nanoseconds, clamped to `0...UInt64.max / 2`.
    var wholeNanoseconds: UInt64 {
        let (seconds, attoseconds) = components
        if seconds < 0 || attoseconds < 0 { return 0 }
        let (product, overflow) = UInt64(seconds).multipliedReportingOverflow(by: 1_000_000_000)
        // Use half the range, so that adding a delay to a time cannot overflow.
        return overflow ? .max / 2 : min(.max / 2, product &+ UInt64(attoseconds) / 1_000_000_000)
    }
}

/// Suspends forever. Used for calls into a process or machine that is gone.
func neverReturn() async -> Never {
    while true {
        await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
    }
}
