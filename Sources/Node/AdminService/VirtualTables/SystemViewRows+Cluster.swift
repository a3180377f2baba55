import AdminProtocol
import AntiEntropy
import CQL
import Cluster
import Coordination
import Environment
import Logging
import NodeCore
import NodeRuntime
import Primitives
import Query

/// The `system_views` tables about peers and work in progress.
extension SystemViewRows {
    func gossipRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        try await cluster.gossip().nodes.compactMap { node in
            guard let address = InetAddress(text: node.endpoint.address) else { return nil }
            var row: NodeStateTables.Row = [
                "address": .inet(address), "port": .int(node.endpoint.port), "hostname": .text(node.endpoint.address),
                "generation": .int(node.generation), "heartbeat": .int(node.heartbeat),
            ]
            for value in node.values {
                let name: String = value.name.lowercased()
                row[name + "_version"] = .int(value.version)
                // There is no column for the tokens, because there are too many.
                if name != "tokens" { row[name] = .text(value.value) }
            }
            return row
        }
    }

    func inboundRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata) = try source.current()
        var sums: [NodeID: TrafficCounts] = [:]
        for peer in await services.peerTraffic() { sums[peer.node, default: TrafficCounts()].add(peer.counts) }
        return metadata.members.compactMap { member in
            guard let counts = sums[member.id], let address = InetAddress(bytes: member.internode.host) else {
                return nil
            }
            func big(_ value: UInt64) -> VirtualTableValue { .bigint(Int(clamping: value)) }
            let dropped: UInt64 = counts.expiredIncoming &+ counts.overloadedIncoming &+ counts.malformed
            return [
                "address": .inet(address), "port": .int(Int(member.internode.port)), "dc": .text(member.datacenter),
                "rack": .text(member.rack), "received_count": big(counts.receivedMessages),
                "received_bytes": big(counts.receivedBytes), "expired_count": big(counts.expiredIncoming),
                "error_count": big(counts.malformed), "throttled_count": big(counts.overloadedIncoming),
                "corrupt_frames_unrecovered": big(counts.malformed),
                "processed_count": big(counts.receivedMessages > dropped ? counts.receivedMessages - dropped : 0),
            ]
        }
    }

    /// Lists the requests in progress: those on the general path, and single-row reads that wait for other replicas.
    func queryRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let services: any SystemViewServices = try source.current().services
        var rows: [NodeStateTables.Row] = []
        for (shard, service) in services.statements.enumerated() {
            let general: [RequestInProgress] = await services.host.loops[shard].value { service.requestsInProgress }
            rows += general.map { request in
                [
                    "thread_id": .text("shard-\(shard)-request-\(request.number)"),
                    "queued_micros": .bigint(request.queuedMicroseconds),
                    "running_micros": .bigint(request.runningMicroseconds), "task": .text(request.text),
                ]
            }
            let waiting: [(microseconds: Int, text: String)] = try await rowReads(of: shard, services)
            rows += waiting.enumerated().map { index, read in
                [
                    "thread_id": .text("shard-\(shard)-read-\(index)"), "queued_micros": .bigint(0),
                    "running_micros": .bigint(read.microseconds), "task": .text(read.text),
                ]
            }
        }
        return rows
    }

    private func rowReads(
        of shard: Int, _ services: any SystemViewServices
    ) async throws(AdminFailure) -> [(microseconds: Int, text: String)] {
        let now: UInt64 = time.monotonicNanoseconds
        return try await withAdminFailure {
            try await services.group.run(on: shard) { executor in
                executor.coordination.rowReads.waiting.map { read in
                    let id: StatementID? = SystemViewRows.statement(of: read.request)
                    let text: String =
                        id.flatMap { executor.prepared($0)?.text } ?? SystemViewRows.text(of: read.request)
                    let elapsed: UInt64 = now > read.startedNanoseconds ? now &- read.startedNanoseconds : 0
                    return (Int(clamping: elapsed / 1_000), text)
                }
            }
        }
    }

    /// A QUERY body starts with the statement text.
    private static func text(of request: [UInt8]) -> String {
        var reader = ByteReader(request.span.bytes)
        return (try? reader.readLongString()) ?? ""
    }

    /// An EXECUTE body starts with the statement ID in every protocol version.
    private static func statement(of request: [UInt8]) -> StatementID? {
        guard request.count >= 2 else { return nil }
        let count = Int(request[0]) << 8 | Int(request[1])
        guard request.count >= 2 + count else { return nil }
        let id = Array(request[2..<(2 + count)])
        return StatementID(id.span.bytes)
    }

    func logRows() -> [NodeStateTables.Row] {
        var last: Int64 = .min
        var order = 0
        return logs.current.recent.all.map { event in
            let milliseconds: Int64 = event.microseconds / 1_000
            order = milliseconds == last ? order + 1 : 0
            last = milliseconds
            let level: String = event.level == .warning ? "WARN" : "ERROR"
            return [
                "timestamp": .timestamp(milliseconds), "order_in_millisecond": .int(order),
                "logger": .text(event.label), "level": .text(level), "message": .text(event.message),
                "full_message": .text(event.fullMessage),
            ]
        }
    }

    func streamRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata) = try source.current()
        let all: [StreamProgress] = services.streams.receiver.progress() + (await services.streams.source.progress())
        let byOperation: [UUID: [StreamProgress]] = Dictionary(grouping: all, by: \.id)
        return byOperation.map { SystemViewRows.row($0.key, $0.value, metadata, now: time.wallMicroseconds) }
    }

    private static func row(
        _ id: UUID, _ streams: [StreamProgress], _ metadata: ClusterMetadata, now: Int64
    ) -> NodeStateTables.Row {
        let isDone: Bool = streams.allSatisfy(\.isDone)
        let failure: String? = streams.compactMap(\.failure).first
        func sum(_ isIncoming: Bool, _ value: (StreamProgress) -> Int) -> VirtualTableValue {
            .bigint(streams.filter { $0.isIncoming == isIncoming }.reduce(0) { $0 + value($1) })
        }
        let total: Int = streams.reduce(0) { $0 + max($1.byteTotal, $1.byteCount) }
        let share: Double = total == 0 ? 0 : Double(streams.reduce(0) { $0 + $1.byteCount }) / Double(total)
        let status: String = failure != nil ? "failure" : isDone ? "success" : "start"
        let peers: Set<String> = Set(
            streams.map { metadata.member($0.peer)?.internode.description ?? $0.peer.description })
        var row: NodeStateTables.Row = [
            "id": .uuid(id), "follower": .boolean(!streams.contains(where: \.isIncoming)),
            "operation": .text(streams.first?.title ?? ""), "peers": .texts(peers.sorted()), "status": .text(status),
            // The total is only an estimate until the stream finishes.
            "progress_percentage": .float(isDone ? 100 : Float(min(99, (share * 10_000).rounded() / 100))),
            "bytes_to_receive": sum(true) { max($0.byteTotal, $0.byteCount) },
            "bytes_received": sum(true, \.byteCount), "bytes_to_send": sum(false) { max($0.byteTotal, $0.byteCount) },
            "bytes_sent": sum(false, \.byteCount), "files_to_receive": sum(true) { max($0.fileTotal, $0.fileCount) },
            "files_received": sum(true, \.fileCount),
            "files_to_send": sum(false) { max($0.fileTotal, $0.fileCount) }, "files_sent": sum(false, \.fileCount),
        ]
        row["failure_cause"] = failure.map { .text($0) }
        let started: Int64 = streams.map(\.startedMicroseconds).filter { $0 > 0 }.min() ?? 0
        guard started > 0 else { return row }
        let updated: Int64 = isDone ? streams.map(\.endedMicroseconds).max() ?? now : now
        row["duration_millis"] = .bigint(Int(clamping: max(0, updated - started) / 1_000))
        row["last_updated_at"] = .timestamp(updated / 1_000)
        row["status_init_timestamp"] = .timestamp(started / 1_000)
        row["status_start_timestamp"] = .timestamp(started / 1_000)
        if isDone { row["status_\(status)_timestamp"] = .timestamp(updated / 1_000) }
        return row
    }
}
