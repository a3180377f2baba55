internal import Primitives
internal import Synchronization

/// Which members are up, as this node sees them.
///
/// `GossipLoop` writes it on loop 0, and every loop reads it without a lock. `isAlive` is a lookup in a table whose
/// slots are never freed and whose flags are atomic.
///
/// `Sendable` is unchecked only because of the table pointer. The pointer is atomic, and the memory that it points to
/// lives as long as this object.
public final class Liveness: @unchecked Sendable {
    /// Called on loop 0, in the order of the changes, with the node and whether it is now up.
    package typealias Listener = @Sendable (NodeID, Bool) -> Void

    private let local: NodeID
    private let table: Atomic<LivenessTable.Address>
    private let changes = Atomic<UInt64>(1)
    private struct Shared {
        /// The last table is the current one. Readers may still use earlier ones, so those live as long as this object.
        /// Each table is half the size of the next.
        var tables: [LivenessTable]
        /// The nodes that report that they currently reject writes.
        var impaired: Set<NodeID> = []
        var listeners: [Listener] = []
    }
    private let shared: Mutex<Shared>

    /// - Parameter alive: the nodes that are considered up initially.
    package init(local: NodeID, alive: [NodeID] = []) {
        self.local = local
        let first = LivenessTable(slotCount: 64)
        self.table = Atomic(first.address)
        self.shared = Mutex(Shared(tables: [first]))
        set(local, alive: true)
        for id in alive { set(id, alive: true) }
    }

    /// Whether a node is believed to be up. The local node always is.
    ///
    /// Hot: once per replica of a request.
    public func isAlive(_ id: NodeID) -> Bool {
        LivenessTable.isAlive(id, in: table.load(ordering: .acquiring))
    }

    /// Whether a node is believed to be up and to accept writes.
    ///
    /// Hot: once per replica of a write.
    public func acceptsWrites(_ id: NodeID) -> Bool {
        LivenessTable.state(of: id, in: table.load(ordering: .acquiring)) == LivenessTable.up
    }

    /// Increases after each change. A result computed after reading the version is valid until the version changes.
    package var version: UInt64 { changes.load(ordering: .acquiring) }

    /// Records whether a node reports that it accepts writes.
    package func set(_ id: NodeID, acceptsWrites: Bool) {
        shared.withLock { shared in
            if acceptsWrites { shared.impaired.remove(id) } else { shared.impaired.insert(id) }
            guard let current = shared.tables.last, LivenessTable.isAlive(id, in: current.address) else { return }
            // The node has a slot already, so the table need not grow.
            _ = current.set(id, to: acceptsWrites ? LivenessTable.up : LivenessTable.impaired)
            changes.wrappingAdd(1, ordering: .releasing)
        }
    }

    /// The nodes that are up, sorted.
    package var alive: [NodeID] {
        shared.withLock { shared in shared.tables.last?.alive ?? [] }
    }

    /// Adds a listener for changes. Listeners cannot be removed and live as long as the node.
    package func listen(_ listener: @escaping Listener) {
        shared.withLock { $0.listeners.append(listener) }
    }

    /// Marks a node up or down, and notifies the listeners if that is a change. Must be called on loop 0.
    package func set(_ id: NodeID, alive: Bool) {
        let listeners: [Listener]? = shared.withLock { shared in
            guard let current = shared.tables.last else { return nil }
            if LivenessTable.isAlive(id, in: current.address) == alive { return nil }
            let state: UInt64 =
                !alive ? LivenessTable.down : shared.impaired.contains(id) ? LivenessTable.impaired : LivenessTable.up
            if !current.set(id, to: state) {
                let larger: LivenessTable = current.grown()
                shared.tables.append(larger)
                _ = larger.set(id, to: state)
                table.store(larger.address, ordering: .releasing)
            }
            changes.wrappingAdd(1, ordering: .releasing)
            return shared.listeners
        }
        for listener in listeners ?? [] { listener(id, alive) }
    }
}

/// An open-addressing hash table from node IDs to their liveness state.
///
///     slot count · (state · high · low)*        state: 0 empty, 1 down, 2 up, 3 up but rejecting writes
///
/// A slot's node ID is written before its state becomes non-empty, and never changes afterward. A reader that sees a
/// state therefore also sees the ID.
///
/// `Sendable` is unchecked because the lock of `Liveness` serializes writers, and readers rely on the rule above.
final class LivenessTable: @unchecked Sendable {
    typealias Address = UnsafeMutablePointer<Slot>

    static let down: UInt64 = 1
    static let up: UInt64 = 2
    static let impaired: UInt64 = 3

    struct Slot: ~Copyable {
        let state = Atomic<UInt64>(0)
        var high: UInt64
        var low: UInt64
    }

    /// The first slot is a header whose `high` holds the mask for slot indexes.
    let address: Address
    private let slotCount: Int
    private var usedCount = 0

    /// - Parameter slotCount: a power of two.
    init(slotCount: Int) {
        require(slotCount & (slotCount - 1) == 0, "the number of slots is a power of two")
        self.slotCount = slotCount
        self.address = Address.allocate(capacity: slotCount + 1)
        for index in 0...slotCount { (address + index).initialize(to: Slot(high: 0, low: 0)) }
        address.pointee.high = UInt64(slotCount - 1)
    }

    deinit {
        address.deinitialize(count: slotCount + 1)
        address.deallocate()
    }

    static func isAlive(_ id: NodeID, in address: Address) -> Bool { state(of: id, in: address) >= up }

    /// Returns 0 for an unknown node.
    static func state(of id: NodeID, in address: Address) -> UInt64 {
        let mask: UInt64 = address.pointee.high
        var slotIndex: UInt64 = hash(id) & mask
        while true {
            let slot: Address = address + 1 + Int(truncatingIfNeeded: slotIndex)
            let state: UInt64 = slot.pointee.state.load(ordering: .acquiring)
            if state == 0 { return 0 }
            if slot.pointee.low == id.uuid.low, slot.pointee.high == id.uuid.high { return state }
            slotIndex = (slotIndex &+ 1) & mask
        }
    }

    /// Sets a node's state. Returns false if the table must grow first. A quarter of the slots always stay empty, so
    /// that every probe sequence ends.
    func set(_ id: NodeID, to state: UInt64) -> Bool {
        var slotIndex: UInt64 = LivenessTable.hash(id) & UInt64(slotCount - 1)
        while true {
            let slot: Address = address + 1 + Int(truncatingIfNeeded: slotIndex)
            let isEmpty: Bool = slot.pointee.state.load(ordering: .relaxed) == 0
            if isEmpty {
                guard (usedCount + 1) * 4 <= slotCount * 3 else { return false }
                usedCount += 1
                slot.pointee.high = id.uuid.high
                slot.pointee.low = id.uuid.low
            }
            if isEmpty || (slot.pointee.low == id.uuid.low && slot.pointee.high == id.uuid.high) {
                slot.pointee.state.store(state, ordering: .releasing)
                return true
            }
            slotIndex = (slotIndex &+ 1) & UInt64(slotCount - 1)
        }
    }

    /// Returns a table of twice the size. It holds only the live nodes, because unknown is equivalent to down.
    func grown() -> LivenessTable {
        let larger = LivenessTable(slotCount: slotCount * 2)
        for (id, state) in occupied where state >= LivenessTable.up { _ = larger.set(id, to: state) }
        return larger
    }

    /// Sorted.
    var alive: [NodeID] { occupied.filter { $0.state >= LivenessTable.up }.map(\.id).sorted() }

    private var occupied: [(id: NodeID, state: UInt64)] {
        (1...slotCount).compactMap { index in
            let slot: Address = address + index
            let state: UInt64 = slot.pointee.state.load(ordering: .relaxed)
            return state == 0 ? nil : (NodeID(UUID(high: slot.pointee.high, low: slot.pointee.low)), state)
        }
    }

    private static func hash(_ id: NodeID) -> UInt64 {
        let mixed: UInt64 = (id.uuid.high ^ id.uuid.low) &* 0x9E37_79B9_7F4A_7C15
        return mixed ^ mixed >> 32
    }
}
