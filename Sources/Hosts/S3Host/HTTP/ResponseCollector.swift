import Environment
import Synchronization

/// Receives libcurl's callbacks for one transfer, on its thread, and enforces the limits on size and time.
final class ResponseCollector {
    private static let headerByteLimit: Int = 64 << 10
    private static let reservationByteLimit: Int = 64 << 20
    /// A transfer that never stalls still ends after this time, plus the time for its bytes at the minimum rate.
    private static let baseTimeout: Duration = .seconds(900)
    private static let minimumBytesPerSecond: Int64 = 16 << 10

    private(set) var response: HTTPTransfer.Response = HTTPTransfer.Response()
    /// Once it is set, the transfer must stop.
    private(set) var failure: AttemptFailure?
    private let transfer: HTTPTransfer
    private let cancellation: HTTPTransfer.Cancellation
    private let time: any TimeSource
    private let startNanoseconds: UInt64
    private var lastProgress: (byteCount: Int64, elapsed: Duration) = (0, .zero)
    private var headerByteCount: Int = 0

    init(_ transfer: HTTPTransfer, _ cancellation: HTTPTransfer.Cancellation, time: any TimeSource) {
        self.transfer = transfer
        self.cancellation = cancellation
        self.time = time
        self.startNanoseconds = time.monotonicNanoseconds
    }

    func received(header bytes: UnsafeBufferPointer<UInt8>) {
        headerByteCount += bytes.count
        let line: String = String(decoding: bytes, as: UTF8.self).trimmed
        if headerByteCount > Self.headerByteLimit {
            failure = AttemptFailure(.permanent, "The response headers exceed \(Self.headerByteLimit) bytes.")
        } else if line.hasPrefix("HTTP/") {
            // Replaces a 100 Continue, or a proxy's response to CONNECT.
            let status: Int? = line.split(separator: " ").dropFirst().first.flatMap { Int($0) }
            response = HTTPTransfer.Response(status: status ?? 0)
        } else if let colon = line.firstIndex(of: ":") {
            response.headers[line[..<colon].lowercased()] = line[colon...].dropFirst().trimmed
        }
    }

    func received(body bytes: UnsafeBufferPointer<UInt8>) {
        guard bytes.count <= transfer.responseByteLimit - response.body.count else {
            failure = AttemptFailure(.permanent, "The response exceeds \(transfer.responseByteLimit) bytes.")
            return
        }
        if response.body.isEmpty, let length = Int(response.headers["content-length"] ?? ""), length > 0 {
            response.body.reserveCapacity(min(length, transfer.responseByteLimit, Self.reservationByteLimit))
        }
        response.body.append(contentsOf: bytes)
    }

    func progressed(toByteCount byteCount: Int64) {
        let elapsed: Duration = .nanoseconds(time.monotonicNanoseconds - startNanoseconds)
        if byteCount != lastProgress.byteCount { lastProgress = (byteCount, elapsed) }
        if cancellation.isRequested.load(ordering: .relaxed) {
            failure = AttemptFailure(.permanent, ObjectStoreError.cancelled.description)
        } else if elapsed - lastProgress.elapsed > transfer.stallTimeout {
            failure = AttemptFailure(.transient, "No data was transferred for \(transfer.stallTimeout).")
        } else if elapsed > Self.baseTimeout + .seconds(byteCount / Self.minimumBytesPerSecond) {
            failure = AttemptFailure(.transient, "The transfer is too slow: \(byteCount) bytes in \(elapsed).")
        }
    }
}
