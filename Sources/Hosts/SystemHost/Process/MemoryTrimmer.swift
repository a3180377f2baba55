import CSystemCalls
import Glibc

/// Returns the allocator's free memory to the system: once a burst is over, and whenever the process nears its budget.
///
/// A trim briefly blocks the allocations of each thread, so a busy process is otherwise left alone.
package struct MemoryTrimmer {
    private let budgetByteCount: Int
    /// The resident memory after the last trim, or less if it has fallen since.
    private var baseline: Int
    private var hasPendingTrim: Bool = false

    package init(budgetByteCount: Int, residentByteCount: Int) {
        (self.budgetByteCount, self.baseline) = (budgetByteCount, residentByteCount)
    }

    /// - Parameter cores: the CPU time since the last call, as a share of the elapsed time.
    package mutating func shouldTrim(residentByteCount: Int, cores: Double) -> Bool {
        baseline = min(baseline, residentByteCount)
        let hasGrown: Bool = residentByteCount > baseline + budgetByteCount / 64
        let isQuiet: Bool = cores < 0.1
        hasPendingTrim = hasPendingTrim || cores > 0.3 || residentByteCount > baseline + 16 << 20
        guard isQuiet ? hasPendingTrim : hasGrown && residentByteCount > budgetByteCount / 8 * 5 else { return false }
        if isQuiet { hasPendingTrim = false }
        return true
    }

    package mutating func trimmed(to residentByteCount: Int) { baseline = residentByteCount }

    /// Runs until its task is canceled.
    package static func run(budgetByteCount: Int) async {
        var trimmer: MemoryTrimmer = MemoryTrimmer(
            budgetByteCount: budgetByteCount, residentByteCount: ProcessResources.residentByteCount)
        var cpuNanoseconds: UInt64 = ProcessResources.cpuNanoseconds
        while (try? await Task.sleep(nanoseconds: 500_000_000)) != nil {
            let cores: Double = Double(ProcessResources.cpuNanoseconds - cpuNanoseconds) / 5e8
            if trimmer.shouldTrim(residentByteCount: ProcessResources.residentByteCount, cores: cores) {
                malloc_trim(0)
                trimmer.trimmed(to: ProcessResources.residentByteCount)
            }
            cpuNanoseconds = ProcessResources.cpuNanoseconds
        }
    }
}
