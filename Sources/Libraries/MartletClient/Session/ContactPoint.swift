import Driver
import Environment

/// A contact point as users write it: `node1`, `node1:9042`, `10.0.0.1`, `[::1]:9042`, `::1`.
struct ContactPoint: Equatable {
    static let defaultPort: UInt16 = 9_042

    let host: String
    let port: UInt16

    /// - Throws: `ClientError.invalidValue` unless the text is a host name or an address with an optional port.
    init(_ text: String) throws {
        let syntaxError = ClientError.invalidValue(
            "'\(text)' is not a valid contact point: expected host or host:port (the default port is 9042)"
        )
        var (host, port): (Substring, Substring?) = (text[...], nil)
        if text.hasPrefix("[") {
            guard let end = text.firstIndex(of: "]") else { throw syntaxError }
            host = text[text.index(after: text.startIndex)..<end]
            let rest: Substring = text[text.index(after: end)...]
            guard rest.isEmpty || rest.hasPrefix(":") else { throw syntaxError }
            port = rest.isEmpty ? nil : rest.dropFirst()
        } else if text.count(where: { $0 == ":" }) == 1, let colon = text.firstIndex(of: ":") {
            host = text[..<colon]
            port = text[text.index(after: colon)...]
        }
        guard !host.isEmpty, !host.contains(where: \.isWhitespace) else { throw syntaxError }
        if let port {
            guard let number = UInt16(port), number > 0 else { throw syntaxError }
            self.port = number
        } else {
            self.port = ContactPoint.defaultPort
        }
        self.host = String(host)
    }

    /// Resolves all contact points, in order, skipping unknown hosts.
    ///
    /// - Throws: `ClientError.unknownHost` if none can be resolved.
    static func addresses(of texts: [String], network: any Network) async throws -> [SocketAddress] {
        let points: [ContactPoint] = try texts.map { try ContactPoint($0) }
        var addresses: [SocketAddress] = []
        for point in points {
            // An unknown host is not an error if another one resolves.
            let found: [SocketAddress] = (try? await network.resolve(point.host, port: point.port)) ?? []
            for address in found where !addresses.contains(address) { addresses.append(address) }
        }
        guard !addresses.isEmpty else {
            throw points.isEmpty ? ClientError.noHosts : .unknownHost(points.map(\.host).joined(separator: "', '"))
        }
        return addresses
    }
}
