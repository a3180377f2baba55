import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Tells the repairer of each range where this node knows that writes were missed, so that the reports of several nodes
/// lead to one repair. This node keeps a mark until the repairer answers that it has verified the range since.
///
///     report := the sender's second i64 · (table (16) · marks)*        response := (table (16) · verified marks)*
///
/// Confined to loop 0.
final class MissedReports {
    private typealias Marks = [(table: UUID, seconds: TokenTimeMap)]

    private static let timeout: Duration = .seconds(10)
    /// Further tables are reported once these are verified.
    private static let runLimit: Int = 65_536

    private let services: ContinuousRepair.Services
    /// The nodes that have not accepted their last report.
    private var refusers: Set<NodeID> = []
    /// Whether a report has marked a range since this was last reset.
    var hasNewMarks: Bool = false

    init(_ services: ContinuousRepair.Services) { self.services = services }

    /// Whether this node has to repair what it knows of the ranges of a repairer.
    func standsIn(for repairer: NodeID) -> Bool {
        repairer == services.local || refusers.contains(repairer) || services.messenger.formats < .repairBundles
    }

    private func reports(_ ring: RingRanges) async -> [NodeID: Marks] {
        var repairers: [ObjectIdentifier: [NodeID: TokenRanges]] = [:]
        var reports: [NodeID: Marks] = [:]
        var runCounts: [NodeID: Int] = [:]
        for table in services.tables() where services.messenger.formats >= .repairBundles {
            guard let marks = services.missed.marks(of: table.id) else { continue }
            let plan: RingRanges.Plan = ring.plan(of: table)
            let possible: [NodeID: TokenRanges] =
                repairers[ObjectIdentifier(plan)]
                ?? Dictionary(grouping: plan.targets.filter(services.isPossible)) { $0.replicas[0] }
                .mapValues { TokenRanges($0.map(\.range)) }
            repairers[ObjectIdentifier(plan)] = possible
            for (node, tokens) in possible where node != services.local && runCounts[node] ?? 0 < MissedReports.runLimit
            {
                let own: TokenTimeMap = marks.clamped(to: tokens)
                if own.isEmpty { continue }
                // The receiver ignores the ranges of others.
                let shorter: TokenTimeMap = marks.runs.count < own.runs.count ? marks : own
                reports[node, default: []].append((table.id, shorter))
                runCounts[node, default: 0] += shorter.runs.count
            }
            // This loop also serves clients.
            await Task.yield()
        }
        return reports
    }

    func send(_ ring: RingRanges) async {
        services.missed.spread(over: services.tables().map(\.id))
        let reports: [NodeID: Marks] = await reports(ring)
        let nodes: [NodeID] = reports.keys.sorted()
        let requests = RequestFanOut<NodeID, Marks>("report missed writes", to: nodes, of: services.host) {
            [services, reports] node in
            var writer = ByteWriter()
            writer.write(services.host.time.wallSeconds)
            MissedReports.write(reports[node] ?? [], to: &writer)
            let response: [UInt8] = try await services.messenger.request(
                .repairMissed, writer.array(), to: node, timeout: MissedReports.timeout)
            var reader = ByteReader(response.span.bytes)
            return try MissedReports.read(&reader)
        }
        let results: [Result<Marks, any Error>] = await requests.results()
        refusers = []
        for case (let node, .failure) in zip(nodes, results) { refusers.insert(node) }
        for case .success(let verified) in results {
            for (table, seconds) in verified { services.missed.clear(table, through: seconds) }
            await Task.yield()
        }
    }

    /// Adopts the marks in this node's ranges, and returns the response.
    func receive(_ body: [UInt8], _ ring: RingRanges) async throws(DecodingError) -> [UInt8] {
        let (senderSeconds, reported): (Int64, Marks) = try MissedReports.report(body)
        let now: Int64 = services.host.time.wallSeconds
        let known: [UUID: RepairTable] = Dictionary(services.tables().map { ($0.id, $0) }) { $1 }
        // Only a mark's age counts, so that a wrong clock neither hides it nor keeps it for long.
        let local: (Int64) -> Int64 = { min(now + MissedWrites.aheadSeconds, now &- (senderSeconds &- $0)) }
        var verified: Marks = []
        for (id, seconds) in reported {
            guard let table = known[id] else { continue }
            let tokens: TokenRanges = ring.plan(of: table).tokens(repairedBy: services.local)
            let (marks, cuts): (TokenTimeMap, TokenTimeMap) = (
                seconds.clamped(to: tokens), services.watermarks.cuts(of: id)
            )
            let isVerified: (Int64, Int64) -> Bool = { mark, cut in local(mark) < cut && cut <= now }
            services.missed.adopt(
                id,
                marks.combined(with: cuts) {
                    $0 == TokenTimeMap.never || isVerified($0, $1) ? TokenTimeMap.never : local($0)
                })
            let done: TokenTimeMap = marks.combined(with: cuts) { isVerified($0, $1) ? $0 : TokenTimeMap.never }
            if done != marks { hasNewMarks = true }
            if !done.isEmpty { verified.append((id, done)) }
            await Task.yield()
        }
        var writer = ByteWriter()
        MissedReports.write(verified, to: &writer)
        return writer.array()
    }

    private static func report(_ body: [UInt8]) throws(DecodingError) -> (senderSeconds: Int64, marks: Marks) {
        var reader = ByteReader(body.span.bytes)
        return (try reader.readInt64(), try read(&reader))
    }

    private static func write(_ marks: Marks, to writer: inout ByteWriter) {
        for (table, seconds) in marks {
            writer.writeIdentifier(table)
            seconds.write(to: &writer)
        }
    }

    private static func read(_ reader: inout ByteReader) throws(DecodingError) -> Marks {
        var marks: Marks = []
        while !reader.isAtEnd { marks.append((try reader.readIdentifier(), try TokenTimeMap(from: &reader))) }
        return marks
    }
}
