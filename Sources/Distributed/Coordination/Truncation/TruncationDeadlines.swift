import Cluster
import Environment
import Primitives
import Synchronization

/// Passes the deadlines of truncations between nodes, without comparing their clocks.
///
/// A request may have spent any time on a slow link, or in the socket of a paused process. So its receiver asks the
/// sender for the remaining time, and counts that from the moment at which it asked. Delays can only shorten it.
///
///     request := table (16) · stamp i64 (0: any)        response := remaining milliseconds u32
final class TruncationDeadlines: Sendable {
    private struct Entry {
        let table: UUID
        let stamp: Int64
        let deadline: Deadline
    }

    static let anyStamp: Int64 = 0
    private static let timeout: Duration = .seconds(60)

    private let messages: MessageService
    private let time: any TimeSource
    private let entries: Mutex<[Entry]> = Mutex([])

    init(messages: MessageService, time: any TimeSource) {
        self.messages = messages
        self.time = time
    }

    func register() {
        messages.handle(.truncationDeadline) { [self] incoming in
            let request = try TruncationRequest(decoding: incoming.body)
            let matching: [Entry] = entries.withLock { entries in
                entries.filter { $0.table == request.table && [$0.stamp, Self.anyStamp].contains(request.stamp) }
            }
            var writer = ByteWriter(capacity: 4)
            writer.write(matching.map { $0.deadline.remainingMilliseconds(time) }.max() ?? 0)
            return writer.array()
        }
    }

    /// Gives the deadline to the nodes that ask for it, until `withdraw` is called.
    func offer(_ deadline: Deadline, for request: TruncationRequest) {
        entries.withLock { $0.append(Entry(table: request.table, stamp: request.stamp, deadline: deadline)) }
    }

    func withdraw(_ request: TruncationRequest) {
        entries.withLock { entries in
            guard let index = entries.lastIndex(where: { $0.table == request.table && $0.stamp == request.stamp })
            else { return }
            entries.remove(at: index)
        }
    }

    /// Returns the deadline of a request on this node's clock. On loop 0.
    func deadline(of request: TruncationRequest, from sender: NodeID) async throws -> Deadline {
        // Older releases cannot tell, so the longest timeout of a statement applies.
        guard messages.shards[0].formats >= .truncationDeadlines else { return Deadline(.seconds(86_400), time) }
        let askedNanoseconds: UInt64 = time.monotonicNanoseconds
        let response: [UInt8] = try await messages.request(
            .truncationDeadline, request.bytes, to: sender, timeout: Self.timeout)
        return Deadline(try Self.remainingTime(in: response), after: askedNanoseconds)
    }

    private static func remainingTime(in response: [UInt8]) throws(DecodingError) -> Duration {
        var reader = ByteReader(response.span.bytes)
        return .milliseconds(try reader.readUInt32())
    }
}

/// Names one round of a truncation.
struct TruncationRequest: Equatable {
    let table: UUID
    let stamp: Int64

    var bytes: [UInt8] {
        var writer = ByteWriter(capacity: 24)
        writer.writeIdentifier(table)
        writer.write(stamp)
        return writer.array()
    }
}

extension TruncationRequest {
    init(decoding body: [UInt8]) throws(Refusal) {
        do throws(DecodingError) {
            var reader = ByteReader(body.span.bytes)
            table = try reader.readIdentifier()
            stamp = try reader.readInt64()
        } catch { throw Refusal(code: TruncationCoordinator.malformedCode, reason: "\(error)") }
    }
}
