import CQL
import DataModel
import Environment
import Synchronization

/// A node's account of the writes with many statements or partitions, which hold far more than their size on the wire.
///
/// Above the limit, requests wait in their queues. Those that have started by then get no memory at twice the limit,
/// and join the `WaitingWrites`.
///
/// A node that is short of CPU time would let all admitted writes time out together. Large requests therefore also wait while a
/// window is full, which grows while writes are prompt and shrinks while they are slow. Writes that may wait for another
/// datacenter (*distant* ones) have a window of their own, so that a slow region does not hold up the others.
package final class WriteMemory: Sendable {
    package struct Charge: Sendable {
        let byteCount: Int
        /// After this time the write counts as slow.
        let deadline: Deadline?
        let isDistant: Bool
    }

    private static let minimumWindow: Int = 2 << 20

    private let window: Atomic<Int> = Atomic(4 * minimumWindow)
    private let distantWindow: Atomic<Int> = Atomic(2 * minimumWindow)
    private let used: Atomic<Int> = Atomic(0)
    /// The part of `used` that distant writes hold.
    private let distant: Atomic<Int> = Atomic(0)

    /// A small write of one statement to one partition counts nothing, because the limit on tasks bounds those.
    static func countedByteCount(of workItems: [PartitionWork], isSeveral: Bool) -> Int {
        let byteCount: Int = byteCount(of: workItems)
        return isSeveral || byteCount > 10 << 10 ? byteCount : 0
    }

    static func byteCount(of workItems: [PartitionWork]) -> Int {
        workItems.reduce(viewByteCount(of: workItems) + decodedByteCount(of: workItems)) { total, work in
            // Counter updates and serial writes read each row, and the former have a task of their own.
            let readsRows: Bool = work.table.isCounter || work.table.transactionalMode != .off
            return total + max(1, readsRows ? work.rowCount : work.steps.count) << 10
                + (work.table.isCounter ? 8 << 10 : 1 << 10)
        }
    }

    /// Replicas decode a row for its views cell by cell, so a single write of a large collection needs the window too.
    private static func decodedByteCount(of workItems: [PartitionWork]) -> Int {
        guard workItems.count == 1, workItems[0].table.views.isBase, let step = workItems[0].steps.first else {
            return 0
        }
        var byteCount: Int = 0
        for case .bytes(let bytes) in step.bindings.values { byteCount += bytes.count }
        return byteCount > FastStatement.viewWriteByteLimit / 2 ? min(16 * byteCount, 1 << 20) : 0
    }

    /// Each row becomes a separate write to each view.
    static func viewByteCount(of workItems: [PartitionWork]) -> Int {
        workItems.reduce(0) { $0 + ($1.table.views.isBase ? ($1.rowCount * $1.table.views.dependents.count) << 13 : 0) }
    }

    /// Returns what it has counted, which the caller must `release`.
    func take(_ byteCount: Int, limit: Int) throws(CQLError) -> Int {
        guard byteCount > 0 else { return 0 }
        if used.add(byteCount, ordering: .relaxed).oldValue < 2 * limit { return byteCount }
        release(byteCount)
        throw .overloaded(
            message: "The node is overloaded: too many large batches are in progress. This write was not executed")
    }

    func release(_ byteCount: Int) {
        if byteCount > 0 { used.subtract(byteCount, ordering: .relaxed) }
    }

    /// Makes a charge of bytes that `take` has counted.
    func charge(_ counted: Int, slowAfter deadline: Deadline?, isDistant: Bool) -> Charge {
        if isDistant { distant.add(counted, ordering: .relaxed) }
        return Charge(byteCount: counted, deadline: deadline, isDistant: isDistant)
    }

    func release(_ charge: Charge) {
        release(charge.byteCount)
        if charge.isDistant { distant.subtract(charge.byteCount, ordering: .relaxed) }
    }

    /// Call before `release`. Distant writes get half of the limit, above which all other writes would wait.
    func noteEnd(of charge: Charge, wasSlow: Bool, limit: Int) {
        let (size, usedByteCount): (Int, Int) = state(isDistant: charge.isDistant)
        guard charge.byteCount > 0, usedByteCount >= size / 2 else { return }
        let wanted: Int = size + (wasSlow ? -charge.byteCount : charge.byteCount) / 2
        if charge.isDistant {
            distantWindow.store(max(WriteMemory.minimumWindow, min(limit / 2, wanted)), ordering: .relaxed)
        } else {
            window.store(max(WriteMemory.minimumWindow, min(limit, wanted)), ordering: .relaxed)
        }
    }

    /// Whether a large write may start. The two windows together are larger than the limit, at which other requests wait.
    func admits(isDistant: Bool, limit: Int) -> Bool {
        let (size, usedByteCount): (Int, Int) = state(isDistant: isDistant)
        return usedByteCount < size && isBelow(limit)
    }

    private func state(isDistant: Bool) -> (size: Int, usedByteCount: Int) {
        let distantByteCount: Int = distant.load(ordering: .relaxed)
        return isDistant
            ? (distantWindow.load(ordering: .relaxed), distantByteCount)
            : (window.load(ordering: .relaxed), used.load(ordering: .relaxed) - distantByteCount)
    }

    func isBelow(_ limit: Int) -> Bool { used.load(ordering: .relaxed) < limit }
}
