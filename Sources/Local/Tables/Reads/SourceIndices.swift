/// A list of indexes into a read's sources.
///
/// Hot: cleared and refilled for every row. An array would perform a uniqueness check each time.
struct SourceIndices: ~Copyable {
    private var storage = UnsafeMutablePointer<Int>.allocate(capacity: 8)
    private var capacity = 8
    private(set) var count = 0

    init() {}

    deinit {
        storage.deallocate()
    }

    /// Valid until the next change.
    @inline(__always) var all: UnsafeBufferPointer<Int> { UnsafeBufferPointer(start: storage, count: count) }
    @inline(__always) var first: Int? { count > 0 ? unsafe storage[0] : nil }

    mutating func removeAll() { count = 0 }

    @inline(__always)
    mutating func append(_ index: Int) {
        if count == capacity { grow() }
        unsafe storage[count] = index
        count &+= 1
    }

    @inline(never)
    private mutating func grow() {
        capacity *= 2
        let larger = UnsafeMutablePointer<Int>.allocate(capacity: capacity)
        unsafe larger.initialize(from: storage, count: count)
        storage.deallocate()
        storage = larger
    }
}
