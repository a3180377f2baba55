import CQL
import DataModel
import Driver
import Primitives

/// Clients that write twice to their own row and check which write wins. Writes use correct client timestamps, node
/// timestamps from possibly wrong clocks, or conditions. Some clients write rows with future timestamps, followed by
/// conditional writes.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class TimeWorkload: Workload, @unchecked Sendable {
    private let clock: HistoryClock
    private let timestamps: ClientTimestamps
    private let clocks: () -> [WallClockRecord]
    private let isQuiet: Bool
    private var pairs: [(key: Int, pair: WritePair)] = []
    private var lastKey = 0

    /// The offset of a client whose clock is ahead.
    private static let futureMicroseconds: Int64 = 20_000_000

    /// - Parameter isQuiet: whether there are only clock faults.
    init(_ clock: HistoryClock, isQuiet: Bool, clocks: @escaping () -> [WallClockRecord]) {
        self.isQuiet = isQuiet
        self.clock = clock
        self.timestamps = ClientTimestamps(clock)
        self.clocks = clocks
    }

    package var schema: [String] { ["CREATE TABLE times (k int PRIMARY KEY, v int)"] }

    package func act(_ client: WorkloadClient) async {
        lastKey += 1
        let key: Int = lastKey
        let isFromFuture: Bool = client.generator.oneIn(6)
        let isConditional: Bool = client.generator.oneIn(2)
        let first: WritePair.Write?
        if isFromFuture {
            first = await write(
                "INSERT INTO sim.times (v, k) VALUES (1, ?)", key, .sent, client,
                ahead: TimeWorkload.futureMicroseconds)
        } else if isConditional {
            first = await write("INSERT INTO sim.times (v, k) VALUES (1, ?) IF NOT EXISTS", key, .decided, client)
        } else {
            first = await write("INSERT INTO sim.times (v, k) VALUES (1, ?)", key, .own, client)
        }
        guard let first else { return }
        if client.generator.oneIn(3) { await client.sleep(exactly: .milliseconds(1_100)) }
        let isDeletion: Bool = client.generator.oneIn(3)
        let text: String =
            isDeletion ? "DELETE FROM sim.times WHERE k = ?" : "UPDATE sim.times SET v = 2 WHERE k = ?"
        let second: WritePair.Write?
        if isFromFuture || client.generator.oneIn(5) {
            second = await write(text + " IF v = 1", key, .decided, client)
        } else {
            second = await write(text, key, client.generator.oneIn(2) ? .sent : .own, client)
        }
        guard let second else { return }
        await readBack(key, first, second, expected: isDeletion ? nil : 2, client)
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool { true }

    package func violations() -> [Violation] {
        let checker = TimeChecker(clocks(), isQuiet: isQuiet)
        return pairs.compactMap { checker.violation($0.pair, of: "row \($0.key) of sim.times") }
    }

    /// Performs a write and returns its coordinator and time span, or nil if it was not acknowledged.
    private func write(
        _ text: String, _ key: Int, _ time: WritePair.Time, _ client: WorkloadClient, ahead: Int64 = 0
    ) async -> WritePair.Write? {
        _ = clock.nextOperation()
        let node: Int = client.nextNode()
        var options = QueryOptions(consistency: .quorum)
        if time == .sent { options.timestamp = timestamps.nextInOrder() + ahead }
        let started: UInt64 = clock.nanoseconds
        let answer = await client.send(text, [Int32(truncatingIfNeeded: key)], options, to: node)
        guard case .done = answer else {
            clock.note("time \(key): \(time.rawValue) at node \(node + 1) → \(answer.summary)")
            return nil
        }
        clock.note("time \(key): \(time.rawValue) at node \(node + 1) → acknowledged: \(text)")
        return WritePair.Write(time, node: node, started: started, ended: clock.nanoseconds)
    }

    private func readBack(
        _ key: Int, _ first: WritePair.Write, _ second: WritePair.Write, expected: Int32?, _ client: WorkloadClient
    ) async {
        let answer = await client.send(
            "SELECT v FROM sim.times WHERE k = ?", [Int32(truncatingIfNeeded: key)],
            QueryOptions(consistency: .quorum), to: client.nextNode())
        guard case .done(let result) = answer else { return }
        let row: Row? = result.rows.first { _ in true }
        let value: Int32? = row.flatMap { try? $0["v", as: Int32.self] }
        clock.note("time \(key): read → \(value.map(String.init) ?? "nothing")")
        pairs.append((key, WritePair(first, second, isSeen: value == expected)))
    }
}
