import Environment
import Storage

/// Serves the sessions of one shard that wait for CPU time or memory, in turn (docs/decisions/admission.md).
///
/// Other shards free memory without a notification, so it polls while sessions wait. `Sendable` is unchecked because it is
/// confined to the shard's loop.
final class RequestDispatcher: @unchecked Sendable {
    private let loop: any Loop
    private var waiting: [ArraySlice<Session?>] = RequestLane.allCases.map { _ in [] }
    /// The sessions whose requests may expire, or whose clients may hold memory for too long.
    private var watched: [Session] = []
    private var isScheduled: Bool = false
    private var isPolling: Bool = false
    private var forecasts: [UInt64: ReadForecast] = [:]
    var runningTaskCount: Int = 0
    /// The tasks that have not begun to run, and so have not counted their memory.
    var unstartedTaskCount: Int = 0
    /// Includes permits that have been released.
    var lowPriorityReads: [ReadPermit] = []
    /// The reads that have had no time slice yet, so that their cost is unknown.
    var unstartedReads: (small: Int, large: Int) = (0, 0)

    static var inspectionNanoseconds: UInt64 { 50_000_000 }

    init(loop: any Loop) {
        self.loop = loop
    }

    func isEmpty(_ lane: RequestLane) -> Bool { waiting[lane.rawValue].isEmpty }

    /// - Parameter statement: a part of its ID, or the hash of its shape.
    func forecast(for statement: UInt64, isSingleRow: Bool) -> ReadForecast {
        if let known = forecasts[statement] { return known }
        if forecasts.count >= 4_096 { forecasts = [:] }
        let forecast: ReadForecast = ReadForecast(isSingleRow: isSingleRow)
        forecasts[statement] = forecast
        return forecast
    }

    /// Lists a session, unless it is listed already.
    func add(_ session: Session, to lane: RequestLane) {
        guard session.queues.listedLanes & lane.bit == 0 else { return }
        session.queues.listedLanes |= lane.bit
        waiting[lane.rawValue].append(session)
        if lane == .input { poll() } else { wake() }
    }

    /// Tries the waiting sessions after the loop's pending work.
    func wake() {
        guard !isScheduled, waiting.contains(where: { !$0.isEmpty }) else { return }
        isScheduled = true
        loop.execute { [self] in
            isScheduled = false
            dispatch()
        }
    }

    private func poll() {
        guard !isPolling, waiting.contains(where: { !$0.isEmpty }) else { return }
        isPolling = true
        _ = loop.schedule(after: .milliseconds(2)) { [self] in
            isPolling = false
            if !isScheduled { dispatch() }
        }
    }

    private func dispatch() {
        var hasServed: Bool = false
        for lane in RequestLane.allCases where serve(lane) { hasServed = true }
        if hasServed { wake() } else { poll() }
    }

    /// Returns whether a session has made progress.
    private func serve(_ lane: RequestLane) -> Bool {
        var (servedCount, skippedCount): (Int, Int) = (0, 0)
        let index: Int = lane.rawValue
        // A time slice of the hot path is long enough by itself.
        while servedCount < (lane == .inline ? 1 : 64), skippedCount < min(64, waiting[index].count),
            case let session?? = waiting[index].first, session.isClosed || session.admission.nodeHasCapacity(for: lane)
        {
            if !session.isClosed, session.admission.proceed(in: lane) {
                servedCount += 1
            } else if session.admission.waits(in: lane) {
                skippedCount += 1
            }
            // A slice retains the elements that were removed from it.
            waiting[index][waiting[index].startIndex] = nil
            waiting[index].removeFirst()
            if session.admission.waits(in: lane) {
                waiting[index].append(session)
            } else {
                session.queues.listedLanes &= ~lane.bit
            }
        }
        return servedCount > 0
    }

    func watch(_ session: Session) {
        if session.memory.isWatched { return }
        session.memory.isWatched = true
        watched.append(session)
        guard watched.count == 1 else { return }
        _ = loop.schedule(after: .nanoseconds(RequestDispatcher.inspectionNanoseconds)) { [self] in
            for session in exchange(&watched, with: []) {
                session.memory.isWatched = false
                if session.connection != nil, session.inspect() { watch(session) }
            }
        }
    }
}
