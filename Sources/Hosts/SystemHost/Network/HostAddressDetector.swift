import Glibc

/// Finds the address at which other machines can reach this one, if it is unambiguous.
package enum HostAddressDetector {
    /// Why no address was found.
    package enum Fault: Error, Equatable {
        case none
        case several([String])
        /// The network interfaces could not be listed.
        case unlisted(reason: String)
    }

    /// Returns the IPv4 address of the only non-loopback interface, or else its IPv6 address.
    package static func find() throws(Fault) -> String {
        var first: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&first) == 0 else { throw .unlisted(reason: String(cString: strerror(errno))) }
        defer { freeifaddrs(first) }
        var found: [Int32: [String]] = [:]
        var next: UnsafeMutablePointer<ifaddrs>? = first
        while let entry = next?.pointee {
            next = entry.ifa_next
            let flags: UInt32 = entry.ifa_flags
            let isUsable: Bool = flags & UInt32(IFF_UP) != 0 && flags & UInt32(IFF_LOOPBACK) == 0
            guard isUsable, let address = entry.ifa_addr, let text = text(of: address) else { continue }
            found[Int32(address.pointee.sa_family), default: []].append(text)
        }
        return try choose(version4: found[AF_INET] ?? [], version6: found[AF_INET6] ?? [])
    }

    /// Picks the only candidate, ignoring link-local IPv6 addresses.
    package static func choose(version4: [String], version6: [String]) throws(Fault) -> String {
        let global: [String] = version6.filter { !$0.lowercased().hasPrefix("fe80:") }
        let choices: [String] = version4.isEmpty ? global : version4
        guard let only = choices.first else { throw .none }
        guard choices.count == 1 else { throw .several(choices) }
        return only
    }

    private static func text(of address: UnsafeMutablePointer<sockaddr>) -> String? {
        let byteCount: Int
        switch Int32(address.pointee.sa_family) {
        case AF_INET: byteCount = MemoryLayout<sockaddr_in>.size
        case AF_INET6: byteCount = MemoryLayout<sockaddr_in6>.size
        default: return nil
        }
        var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        let result: Int32 = getnameinfo(
            address, socklen_t(byteCount), &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
        guard result == 0 else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
