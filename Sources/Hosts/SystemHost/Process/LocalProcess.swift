package import Environment
import Glibc

/// Inspects other processes on this machine through `/proc`.
package enum LocalProcess {
    /// Returns the CPU time of all threads of a process in nanoseconds, or nil if the process does not exist.
    package static func cpuNanoseconds(of process: Int32) -> UInt64? {
        guard let bytes = try? SmallFiles.read("/proc/\(process)/stat", limit: 1 << 20) else { return nil }
        var (clock, time): (clockid_t, timespec) = (0, timespec())
        if clock_getcpuclockid(process, &clock) == 0, clock_gettime(clock, &time) == 0 {
            return UInt64(time.tv_sec) &* 1_000_000_000 &+ UInt64(time.tv_nsec)
        }
        // Clock ticks of 10 ms are too coarse for a short measurement, but always available.
        let ticks: Int = sysconf(Int32(_SC_CLK_TCK))
        guard let used = usedTicks(String(decoding: bytes, as: UTF8.self)), ticks > 0 else { return nil }
        return used &* 1_000_000_000 / UInt64(ticks)
    }

    /// Returns the sum of fields 14 and 15 of `/proc/PID/stat` (proc(5)). The name in field 2 may contain any
    /// character.
    static func usedTicks(_ line: String) -> UInt64? {
        guard let end = line.lastIndex(of: ")") else { return nil }
        let fields: [Substring] = line[line.index(after: end)...].split(separator: " ")
        guard fields.count > 12, let user = UInt64(fields[11]), let system = UInt64(fields[12]) else { return nil }
        return user &+ system
    }

    /// Returns the process that listens on a TCP address, or nil if there is none on this machine or it belongs to
    /// another user.
    package static func listening(at address: SocketAddress) -> Int32? {
        // A kernel without IPv6 has no second table.
        let tables: [UInt8] = ["/proc/net/tcp", "/proc/net/tcp6"].flatMap { (try? SmallFiles.read($0)) ?? [] }
        let sockets: [String] = listeners(String(decoding: tables, as: UTF8.self), at: address)
        if sockets.isEmpty { return nil }
        for name in names(in: "/proc") {
            guard let process = Int32(name) else { continue }
            let folder = "/proc/\(name)/fd"
            if names(in: folder).contains(where: { sockets.contains(linkTarget("\(folder)/\($0)")) }) { return process }
        }
        return nil
    }

    /// The sockets that accept connections to an address, in the form of links in `/proc/PID/fd`.
    ///
    /// A wildcard listener counts only if the address is a loopback address or the local end of some socket.
    package static func listeners(_ table: String, at address: SocketAddress) -> [String] {
        // Field 1 is the local address, field 3 the state (0A for listening), and field 9 the inode.
        let rows: [[Substring]] = table.split(separator: "\n").map { $0.split(separator: " ") }.filter { $0.count > 9 }
        let isVersion4: Bool = address.host.count == 4
        let mapped: [UInt8] = [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF] + address.host
        var hosts: [String] = (isVersion4 ? [address.host, mapped] : [address.host]).map(tableText)
        let isLoopback: Bool = isVersion4 ? address.host[0] == 127 : address.host.drop { $0 == 0 } == [1]
        if isLoopback || rows.contains(where: { row in hosts.contains { row[1].hasPrefix($0 + ":") } }) {
            hosts += [address.host.count, 16].map { tableText([UInt8](repeating: 0, count: $0)) }
        }
        for host in hosts {
            let local: String = "\(host):\(hexadecimal(address.port))"
            let found: [String] = rows.filter { $0[1] == local && $0[3] == "0A" }.map { "socket:[\($0[9])]" }
            if !found.isEmpty { return found }
        }
        return []
    }

    /// The kernel prints an address as 32-bit words in the machine's byte order.
    private static func tableText(_ host: [UInt8]) -> String {
        stride(from: 0, to: host.count - 3, by: 4).map { start in
            hexadecimal(host.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: start, as: UInt32.self) })
        }.joined()
    }

    private static func hexadecimal(_ number: some FixedWidthInteger) -> String {
        let digits: String = String(number, radix: 16, uppercase: true)
        return String(repeating: "0", count: number.bitWidth / 4 - digits.count) + digits
    }

    private static func names(in folder: String) -> [String] {
        guard let directory = opendir(folder) else { return [] }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            names.append(
                withUnsafePointer(to: &entry.pointee.d_name) { name in
                    name.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
                })
        }
        return names
    }

    private static func linkTarget(_ path: String) -> String {
        var bytes = [CChar](repeating: 0, count: 256)
        let count: Int = readlink(path, &bytes, bytes.count)
        guard count > 0 else { return "" }
        return String(decoding: bytes[..<count].map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
