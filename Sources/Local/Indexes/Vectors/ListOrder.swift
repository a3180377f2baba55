/// Yields list indexes by ascending distance. It is a heap, since a search consumes only the first few.
struct ListOrder: Sequence, IteratorProtocol {
    private var heap: [(distance: Float, list: Int32)]

    /// - Parameter distances: must not contain NaN.
    init(_ distances: [Float]) {
        heap = distances.enumerated().map { ($1, Int32($0)) }
        for index in (0..<(heap.count / 2)).reversed() { siftDown(index) }
    }

    mutating func next() -> Int? {
        guard let first = heap.first else { return nil }
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        siftDown(0)
        return Int(first.list)
    }

    private mutating func siftDown(_ start: Int) {
        var index: Int = start
        while 2 * index + 1 < heap.count {
            var child: Int = 2 * index + 1
            if child + 1 < heap.count, heap[child + 1].distance < heap[child].distance { child += 1 }
            guard heap[child].distance < heap[index].distance else { return }
            heap.swapAt(index, child)
            index = child
        }
    }
}
