import Primitives

/// A list of indexes into a read's sources, in memory that its cursor owns.
///
/// Hot: cleared and refilled for every row. An array would perform a uniqueness check each time.
struct SourceIndices: ~Copyable {
    private let storage: UnsafeMutablePointer<Int>
    private let capacity: Int
    private(set) var count = 0

    init(_ storage: UnsafeMutablePointer<Int>, capacity: Int) {
        (self.storage, self.capacity) = (storage, capacity)
    }

    /// Valid until the next change.
    @inline(__always) var all: UnsafeBufferPointer<Int> { UnsafeBufferPointer(start: storage, count: count) }
    @inline(__always) var first: Int? { count > 0 ? unsafe storage[0] : nil }

    mutating func removeAll() { count = 0 }

    @inline(__always)
    mutating func append(_ index: Int) {
        require(count < capacity, "a list has each source at most once")
        unsafe storage[count] = index
        count &+= 1
    }
}
