import Primitives

/// The variables, heap and budget of one call.
///
/// Objects refer to each other by handles, so a cycle cannot leak and a long chain is not freed recursively. Garbage is
/// collected only between statements. A body cannot declare methods, so every live reference is then in a slot.
final class Machine {
    /// Slots are untyped. Handles start at an unlikely number, so that few integers keep an object alive.
    private static let firstHandle: Value = 0x0123_4567 << 32
    private static let objectByteCount: Int = 80
    private static let collectionIntervalByteCount: Int = 256 << 10

    @exclusivity(unchecked) var slots: [Value]
    @exclusivity(unchecked) var result: Value = .null
    @exclusivity(unchecked) private(set) var context: JavaCallContext
    /// Nil while constants are evaluated.
    private(set) var signature: FunctionSignature?
    var random: SplitMix64
    private(set) lazy var subjectMemory: SubjectMemory = SubjectMemory()
    @exclusivity(unchecked) private var heap: [JavaObject?] = []
    @exclusivity(unchecked) private var freeIndices: [Int] = []
    @exclusivity(unchecked) private var remainingStepCount: Int
    @exclusivity(unchecked) private var byteCount: Int = 0
    @exclusivity(unchecked) private var nextCollectionByteCount: Int = Machine.collectionIntervalByteCount
    @exclusivity(unchecked) private var depth: Int = 0

    init(slotCount: Int, context: JavaCallContext, signature: FunctionSignature?) {
        self.slots = [Value](repeating: .null, count: slotCount)
        self.context = context
        self.signature = signature
        self.random = SplitMix64(state: UInt64(truncatingIfNeeded: context.randomSeed))
        self.remainingStepCount = context.limits.stepCount
    }

    /// Prepares another call with the same heap.
    func restart(_ context: JavaCallContext) {
        self.context = context
        random = SplitMix64(state: UInt64(truncatingIfNeeded: context.randomSeed))
        remainingStepCount = context.limits.stepCount
    }

    /// Prepares a call of another function with the same heap.
    func restart(_ context: JavaCallContext, for function: JavaFunction) {
        restart(context)
        slots = [Value](repeating: .null, count: function.slotCount)
        signature = function.signature
    }

    // MARK: Limits

    var stepCount: Int { context.limits.stepCount - remainingStepCount }
    /// The size of the objects, including garbage, and of the tables that refer to them.
    var heldByteCount: Int { byteCount + 8 * (slots.count + heap.count + freeIndices.count) }

    @inline(never)
    func spend(_ stepCount: Int) throws {
        guard stepCount <= remainingStepCount else { throw Machine.exceeded(context.limits.stepCount, "steps") }
        remainingStepCount -= stepCount
    }

    /// Checks that `addedByteCount` additional bytes would fit, before they are allocated.
    @inline(never)
    func expect(byteCount addedByteCount: Int) throws {
        guard addedByteCount <= context.limits.byteCount - byteCount else {
            throw Machine.exceeded(context.limits.byteCount, "bytes of memory")
        }
    }

    /// Adds bytes that an object now holds to the memory usage.
    @inline(never)
    func reserve(byteCount addedByteCount: Int) throws {
        try expect(byteCount: addedByteCount)
        try spend(1 + addedByteCount / 32)
        byteCount += addedByteCount
    }

    /// Enters a nested value, enforcing the depth limit.
    func descend() throws {
        guard depth < JavaLimits.maximumValueDepth else {
            throw Machine.exceeded(JavaLimits.maximumValueDepth, "levels of nesting")
        }
        try spend(4)
        depth += 1
    }

    func ascend() { depth -= 1 }

    @inline(never)
    static func exceeded(_ limit: Int, _ unit: String) -> JavaFailure {
        .limitExceeded("The function exceeded the limit of \(limit) \(unit) for one call")
    }

    func beginIteration(stepCount: Int) throws {
        try spend(stepCount)
        try collectIfDue()
    }

    // MARK: Heap

    @inline(never)
    func new(_ object: JavaObject) throws -> Value {
        try reserve(byteCount: Machine.objectByteCount + object.byteCount)
        try spend(4)
        if !freeIndices.isEmpty {
            let index: Int = freeIndices.removeLast()
            heap[index] = object
            return Machine.firstHandle + index
        }
        if heap.isEmpty { heap.reserveCapacity(8) }
        heap.append(object)
        return Machine.firstHandle + heap.count - 1
    }

    /// Nil for null.
    @inline(never)
    func find(_ reference: Value) -> JavaObject? {
        let index: Int = reference &- Machine.firstHandle
        return index >= 0 && index < heap.count ? heap[index] : nil
    }

    func collectIfDue() throws {
        if byteCount > nextCollectionByteCount { try collect() }
    }

    private func collect() throws {
        var isLive = [Bool](repeating: false, count: heap.count)
        var (pending, visitCount): ([Value], Int) = (slots, 0)
        byteCount = 0
        while let reference = pending.popLast() {
            visitCount += 1
            guard let object = find(reference), !isLive[reference - Machine.firstHandle] else { continue }
            isLive[reference - Machine.firstHandle] = true
            byteCount += Machine.objectByteCount + object.byteCount
            pending += object.references
        }
        for index in heap.indices where !isLive[index] && heap[index] != nil {
            heap[index] = nil
            freeIndices.append(index)
        }
        let growth: Int = min(byteCount + 8 * heap.count, (context.limits.byteCount - byteCount) / 2)
        nextCollectionByteCount = byteCount + max(Machine.collectionIntervalByteCount, growth)
        try spend(visitCount + heap.count / 4)
    }
}
