import Primitives

/// The object storage of a world, which all its machines share through `Host.objects`. Every bucket exists.
///
///     world.objects.faults.failureAfterEffectProbability = 0.1
///     world.objects["bucket"].corrupt("prefix/manifest.json")
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedObjects: @unchecked Sendable {
    package struct Faults: Sendable {
        /// The probability that a request fails without an effect.
        package var failureBeforeEffectProbability: Double = 0
        /// The probability that a request takes effect and then fails.
        package var failureAfterEffectProbability: Double = 0
        /// The probability that a read returns too few bytes, without an error.
        package var truncatedReadProbability: Double = 0
        /// The latency of a request. It takes effect halfway through.
        package var delay: ClosedRange<Duration> = Duration.milliseconds(1)...Duration.milliseconds(1)
        package var isUnreachable: Bool = false
        /// The names of machines that cannot reach the service.
        package var unreachableFrom: Set<String> = []

        package init() {}
    }

    package enum Operation: Sendable {
        case put, beginUpload, append, finish, abort, get, list, delete
    }

    package struct Request: Sendable {
        package let operation: Operation
        package let key: String
        package let machine: String
    }

    package enum Failure: Sendable {
        case beforeEffect, afterEffect, refusal
    }

    package var faults: Faults = Faults()
    /// Called for every request just before it takes effect, and can make it fail.
    package var intercept: ((Request) -> Failure?)?
    /// The size of an upload part. It is small, so that test files have several parts.
    package var partByteCount: Int = 16 << 10
    private var buckets: [String: SimulatedBucket] = [:]
    private var generator: SeededGenerator

    /// Uses a separate generator, so that it does not change the simulation's random sequence.
    init(seed: UInt64) {
        self.generator = SeededGenerator(seed: ~seed)
    }

    /// A bucket. Assign one to share it with another world.
    package subscript(name: String) -> SimulatedBucket {
        get {
            let bucket: SimulatedBucket = buckets[name] ?? SimulatedBucket()
            buckets[name] = bucket
            return bucket
        }
        set { buckets[name] = newValue }
    }

    func nextDelay() -> Duration {
        let spread: UInt64 = (faults.delay.upperBound - faults.delay.lowerBound).wholeNanoseconds
        return faults.delay.lowerBound + .nanoseconds(spread == 0 ? 0 : generator.below(Int(spread)))
    }

    func failure(of request: Request) -> Failure? {
        if faults.isUnreachable || faults.unreachableFrom.contains(request.machine) { return .beforeEffect }
        if let failure = intercept?(request) { return failure }
        if generator.chance(faults.failureBeforeEffectProbability) { return .beforeEffect }
        return generator.chance(faults.failureAfterEffectProbability) ? .afterEffect : nil
    }

    func deliveredByteCount(of byteCount: Int) -> Int {
        byteCount > 0 && generator.chance(faults.truncatedReadProbability) ? generator.below(byteCount) : byteCount
    }
}
