/// A snapshot of Linux's cumulative disk and network counters on the load generator's machine.
package struct DeviceCounters: Sendable {
    /// The busy seconds of each disk.
    private var busySeconds: [String: Double] = [:]
    /// Transferred bytes divided by link speed, for each direction of each interface with a known speed.
    private var wireSeconds: [String: Double] = [:]

    /// - Parameters:
    ///   - hasServer: whether the server is on this machine; otherwise the disks are irrelevant.
    ///   - read: returns the text of a file, or nil if it does not exist.
    package init(hasServer: Bool, read: (String) -> String?) {
        func lines(_ path: String) -> [[Substring]] {
            (read(path) ?? "").split(separator: "\n").map { $0.split { $0 == " " || $0 == ":" } }
        }
        for fields in lines("/proc/diskstats") where hasServer && fields.count > 12 {
            busySeconds[String(fields[2])] = Double(fields[12]).map { $0 / 1_000 }
        }
        for fields in lines("/proc/net/dev") where fields.count > 9 {
            guard let received = Double(fields[1]), let sent = Double(fields[9]), received + sent > 0,
                let megabits = lines("/sys/class/net/\(fields[0])/speed").first?.first.flatMap({ Double($0) }),
                megabits > 0
            else { continue }
            wireSeconds["\(fields[0]), receiving"] = received * 8 / (megabits * 1e6)
            wireSeconds["\(fields[0]), sending"] = sent * 8 / (megabits * 1e6)
        }
    }

    /// Returns the busiest disk and network link since an earlier snapshot.
    package func use(since earlier: DeviceCounters, seconds: Double) -> (disk: DeviceUse?, network: DeviceUse?) {
        func busiest(_ before: [String: Double], _ after: [String: Double]) -> DeviceUse? {
            let all: [DeviceUse] = after.compactMap { name, value in
                before[name].map { DeviceUse(name: name, share: min(1, max(0, value - $0) / max(seconds, 1e-3))) }
            }
            return all.max { ($0.share, $1.name) < ($1.share, $0.name) }
        }
        return (busiest(earlier.busySeconds, busySeconds), busiest(earlier.wireSeconds, wireSeconds))
    }
}

/// The utilization of a device during a run.
package struct DeviceUse: Sendable, Equatable {
    package let name: String
    /// 0 to 1.
    package let share: Double
}
