import Cluster
import Environment

/// Why a stream request got no usable response.
enum StreamRequestError: Error {
    /// The session, or the requested part of it, no longer exists. A new session continues the stream.
    case gone
    /// The source has no such table.
    case unknownTable
    /// The source is incomplete in the requested ranges.
    case incomplete(reason: String)
    case failure(StreamFailure)
}

/// The receiver's handle to a source. It sends requests and retries them after transient failures.
struct StreamPeer: Sendable {
    let node: NodeID
    /// The display name of the source.
    let name: String
    let table: String
    let messenger: any Messenger
    let host: Host
    let settings: StreamSettings
    let control: PullControl

    /// - Parameter isOptional: whether older releases lack the verb. Their response counts as empty.
    /// - Throws: `StreamRequestError`.
    func send(_ verb: Verb, _ body: [UInt8], isOptional: Bool = false) async throws -> [UInt8] {
        var backoff = Backoff(from: settings.retryDelay, to: settings.retryDelay * 16)
        var start: UInt64 = host.time.monotonicNanoseconds
        while true {
            try checkCancellation()
            let failure: MessageFailure
            switch await control.cancellation.unlessCancelled(on: host, { await request(verb, body) }) {
            case .success(let response)?: return response
            case .failure(let error)?: failure = error
            case nil: throw StreamRequestError.failure(.cancelled)
            }
            switch failure {
            case .refused(_, TransportFailure.noHandler, _) where isOptional: return []
            case .refused(_, StreamRefusal.gone, _): throw StreamRequestError.gone
            case .refused(_, StreamRefusal.unknownTable, _): throw StreamRequestError.unknownTable
            case .refused(_, StreamRefusal.incomplete, let reason): throw StreamRequestError.incomplete(reason: reason)
            case .refused(_, StreamRefusal.busy, _):
                // The source is alive and will have capacity later, so restart the timeout.
                start = host.time.monotonicNanoseconds
            case .refused(_, StreamRefusal.behind, _), .unreachable, .timedOut, .overloaded: break
            case .refused(_, let code, let reason):
                // Transport failures may be transient, but the source's own rejections are permanent.
                if code < 0xFF00 { throw fail { .refused(peer: $0, table: $1, reason: reason) } }
            case .malformed(_, let reason): throw fail { .corrupt(peer: $0, table: $1, reason: reason) }
            case .closed: throw fail { .unreachable(peer: $0, table: $1, reason: "this node is stopping") }
            }
            let waited: UInt64 = host.time.monotonicNanoseconds &- start
            guard Duration.nanoseconds(Int64(clamping: waited)) < settings.retryTimeout else {
                throw fail { .unreachable(peer: $0, table: $1, reason: StreamPeer.describe(failure)) }
            }
            try await sleep(backoff.next())
        }
    }

    private func request(_ verb: Verb, _ body: [UInt8]) async -> Result<[UInt8], MessageFailure> {
        do throws(MessageFailure) {
            return .success(try await messenger.request(verb, body, to: node, timeout: settings.requestTimeout))
        } catch { return .failure(error) }
    }

    func sleep(_ duration: Duration) async throws {
        guard await control.cancellation.unlessCancelled(on: host, { await host.time.tick(duration) }) == true,
            !Task.isCancelled
        else { throw StreamRequestError.failure(.cancelled) }
    }

    func checkCancellation() throws(StreamRequestError) {
        if control.cancellation.isCancelled || Task.isCancelled { throw .failure(.cancelled) }
    }

    func fail(_ body: (_ peer: String, _ table: String) -> StreamFailure) -> StreamRequestError {
        .failure(body(name, table))
    }

    func corrupt(_ reason: String) -> StreamRequestError {
        fail { .corrupt(peer: $0, table: $1, reason: reason) }
    }

    private static func describe(_ failure: MessageFailure) -> String {
        switch failure {
        case .unreachable: "it cannot be reached"
        case .timedOut: "it did not respond in time"
        case .overloaded: "too many messages are queued for it"
        case .refused(_, _, let reason): reason
        case .malformed(_, let reason): reason
        case .closed: "this node is stopping"
        }
    }
}
