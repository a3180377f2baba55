import Testing

@testable import Storage

@Suite struct SpaceQueueTests {
    let queue = SpaceQueue()

    func add(_ byteCount: Int, isUrgent: Bool = false) -> SpaceQueue.Turn {
        let turn = SpaceQueue.Turn()
        queue.enqueue(turn, byteCount: byteCount, isUrgent: isUrgent)
        return turn
    }

    func begin(_ turns: SpaceQueue.Turn...) -> [Bool] { turns.map { queue.begin($0, freeByteCount: 1_600) } }

    @Test func onlySmallTurnsOvertakeALargeOne() {
        let (first, large, medium) = (add(500), add(1_500), add(200))
        #expect(begin(first, large, medium, add(60), add(60)) == [true, false, false, true, false])
        queue.end(first)
        #expect(begin(medium, large) == [false, true])
        queue.resize(large, to: 1_300)
        #expect(begin(medium) == [true])
    }

    @Test func anUrgentTurnWaitsOnlyForThoseThatRun() {
        let (first, second) = (add(1_000), add(1_000))
        #expect(begin(first, second) == [true, false])
        let urgent = add(1_000, isUrgent: true)
        #expect(begin(urgent) == [false])
        queue.end(first)
        #expect(begin(second, urgent) == [false, true])
    }
}
