import AdminProtocol

/// Formats the output of `info` and `version` as Cassandra does.
enum NodeText {
    static func info(_ report: NodeReport, showsTokens: Bool) -> String {
        var lines: [(String, String)] = [
            ("ID", report.id), ("Gossip active", String(report.isGossiping)),
            ("Native Transport active", String(report.isServingClients)),
            ("Load", NumberText.byteCount(report.loadByteCount)),
            ("Generation No", String(report.isGossiping ? report.generation : 0)),
            ("Uptime (seconds)", String(report.uptimeSeconds)),
        ]
        if let used = report.residentByteCount, let total = report.memoryByteCount {
            // There is no managed heap, so report the resident memory and the total memory.
            lines.append(("Heap Memory (MB)", "\(megabytes(used)) / \(megabytes(total))"))
        }
        lines += [
            ("Data Center", report.datacenter), ("Rack", report.rack), ("Shards", String(report.shardCount)),
            ("Metadata epoch", String(report.epoch)),
        ]
        if let cache = report.cache {
            let requests: Int = cache.hitCount + cache.missCount
            let rate: String =
                requests == 0 ? "NaN" : NumberText.decimal(Double(cache.hitCount) / Double(requests), places: 3)
            lines.append(
                (
                    "Chunk Cache",
                    "entries \(cache.entryCount), size \(NumberText.byteCount(cache.byteCount)), capacity "
                        + "\(NumberText.byteCount(cache.byteLimit)), \(cache.missCount) misses, \(requests) requests, "
                        + "\(rate) hit rate"
                ))
        }
        if let condition = report.condition { lines.append(("Condition", condition)) }
        if !report.certificates.isEmpty {
            let expirations: [String] = report.certificates.map { "\($0.port) until \($0.endDate)" }
            lines.append(("Certificates", expirations.joined(separator: ", ")))
        }
        if let percent = report.percentRepaired { lines.append(("Percent Repaired", "\(percent)%")) }
        if report.tokens.count == 1 || showsTokens {
            lines += report.tokens.map { ("Token", String($0)) }
        } else if report.tokens.isEmpty {
            lines.append(("Token", "(node is not joined to the cluster)"))
        } else {
            lines.append(("Token", "(invoke with -T/--tokens to see all \(report.tokens.count) tokens)"))
        }
        lines += [
            ("Bootstrap state", bootstrapState(report.state)), ("Decommissioning", String(report.state == .leaving)),
        ]
        return lines.map { name, value in TextTable.padded(name, 23) + ": " + value + "\n" }.joined()
    }

    private static func bootstrapState(_ state: RingState) -> String {
        switch state {
        case .joining: "IN_PROGRESS"
        case .left: "DECOMMISSIONED"
        case .normal, .leaving, .moving: "COMPLETED"
        }
    }

    static func version(_ report: VersionReport, isVerbose: Bool) -> String {
        var text = "ReleaseVersion: \(report.release)\n"
        if isVerbose {
            let protocols: String = report.protocols.map { "\($0)/v\($0)" }.joined(separator: ", ")
            text += "CQLVersion: \(report.cql)\nNativeProtocolVersions: \(protocols)\n"
        }
        return text
    }

    private static func megabytes(_ byteCount: Int) -> String {
        NumberText.decimal(Double(byteCount) / 1_048_576, places: 2)
    }
}
