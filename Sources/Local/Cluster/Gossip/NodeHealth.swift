/// What a node currently cannot do, and why. Empty while the node is healthy.
///
/// The node publishes it through gossip, operators see it, and coordinators act on it. A reason is worded to follow the
/// node's name: "takes no writes: no space left on /data".
package struct NodeHealth: Hashable, Sendable, CustomStringConvertible {
    package enum Impairment: String, CaseIterable, Sendable {
        /// The node rejects writes, so coordinators store hints for it.
        case writes
        /// The node's disk hangs. It still gets writes, but coordinators choose other replicas where they can.
        case disk
        /// The node's clock is wrong, so it assigns no timestamps.
        case time
        /// The node cannot reach the majority that metadata changes need.
        case majority
        /// The node's cluster metadata is stale, so it rejects writes and requests that need authorization.
        case metadata
        /// The node has lost data of some tables, so other replicas serve those reads.
        case data
    }

    private var reasons: [Impairment: String] = [:]

    package init() {}

    package subscript(impairment: Impairment) -> String? {
        get { reasons[impairment] }
        set { reasons[impairment] = newValue }
    }

    package var isHealthy: Bool { reasons.isEmpty }

    /// Whether the node serves requests from clients and peers. The lack of a majority does not prevent that.
    package var isServing: Bool { [.writes, .disk, .time, .metadata].allSatisfy { reasons[$0] == nil } }

    package var description: String {
        Impairment.allCases.compactMap { reasons[$0] }.joined(separator: "; ")
    }

    private static let namedTableLimit = 3
    private static let fetchingRangesPrefix: String = "is fetching new ranges of"

    /// Returns the reason for `.data`, or nil if `tables` is empty.
    ///
    /// - Parameters:
    ///   - tables: names in the form `keyspace.table`.
    ///   - isFilling: whether nothing was lost, and the incomplete ranges are only unstreamed or outdated.
    package static func reason(incomplete tables: [String], isFilling: Bool = false) -> String? {
        if tables.isEmpty { return nil }
        let names: String = tables.count > namedTableLimit ? "\(tables.count) tables" : tables.joined(separator: ", ")
        return
            "\(isFilling ? fetchingRangesPrefix : "has incomplete data of") \(names) (see nodetool verify --status there)"
    }

    /// Whether the node has lost data of a keyspace. If it does not name its tables, every keyspace counts.
    package func isIncomplete(keyspace: String) -> Bool {
        guard let reason = reasons[.data] else { return false }
        let tableNames: [Substring] = reason.split(separator: " ").filter { $0.contains(".") }
        return tableNames.isEmpty || tableNames.contains { $0.hasPrefix(keyspace + ".") }
    }

    /// Whether the node lacks only ranges that it gained without streaming.
    package var isFilling: Bool { reasons[.data]?.hasPrefix(NodeHealth.fetchingRangesPrefix) ?? false }

    private static let healthyText = "OK"
    private static let maximumReasonByteCount = 1_000

    /// `OK`, or one line per impairment in the form `name: reason`.
    package var text: String {
        if isHealthy { return NodeHealth.healthyText }
        return Impairment.allCases.compactMap { impairment in
            guard let reason = reasons[impairment] else { return nil }
            let line: String = reason.replacing("\n", with: " ")
            let truncated: String = String(decoding: line.utf8.prefix(NodeHealth.maximumReasonByteCount), as: UTF8.self)
            return "\(impairment.rawValue): \(truncated)"
        }.joined(separator: "\n")
    }

    /// Parses the value that a peer published. Unknown impairments come from a newer release and are ignored.
    package init(_ text: String) {
        for line in text.split(separator: "\n") {
            guard let colon = line.firstIndex(of: ":"), let impairment = Impairment(rawValue: String(line[..<colon]))
            else {
                continue
            }
            reasons[impairment] = String(line[line.index(after: colon)...].drop { $0 == " " })
        }
    }
}
