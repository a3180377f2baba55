import Testing

@testable import Query

@Suite struct WriteMemoryTests {
    @Test(arguments: [false, true]) func theWindowFollowsTheLatencyOfWrites(isDistant: Bool) throws {
        let (memory, size, limit) = (WriteMemory(), 1 << 20, 64 << 20)
        func concurrency(wasSlow: Bool) throws -> Int {
            var charges: [WriteMemory.Charge] = []
            while memory.admits(isDistant: isDistant, limit: .max) {
                charges.append(memory.charge(try memory.take(size, limit: limit), slowAfter: nil, isDistant: isDistant))
            }
            #expect(memory.admits(isDistant: !isDistant, limit: limit) == (charges.count < 64))
            for charge in charges {
                memory.noteEnd(of: charge, wasSlow: wasSlow, limit: limit)
                memory.release(charge)
            }
            return charges.count
        }
        #expect(try (0..<30).map { _ in try concurrency(wasSlow: false) }.last == (isDistant ? 32 : 64))
        #expect(try (0..<30).map { _ in try concurrency(wasSlow: true) }.last == 2)
    }
}
