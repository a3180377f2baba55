package import AntiEntropy
package import CQL
package import Cluster
package import Coordination
import DataModel
package import Environment
package import Logging
import NodeRuntime

/// The settings for communication with other nodes.
extension NodeConfiguration {
    package var addedDelays: AddedDelays {
        var delays = AddedDelays()
        (delays.toAll, delays.toOtherDatacenters) = (self[.addedInternodeDelay], self[.addedInterDCDelay])
        return delays
    }

    package var messages: MessageSettings {
        var settings = MessageSettings()
        settings.delays = addedDelays
        settings.compression = InternodeCompression(rawValue: self[.internodeCompression]) ?? .dc
        settings.connectTimeout = self[.internodeTCPConnectTimeout]
        settings.formats = formats
        return settings
    }

    package var gossip: GossipLoop.Settings {
        var settings = GossipLoop.Settings()
        settings.phiThreshold = self[.phiConvictThreshold]
        return settings
    }

    package var hints: HintOptions {
        let directory: String = self[.hintsDirectory]
        var options = HintOptions(directory: directory.isEmpty ? dataDirectory + "/hints" : directory)
        options.inventoryDirectory = dataDirectory + "/metadata"
        options.durability = self[.commitlogSync] == "periodic" ? .written : .synced
        options.isEnabled = self[.hintedHandoffEnabled]
        options.disabledDatacenters = self[.hintedHandoffDisabledDatacenters].split(separator: ",").map {
            String($0.filter { $0 != " " })
        }
        options.window = self[.maxHintWindow]
        options.maximumBytesPerTarget = self[.maxHintsSizePerHost]
        options.fileByteCount = self[.maxHintsFileSize]
        options.flushPeriod = self[.hintsFlushPeriod]
        let longestWrite: Duration = max(self[.writeRequestTimeout], self[.counterWriteRequestTimeout])
        options.quietPeriod = max(options.quietPeriod, longestWrite * 2)
        options.throttleBytesPerSecond = self[.hintedHandoffThrottle]
        return options
    }

    var continuousRepair: ContinuousRepair.Options {
        var options = ContinuousRepair.Options()
        options.isEnabled = self[.continuousRepair]
        options.window = self[.continuousRepairWindow]
        return options
    }

    package var streams: StreamSettings {
        var settings = StreamSettings()
        settings.bytesPerSecond = self[.streamThroughputOutbound] ?? settings.bytesPerSecond
        settings.isAdaptive = self[.streamThroughputOutbound] == nil
        settings.interDatacenterBytesPerSecond = self[.interDCStreamThroughputOutbound]
        return settings
    }

    package func batchLog(reportingTo log: Logger) -> BatchLog.Options {
        var options = BatchLog.Options()
        options.throttleBytesPerSecond = self[.batchlogReplayThrottle]
        options.reportUndecodable = { batch, reason in
            log.error(
                "A logged batch cannot be decoded, and may be applied in part",
                metadata: ["batch.id": "\(batch)", "reason": "\(reason)"])
        }
        return options
    }
}

/// Parses and resolves the addresses in the configuration.
package enum NodeAddresses {
    package static func resolve(_ text: String, _ port: Int, _ host: Host) async throws -> SocketAddress {
        let found = try await host.network.resolve(text, port: UInt16(clamping: port))
        guard let first = found.first(where: { $0.host.count == 4 }) ?? found.first else {
            throw ConfigurationError("Cannot resolve the address \(text).")
        }
        return first
    }

    /// Returns the address to advertise for a listener bound to `address`.
    ///
    /// - Parameter broadcast: the configured broadcast address; empty if not set.
    static func reachable(
        _ address: SocketAddress, _ broadcast: String, setting: String, _ host: Host
    ) async throws -> SocketAddress {
        if !broadcast.isEmpty { return try await resolve(broadcast, Int(address.port), host) }
        guard address.host.contains(where: { $0 != 0 }) else {
            throw ConfigurationError.permanent(
                "\(address.hostText) is a wildcard address: set \(setting) to the address at which this node can be "
                    + "reached.")
        }
        return address
    }

    typealias SeedEntry = (name: String, port: Int)

    /// Parses the setting `seeds`: comma-separated host names or addresses, each with an optional port.
    static func seeds(_ text: String, defaultPort: Int) throws(ConfigurationError) -> [SeedEntry] {
        var seeds: [SeedEntry] = []
        for entry in text.split(separator: ",") {
            let trimmed: String = String(entry.filter { $0 != " " })
            if !trimmed.isEmpty { seeds.append(try parseSeed(trimmed, defaultPort)) }
        }
        return seeds
    }

    /// Parses `name`, `name:port`, `[IPv6]:port` or a bare IPv6 address.
    private static func parseSeed(_ text: String, _ defaultPort: Int) throws(ConfigurationError) -> SeedEntry {
        let refusal = ConfigurationError("Invalid entry \"\(text)\" for setting seeds: expected host or host:port.")
        if text.hasPrefix("[") {
            guard let end = text.firstIndex(of: "]") else { throw refusal }
            let name = String(text[text.index(after: text.startIndex)..<end])
            let rest: Substring = text[text.index(after: end)...]
            if rest.isEmpty { return (name, defaultPort) }
            guard rest.hasPrefix(":"), let port = UInt16(rest.dropFirst()) else { throw refusal }
            return (name, Int(port))
        }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        if parts.count != 2 { return (text, defaultPort) }
        guard let port = UInt16(parts[1]) else { throw refusal }
        return (String(parts[0]), Int(port))
    }

    package static func endpoint(_ address: SocketAddress) -> InetEndpoint {
        InetEndpoint(address: InetAddress(bytes: address.host) ?? .loopback, port: Int32(address.port))
    }
}

extension NodeConfiguration {
    /// Returns the tokens of `initial_token`, sorted.
    func initialTokens() throws(ConfigurationError) -> [Token] {
        let words: [Substring] = self[.initialToken].split { $0 == "," || $0.isWhitespace }
        let tokens: Set<Token> = Set(words.compactMap { Int64($0) }.map { Token($0) })
        guard tokens.count == words.count, tokens.count <= LocalNode.maximumTokenCount else {
            throw ConfigurationError(
                "initial_token must be at most 1536 different 64-bit integers, separated by commas.")
        }
        // The lowest token has no keys, so the highest ends the same range.
        return Set(tokens.map { $0 == .minimum ? .maximum : $0 }).sorted()
    }
}
