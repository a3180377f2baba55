public import CommitLog
import DataModel

/// A view of a partition in a memtable's arena. It is valid for the lifetime of the memtable.
///
///     partition := key size u32 · row count u32 · rows · extras · last position u64 · key
///
/// `rows` is the address of the row if there is only one, and otherwise the root of the row tree. `extras` holds rarely
/// used fields and is allocated on demand.
public struct MemtablePartition {
    static let keyOffset: Int = 32

    let address: UnsafeMutableRawPointer

    @inline(__always)
    init(_ address: UnsafeMutableRawPointer) {
        self.address = address
    }

    static func make(key: UnsafeRawBufferPointer, arena: inout Arena) -> MemtablePartition {
        let partition = MemtablePartition(arena.allocate(keyOffset &+ key.count))
        unsafe partition.address.storeBytes(of: UInt32(truncatingIfNeeded: key.count), as: UInt32.self)
        partition.rowCount = 0
        partition.rows = nil
        partition.extras = nil
        unsafe partition.address.storeBytes(of: 0, toByteOffset: 24, as: UInt64.self)
        if let start = key.baseAddress {
            unsafe (partition.address + keyOffset).copyMemory(from: start, byteCount: key.count)
        }
        return partition
    }

    @inline(__always) var key: UnsafeRawBufferPointer { TreeNode.key(of: address, MemtablePartition.keyOffset) }

    @inline(__always) var rowCount: Int {
        get { Int(unsafe address.load(fromByteOffset: 4, as: UInt32.self)) }
        nonmutating set {
            unsafe address.storeBytes(of: UInt32(truncatingIfNeeded: newValue), toByteOffset: 4, as: UInt32.self)
        }
    }

    @inline(__always) var rows: UnsafeMutableRawPointer? {
        get { unsafe address.load(fromByteOffset: 8, as: UnsafeMutableRawPointer?.self) }
        nonmutating set { unsafe address.storeBytes(of: newValue, toByteOffset: 8, as: UnsafeMutableRawPointer?.self) }
    }

    @inline(__always) var extras: PartitionExtras? {
        get { unsafe address.load(fromByteOffset: 16, as: UnsafeMutableRawPointer?.self).map { PartitionExtras($0) } }
        nonmutating set {
            unsafe address.storeBytes(
                of: newValue?.address, toByteOffset: 16, as: UnsafeMutableRawPointer?.self)
        }
    }

    /// The commit log position of the last write to the partition. Data read from it is durable only once the commit
    /// log is synced up to there. `.start` if this process has logged no write to it.
    @inline(__always) public var lastPosition: LogPosition {
        LogPosition(unsafe address.load(fromByteOffset: 24, as: UInt64.self))
    }

    @inline(__always)
    func note(_ position: LogPosition) {
        if position > lastPosition { unsafe address.storeBytes(of: position.value, toByteOffset: 24, as: UInt64.self) }
    }
}

/// The rarely used fields of a partition: its tombstone, static row and range tombstones.
///
///     extras := deletion timestamp i64 · deletion seconds i64 · static row's newest version · ranges number u32
struct PartitionExtras {
    static let byteCount: Int = 32
    static let staticVersionOffset: Int = 16

    let address: UnsafeMutableRawPointer

    @inline(__always)
    init(_ address: UnsafeMutableRawPointer) {
        self.address = address
    }

    static func make(arena: inout Arena) -> PartitionExtras {
        let extras = PartitionExtras(arena.allocate(byteCount))
        extras.deletion = .none
        unsafe extras.staticSlot.storeBytes(of: nil, as: UnsafeMutableRawPointer?.self)
        extras.rangesNumber = 0
        return extras
    }

    var deletion: Deletion {
        get {
            Deletion(
                timestamp: unsafe address.load(as: Int64.self),
                localSeconds: unsafe address.load(fromByteOffset: 8, as: Int64.self))
        }
        nonmutating set {
            unsafe address.storeBytes(of: newValue.timestamp, as: Int64.self)
            unsafe address.storeBytes(of: newValue.localSeconds, toByteOffset: 8, as: Int64.self)
        }
    }

    /// The slot that holds the address of the static row's newest version.
    var staticSlot: UnsafeMutableRawPointer { unsafe address + PartitionExtras.staticVersionOffset }

    /// The 1-based index of the partition's range tombstones in the memtable's list, or 0 for none.
    var rangesNumber: Int {
        get { Int(unsafe address.load(fromByteOffset: 24, as: UInt32.self)) }
        nonmutating set {
            unsafe address.storeBytes(of: UInt32(truncatingIfNeeded: newValue), toByteOffset: 24, as: UInt32.self)
        }
    }
}

/// A view of a row in the arena.
///
///     row := key size u32 · u32 · newest version · clustering key
struct MemtableRow {
    static let keyOffset: Int = 16

    let address: UnsafeMutableRawPointer

    @inline(__always)
    init(_ address: UnsafeMutableRawPointer) {
        self.address = address
    }

    /// Allocates a row and its first version in one block.
    @inline(__always)
    static func make(
        key: UnsafeRawBufferPointer, body: UnsafeRawBufferPointer, arena: inout Arena
    ) -> MemtableRow {
        let headByteCount: Int = (keyOffset &+ key.count &+ 7) & ~7
        let bodyByteCount: Int = (body.count &+ 7) & ~7
        let row = MemtableRow(arena.allocate(headByteCount &+ RowVersion.headByteCount &+ bodyByteCount))
        unsafe row.address.storeBytes(of: UInt64(UInt32(truncatingIfNeeded: key.count)), as: UInt64.self)
        if let start = key.baseAddress {
            unsafe (row.address + keyOffset).copyMemory(from: start, byteCount: key.count)
        }
        let version = RowVersion(unsafe row.address + headByteCount)
        version.fill(body, capacity: bodyByteCount, older: nil)
        unsafe row.slot.storeBytes(of: version.address, as: UnsafeMutableRawPointer?.self)
        return row
    }

    @inline(__always) var key: UnsafeRawBufferPointer { TreeNode.key(of: address, MemtableRow.keyOffset) }

    /// The slot that holds the address of the newest version.
    @inline(__always) var slot: UnsafeMutableRawPointer { unsafe address + 8 }

    @inline(__always) var newest: RowVersion {
        RowVersion(unsafe address.load(fromByteOffset: 8, as: UnsafeMutableRawPointer.self))
    }
}

/// One version of a row's body. A large row is a short chain of versions from newest to oldest, each more than twice
/// the size of the previous one.
///
///     version := older version · size u32 · capacity u32 · body
struct RowVersion {
    static let headByteCount: Int = 16

    let address: UnsafeMutableRawPointer

    @inline(__always)
    init(_ address: UnsafeMutableRawPointer) {
        self.address = address
    }

    @inline(__always)
    func fill(_ body: UnsafeRawBufferPointer, capacity: Int, older: RowVersion?) {
        unsafe address.storeBytes(of: older?.address, as: UnsafeMutableRawPointer?.self)
        unsafe address.storeBytes(of: UInt32(truncatingIfNeeded: capacity), toByteOffset: 12, as: UInt32.self)
        replace(body)
    }

    /// Overwrites the body in place. The block must be large enough.
    @inline(__always)
    func replace(_ body: UnsafeRawBufferPointer) {
        unsafe address.storeBytes(of: UInt32(truncatingIfNeeded: body.count), toByteOffset: 8, as: UInt32.self)
        if let start = body.baseAddress {
            unsafe (address + RowVersion.headByteCount).copyMemory(from: start, byteCount: body.count)
        }
    }

    @inline(__always) var older: RowVersion? {
        unsafe address.load(as: UnsafeMutableRawPointer?.self).map { RowVersion($0) }
    }

    @inline(__always) var byteCount: Int { Int(unsafe address.load(fromByteOffset: 8, as: UInt32.self)) }
    @inline(__always) var capacity: Int { Int(unsafe address.load(fromByteOffset: 12, as: UInt32.self)) }

    @inline(__always) var body: UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: address + RowVersion.headByteCount, count: byteCount)
    }
}
