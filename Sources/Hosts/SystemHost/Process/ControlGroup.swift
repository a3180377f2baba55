/// The CPU and memory limits that control groups impose on the process, as in containers and services (cgroups(7)).
///
/// A pure value computed from the contents of the system's files. A group is also subject to its ancestors' limits.
package struct ControlGroup: Sendable {
    /// The CPU quota in CPUs, rounded up. Nil if there is no limit.
    package let cpuCount: Int?
    /// Nil when there is no limit.
    package let memoryByteCount: Int?

    /// - Parameter read: returns the contents of a file, or nil if it cannot be read.
    package init(read: (String) -> String?) {
        var cpuLimits: [Int] = []
        var memoryLimits: [Int] = []
        for line in (read("/proc/self/cgroup") ?? "").split(separator: "\n") {
            // The fields are ID, controllers and path. cgroup v2 has a single line without controllers.
            let parts: [Substring] = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard parts.count == 3 else { continue }
            let controllers: [Substring] = parts[1].split(separator: ",")
            for path in ControlGroup.withParents(String(parts[2])) {
                if controllers.isEmpty {
                    let directory: String = "/sys/fs/cgroup" + path
                    let fields: [Substring] = (read(directory + "/cpu.max") ?? "").split { $0.isWhitespace }
                    if fields.count == 2 { cpuLimits += ControlGroup.count(fields[0], fields[1]) }
                    memoryLimits += ControlGroup.limit(read(directory + "/memory.max"))
                    // Above this limit the kernel throttles the process instead of killing it.
                    memoryLimits += ControlGroup.limit(read(directory + "/memory.high"))
                }
                if controllers.contains("cpu") {
                    let directory: String = "/sys/fs/cgroup/cpu" + path
                    let (quota, period) = (
                        read(directory + "/cpu.cfs_quota_us"), read(directory + "/cpu.cfs_period_us")
                    )
                    if let quota, let period { cpuLimits += ControlGroup.count(quota, period) }
                }
                if controllers.contains("memory") {
                    memoryLimits += ControlGroup.limit(read("/sys/fs/cgroup/memory" + path + "/memory.limit_in_bytes"))
                }
            }
        }
        self.cpuCount = cpuLimits.min()
        self.memoryByteCount = memoryLimits.min()
    }

    /// Returns a path and all its ancestors. The root is the empty path.
    ///
    /// In a container the path may be the host's, in which case only the root is visible.
    private static func withParents(_ path: String) -> [String] {
        let names: [Substring] = path.split(separator: "/")
        return (0...names.count).map { count in names.prefix(count).map { "/\($0)" }.joined() }
    }

    private static func count(_ quota: some StringProtocol, _ period: some StringProtocol) -> [Int] {
        guard let quota = number(quota), let period = number(period), quota > 0, period > 0 else { return [] }
        return [(quota - 1) / period + 1]
    }

    /// A limit larger than any real machine means no limit.
    private static func limit(_ text: String?) -> [Int] {
        text.flatMap { number($0) }.map { $0 > 0 && $0 < 1 << 60 ? [$0] : [] } ?? []
    }

    private static func number(_ text: some StringProtocol) -> Int? {
        Int(String(text.filter { !$0.isWhitespace }))
    }
}
