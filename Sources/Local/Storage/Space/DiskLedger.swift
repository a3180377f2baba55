import Environment
import Primitives
import Synchronization

/// Accounts for the space of a node's data directory. All work that writes SSTables asks here; `DiskBalance` has the rules.
///
///     reserve ─▶ begin ─▶ consume ─▶ release
///
/// It can be used from any thread.
package final class DiskLedger: Sendable {
    /// A reservation, as operators see it.
    package struct Line: Sendable, Equatable {
        package let id: Int
        package let purpose: DiskReservation.Purpose
        package let table: String
        package let isWaiting: Bool
        package let remainingByteCount: Int
        package let consumedByteCount: Int
    }

    /// A table on one shard.
    struct Store: Hashable {
        let table: UUID
        let shard: Int
    }

    private struct State {
        var reservations: Reservations = Reservations()
        var nextID: Int = 1
        var tableByteCount: Int = 0
        var largestSSTables: [Store: Int] = [:]
        var largestByteCount: Int = 0
        var retiredByteCount: Int = 0
        var compactionCount: Int = 0
        /// Since when writes have had no space.
        var exhaustedNanoseconds: UInt64?
        var nextEvictionNanoseconds: UInt64 = 0
        var pressure: DiskBalance.Pressure = .none
        var observers: [@Sendable () -> Void] = []

        func balance(freeByteCount: Int) -> DiskBalance {
            var balance: DiskBalance = DiskBalance(
                freeByteCount: freeByteCount, tableByteCount: tableByteCount,
                largestSSTableByteCount: largestByteCount, returningByteCount: retiredByteCount,
                awaitsCompaction: compactionCount > 0)
            reservations.charge(&balance)
            return balance
        }
    }

    /// For how long writes wait at the floor before they are refused.
    private static let patienceNanoseconds: UInt64 = 10_000_000_000
    private static let evictionIntervalNanoseconds: UInt64 = 10_000_000_000
    /// Smaller SSTables do not raise the floor.
    private static let smallSSTableByteCount: Int = 4 << 20

    package let shortages: StreamShortages = StreamShortages()
    let directory: String
    private let disk: any Disk
    private let time: any TimeSource
    private let state: Mutex<State> = Mutex(State())

    init(directory: String, disk: any Disk, time: any TimeSource) {
        self.time = time
        self.directory = directory
        self.disk = disk
    }

    /// Asks the file system for its free space. The observers are told if the pressure has changed.
    package func measure() async throws(StorageError) -> DiskBalance {
        // The accounts are read first. Otherwise a file that is removed meanwhile would count as neither free nor returning.
        var balance: DiskBalance = state.withLock { $0.balance(freeByteCount: 0) }
        do { balance.freeByteCount = min(1 << 60, try await disk.freeByteCount(directory)) } catch {
            throw StorageError(error)
        }
        let now: UInt64 = time.monotonicNanoseconds
        let observers: [@Sendable () -> Void] = state.withLock { state in
            state.exhaustedNanoseconds = balance.writableByteCount > 0 ? nil : state.exhaustedNanoseconds ?? now
            if let since = state.exhaustedNanoseconds, now >= since + DiskLedger.patienceNanoseconds {
                balance.awaitsCompaction = false
            }
            return exchange(&state.pressure, with: balance.pressure) == balance.pressure ? [] : state.observers
        }
        for observer in observers { observer() }
        return balance
    }

    /// Returns true for one caller in each interval. Looking for snapshots to evict reads the manifests of all of them.
    func takeEvictionTurn() -> Bool {
        let now: UInt64 = time.monotonicNanoseconds
        return state.withLock { state in
            guard now >= state.nextEvictionNanoseconds else { return false }
            state.nextEvictionNanoseconds = now + DiskLedger.evictionIntervalNanoseconds
            return true
        }
    }

    /// - Parameter observer: called on any thread.
    func observePressure(_ observer: @escaping @Sendable () -> Void) {
        state.withLock { $0.observers.append(observer) }
    }

    package var lines: [Line] {
        state.withLock { $0.reservations.entries }.map { (entry: Reservations.Entry) in
            Line(
                id: entry.id, purpose: entry.purpose, table: entry.table, isWaiting: entry.state == .waiting,
                remainingByteCount: entry.remainingByteCount, consumedByteCount: entry.consumedByteCount)
        }
    }

    // MARK: What the shards report

    func sstablesChanged(in store: Store, by byteCount: Int, largestByteCount: Int) {
        state.withLock { state in
            state.tableByteCount += byteCount
            let old: Int? = state.largestSSTables[store]
            let new: Int? = largestByteCount > DiskLedger.smallSSTableByteCount ? largestByteCount : nil
            guard new != old else { return }
            state.largestSSTables[store] = new
            state.largestByteCount = state.largestSSTables.values.max() ?? 0
        }
    }

    /// Counts replaced SSTables until they are removed, which subtracts them.
    func addRetired(_ byteCount: Int) { state.withLock { $0.retiredByteCount += byteCount } }

    /// Whether disk space is about to be freed.
    var hasRetiredFiles: Bool { state.withLock { $0.retiredByteCount > 0 } }

    /// Counts compactions, surveys and cleanups, including those that wait for their turn.
    func addCompactions(_ count: Int) { state.withLock { $0.compactionCount += count } }

    // MARK: Reservations

    /// Only an ingest may write at once. Other work waits until `begin` has returned true.
    func reserve(_ byteCount: Int, for purpose: DiskReservation.Purpose, table: String) -> DiskReservation {
        let id: Int = state.withLock { state in
            state.reservations.add(id: state.nextID, purpose, table: table, byteCount: byteCount)
            state.nextID += 1
            return state.nextID - 1
        }
        return DiskReservation(id: id, in: self)
    }

    /// Returns whether a rewrite's turn has come. Its holder must not wait for an `SSTableClaim`, which a waiter may hold.
    func begin(_ reservation: DiskReservation, at measured: DiskBalance) -> Bool {
        state.withLock { state in
            let limit: Int = state.balance(freeByteCount: measured.freeByteCount).sharedRewriteLimit
            return state.reservations.begin(reservation.id, limit: limit)
        }
    }

    /// Lets a running rewrite take more space for good, if that is within a limit. Concurrent requests count each other.
    ///
    /// - Returns: nil if it may, and otherwise the available bytes.
    func addLasting(
        _ byteCount: Int, to reservation: DiskReservation, within limit: (DiskBalance) -> Int, at measured: DiskBalance
    ) -> Int? {
        state.withLock { state in
            let available: Int = limit(state.balance(freeByteCount: measured.freeByteCount))
            guard byteCount <= available else { return available }
            state.reservations.update(reservation.id) { $0.lastingByteCount += byteCount }
            return nil
        }
    }

    /// What the rewrites that began before one have yet to take, or nil if there are none.
    func byteCount(aheadOf reservation: DiskReservation) -> Int? {
        state.withLock { $0.reservations.byteCount(aheadOf: reservation.id) }
    }

    /// Sizes the reservation of an ingest.
    ///
    /// - Parameter decide: gets the available bytes, and returns how many to reserve. Nothing else is reserved in between.
    func size<Value: Sendable>(
        _ reservation: DiskReservation, at measured: DiskBalance,
        _ decide: (_ availableByteCount: Int) throws -> (byteCount: Int, value: Value)
    ) rethrows -> Value {
        try state.withLock { state in
            state.reservations.update(reservation.id) { $0.remainingByteCount = 0 }
            let available: Int = state.balance(freeByteCount: measured.freeByteCount).growthByteCount
            let (byteCount, value): (Int, Value) = try decide(max(0, available))
            state.reservations.update(reservation.id) { $0.remainingByteCount = byteCount }
            return value
        }
    }

    fileprivate func update(_ id: Int, _ change: (inout Reservations.Entry) -> Void) {
        state.withLock { $0.reservations.update(id, change) }
    }

    fileprivate func remove(_ id: Int) { state.withLock { $0.reservations.remove(id) } }
}

/// Disk space that a `DiskLedger` keeps for some work, until it is released or deallocated.
package final class DiskReservation: Sendable {
    package enum Purpose: String, Sendable {
        case compaction, cleanup, healing
        /// A stream, an import or a restore.
        case ingest
    }

    fileprivate let id: Int
    private let ledger: DiskLedger
    private let total: Atomic<Int> = Atomic(0)

    fileprivate init(id: Int, in ledger: DiskLedger) {
        self.id = id
        self.ledger = ledger
    }

    deinit { release() }

    /// All bytes that were consumed. It stays valid after the release.
    var writtenByteCount: Int { total.load(ordering: .relaxed) }

    func consume(_ byteCount: Int) {
        guard byteCount > 0 else { return }
        total.add(byteCount, ordering: .relaxed)
        ledger.update(id) { entry in
            entry.remainingByteCount = max(0, entry.remainingByteCount - byteCount)
            entry.consumedByteCount += byteCount
        }
    }

    /// Corrects the reservation between the pieces of a compaction.
    ///
    /// - Parameter heldByteCount: what the finished pieces take, less the inputs that they have replaced.
    func resize(to byteCount: Int, heldByteCount: Int) {
        ledger.update(id) { ($0.remainingByteCount, $0.consumedByteCount) = (byteCount, max(0, heldByteCount)) }
    }

    func release() { ledger.remove(id) }
}
