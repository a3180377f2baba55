/// Counts the copies of writes that wait for this node's replica in the memory of their clients. A copy may outlive the
/// response to its client.
struct HeldCopies {
    private var copies: [UInt64: (observer: any WriteObserver, byteCount: Int)] = [:]
    private var lastNumber: UInt64 = 0

    /// Returns the number to pass to `release`.
    mutating func hold(_ byteCount: Int, for observer: (any WriteObserver)?) -> UInt64 {
        lastNumber += 1
        observer?.holds(byteCount: byteCount)
        copies[lastNumber] = observer.map { ($0, byteCount) }
        return lastNumber
    }

    mutating func release(_ number: UInt64) {
        if let copy = copies.removeValue(forKey: number) { copy.observer.holds(byteCount: -copy.byteCount) }
    }

    mutating func releaseAll() {
        for number in copies.keys.sorted() { release(number) }
    }
}
