package import SimulatedHost

/// Numbers and timestamps client operations.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class HistoryClock: @unchecked Sendable {
    private let world: SimulatedWorld
    private var sequence = 0
    private(set) var operationCount = 0
    /// All recorded lines, in order. Empty unless `keepsLines` is set.
    package private(set) var lines: [String] = []
    private let keepsLines: Bool

    package init(_ world: SimulatedWorld, keepsLines: Bool) {
        self.world = world
        self.keepsLines = keepsLines
    }

    var now: Moment {
        sequence += 1
        return Moment(sequence: sequence, nanoseconds: world.nowNanoseconds)
    }

    /// The virtual time since the simulation started.
    var nanoseconds: UInt64 { world.nowNanoseconds }

    /// The time on a correct wall clock.
    var wallMicroseconds: Int64 { SimulatedTime.startMicroseconds + Int64(clamping: nanoseconds / 1_000) }

    func nextOperation() -> Int {
        operationCount += 1
        return operationCount
    }

    /// Adds a message to the world's trace and, if enabled, to `lines`.
    func note(_ message: @autoclosure () -> String) {
        let message: String = message()
        world.record(message)
        if keepsLines { lines.append("\(world.nowNanoseconds / 1_000) µs " + message) }
    }
}

/// Records the histories of objects of one kind, one history per key.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class HistoryRecorder<Action: Sendable, Result: Sendable>: @unchecked Sendable {
    /// The handle of a started operation.
    struct Ticket: Sendable {
        let key: Int
        let number: Int
    }

    private let clock: HistoryClock
    private let name: String
    private var histories: [Int: [Operation<Action, Result>]] = [:]

    init(_ name: String, _ clock: HistoryClock) {
        self.name = name
        self.clock = clock
    }

    /// The keys that were used, ascending.
    var keys: [Int] { histories.keys.sorted() }

    func history(of key: Int) -> [Operation<Action, Result>] { histories[key] ?? [] }

    /// The number of operations with a known outcome.
    var knownCount: Int { histories.values.reduce(0) { $0 + $1.count { !$0.isUnknown } } }

    func begin(_ key: Int, _ action: Action, client: Int, node: Int) -> Ticket {
        let number: Int = clock.nextOperation()
        histories[key, default: []].append(
            Operation(number: number, client: client, node: node, action: action, invoked: clock.now))
        return Ticket(key: key, number: number)
    }

    func end(_ ticket: Ticket, _ result: Result) {
        change(ticket) { $0.end(result, at: clock.now) }
        clock.note(
            "\(name) \(ticket.key) \(histories[ticket.key]?.first { $0.number == ticket.number }?.description ?? "")")
    }

    /// Marks the operation's outcome as unknown. It may take effect at any time.
    func leaveOpen(_ ticket: Ticket, because reason: String) {
        clock.note("\(name) \(ticket.key) #\(ticket.number) unknown: \(reason)")
    }

    /// Removes an operation that did not take effect and never will.
    func forget(_ ticket: Ticket, because reason: String) {
        histories[ticket.key]?.removeAll { $0.number == ticket.number }
        clock.note("\(name) \(ticket.key) #\(ticket.number) refused: \(reason)")
    }

    /// Completes the writes that were part of one request, according to its outcome.
    func settle<Value>(_ tickets: [Ticket], _ answer: Attempt<Value>, _ result: Result) {
        for ticket in tickets {
            switch answer {
            case .done: end(ticket, result)
            case .refused(let reason): forget(ticket, because: reason)
            case .unknown(let reason): leaveOpen(ticket, because: reason)
            }
        }
    }

    /// Removes reads that produced no usable result.
    func forget<Value>(_ tickets: [Ticket], _ answer: Attempt<Value>) {
        for ticket in tickets {
            switch answer {
            case .done: forget(ticket, because: "an answer of another form")
            case .refused(let reason), .unknown(let reason): forget(ticket, because: reason)
            }
        }
    }

    private func change(_ ticket: Ticket, _ body: (inout Operation<Action, Result>) -> Void) {
        guard var history = histories[ticket.key],
            let index = history.lastIndex(where: { $0.number == ticket.number })
        else { return }
        histories[ticket.key] = nil
        body(&history[index])
        histories[ticket.key] = history
    }
}
