import Environment
import Primitives

/// How long operations take, in virtual time.
package struct SimulatedLatency: Sendable {
    package var minimum: Duration
    package var maximum: Duration
    /// The probability that an operation takes an additional `slowDuration`.
    package var slowProbability: Double
    package var slowDuration: Duration

    package init(
        minimum: Duration, maximum: Duration, slowProbability: Double = 0, slowDuration: Duration = .zero
    ) {
        self.minimum = minimum
        self.maximum = maximum
        self.slowProbability = slowProbability
        self.slowDuration = slowDuration
    }

    package static let none = SimulatedLatency(minimum: .zero, maximum: .zero)

    func sampleNanoseconds(using generator: inout SeededGenerator) -> UInt64 {
        let low: UInt64 = minimum.wholeNanoseconds
        let high: UInt64 = maximum.wholeNanoseconds
        let latency: UInt64 = high > low ? low + generator.next(upperBound: high - low) : low
        return generator.chance(slowProbability) ? latency + slowDuration.wholeNanoseconds : latency
    }
}

/// The faults injected into a simulated disk. By default no operation fails.
package struct DiskFaults: Sendable {
    /// The probability that an operation fails with an I/O error, from 0 to 1.
    package var failureProbability: Double = 0
    /// The zero-based index of an operation that fails, as counted by `SimulatedDisk.operationCount`.
    package var failingOperation: Int?
    /// Whether injected failures report a full disk.
    package var failsAsFull = false
    /// If set, only operations on paths that contain this string fail.
    package var failingPathPart: String?
    /// The limit on the total size of all files. Nil means no limit.
    package var capacityByteCount: Int?
    /// A directory on a different file system. Hard links cannot cross its boundary.
    package var crossDeviceDirectory: String?
    /// The probability that `readIfCached` misses.
    package var cacheMissProbability: Double = 0.1
    /// While set, no operation completes, as on a cloud volume that has stalled.
    package var isHung = false
    package var latency = SimulatedLatency(minimum: .microseconds(20), maximum: .microseconds(200))

    package init() {}
}

/// Linux `errno` values.
enum SystemErrorNumber {
    static let inputOutput: Int32 = 5
    static let badDescriptor: Int32 = 9
    static let crossDevice: Int32 = 18
    static let notADirectory: Int32 = 20
    static let isADirectory: Int32 = 21
    static let invalid: Int32 = 22
    static let directoryNotEmpty: Int32 = 39
    static let connectionReset: Int32 = 104
}

extension DiskError {
    static func inputOutput(_ path: String) -> DiskError {
        .failed(path: path, code: SystemErrorNumber.inputOutput, reason: "Input/output error")
    }

    static func invalid(_ path: String) -> DiskError {
        .failed(path: path, code: SystemErrorNumber.invalid, reason: "Invalid argument")
    }
}
