import CCurl
import Environment
import Synchronization

/// libcurl with a pool of handles, each of which keeps its connections open. Transfers block the calling thread.
///
/// It keeps libcurl's defaults of verifying certificates and of not following redirects.
///
/// `Sendable` is unchecked because the functions never change, and a handle is either in the pool or with one thread.
final class CurlLibrary: @unchecked Sendable {
    /// The CURLOPT numbers of curl.h.
    private enum Option: Int32 {
        case noProgress = 43
        case connectTimeout = 78
        case httpVersion = 84
        case bufferSize = 98
        case noSignal = 99
        case writeContext = 10_001
        case url = 10_002
        case proxy = 10_004
        case errorBuffer = 10_010
        case body = 10_015
        case headers = 10_023
        case headerContext = 10_029
        case method = 10_036
        case progressContext = 10_057
        case caFile = 10_065
        case writeFunction = 20_011
        case headerFunction = 20_079
        case progressFunction = 20_219
        case bodySize = 30_120
    }

    /// Loaded at its first use, so a node without S3 backups never maps it.
    static let system: CurlLibrary? = CurlLibrary(names: ["libcurl.so.4", "libcurl-gnutls.so.4"])
    private static let connectTimeoutSeconds: Int = 10
    private static let errorByteCount: Int = 256  // CURL_ERROR_SIZE

    private let curl: martlet_curl
    /// Addresses of handles. There are at most as many as threads.
    private let idleHandles: Mutex<[UInt]> = Mutex([])

    init?(names: [String]) {
        var curl: martlet_curl = martlet_curl()
        guard names.contains(where: { martlet_curl_load($0, &curl) == 0 }) else { return nil }
        self.curl = curl
    }

    deinit {
        for handle in idleHandles.withLock({ $0 }) { curl.easy_cleanup(UnsafeMutableRawPointer(bitPattern: handle)) }
    }

    func perform(
        _ transfer: HTTPTransfer, _ cancellation: HTTPTransfer.Cancellation, time: any TimeSource
    ) throws(AttemptFailure) -> HTTPTransfer.Response {
        let outOfMemory: AttemptFailure = AttemptFailure(.transient, "libcurl is out of memory.")
        let idle: UInt = idleHandles.withLock { $0.popLast() } ?? 0
        guard let handle = UnsafeMutableRawPointer(bitPattern: idle) ?? curl.easy_init() else { throw outOfMemory }
        let collector: ResponseCollector = ResponseCollector(transfer, cancellation, time: time)
        let message: UnsafeMutablePointer<CChar> = .allocate(capacity: Self.errorByteCount)
        message.initialize(repeating: 0, count: Self.errorByteCount)
        var headers: UnsafeMutableRawPointer?
        defer {
            withExtendedLifetime(collector) { curl.easy_reset(handle) }
            curl.slist_free_all(headers)
            message.deallocate()
            idleHandles.withLock { $0.append(UInt(bitPattern: handle)) }
        }
        for (name, value) in transfer.headers {
            guard let longer = curl.slist_append(headers, "\(name): \(value)") else { throw outOfMemory }
            headers = longer
        }
        var codes: [Int32] = configure(handle, for: transfer) + attach(collector, to: handle)
        codes += [set(handle, .headers, pointer: headers), set(handle, .errorBuffer, pointer: message)]
        let code: Int32 = (transfer.body ?? []).withUnsafeBytes { body in
            if transfer.body != nil {
                // libcurl does not copy the body. Given a null pointer, it would read standard input.
                codes.append(set(handle, .body, pointer: body.baseAddress ?? UnsafeRawPointer(message)))
                codes.append(set(handle, .bodySize, body.count))
            }
            return codes.first { $0 != 0 } ?? curl.easy_perform(handle)
        }
        if let failure = collector.failure { throw failure }
        guard code == 0 else { throw failure(code, message: String(cString: message)) }
        return collector.response
    }

    private func configure(_ handle: UnsafeMutableRawPointer, for transfer: HTTPTransfer) -> [Int32] {
        var codes: [Int32] = [
            set(handle, .url, text: transfer.url), set(handle, .method, text: transfer.method),
            set(handle, .noSignal, 1), set(handle, .connectTimeout, Self.connectTimeoutSeconds),
            set(handle, .bufferSize, 256 << 10),
            set(handle, .httpVersion, 2),  // CURL_HTTP_VERSION_1_1
        ]
        if let path = transfer.caFile { codes.append(set(handle, .caFile, text: path)) }
        if transfer.bypassesProxy { codes.append(set(handle, .proxy, text: "")) }
        return codes
    }

    private func attach(_ collector: ResponseCollector, to handle: UnsafeMutableRawPointer) -> [Int32] {
        let context: UnsafeMutableRawPointer = Unmanaged.passUnretained(collector).toOpaque()
        let header: martlet_curl_receiver = { bytes, _, count, context in
            notify(context) { $0.received(header: UnsafeBufferPointer(start: bytes, count: count)) } ? count : 0
        }
        let body: martlet_curl_receiver = { bytes, _, count, context in
            notify(context) { $0.received(body: UnsafeBufferPointer(start: bytes, count: count)) } ? count : 0
        }
        let progress: martlet_curl_progress = { context, _, received, _, sent in
            notify(context) { $0.progressed(toByteCount: received + sent) } ? 0 : 1
        }
        return [
            martlet_curl_set_receiver(curl, handle, Option.headerFunction.rawValue, header),
            martlet_curl_set_receiver(curl, handle, Option.writeFunction.rawValue, body),
            martlet_curl_set_progress(curl, handle, Option.progressFunction.rawValue, progress),
            set(handle, .headerContext, pointer: context), set(handle, .writeContext, pointer: context),
            set(handle, .progressContext, pointer: context), set(handle, .noProgress, 0),
        ]
    }

    private func failure(_ code: Int32, message: String) -> AttemptFailure {
        let text: String = message.isEmpty ? curl.easy_strerror(code).map { String(cString: $0) } ?? "" : message
        let reason: String = "\(text) (libcurl error \(code))."
        switch code {
        case 51, 60, 77:  // the server's certificate, or the CA file
            return AttemptFailure(.permanent, reason + " Check backup_s3_endpoint and backup_s3_ca_file.")
        case 1, 3, 4, 43, 48:  // an unsupported protocol, URL or option
            return AttemptFailure(.permanent, reason)
        default:
            return AttemptFailure(.transient, reason)
        }
    }

    private func set(_ handle: UnsafeMutableRawPointer, _ option: Option, _ number: Int) -> Int32 {
        martlet_curl_set_number(curl, handle, option.rawValue, number)
    }

    private func set(_ handle: UnsafeMutableRawPointer, _ option: Option, pointer: UnsafeRawPointer?) -> Int32 {
        martlet_curl_set_pointer(curl, handle, option.rawValue, pointer)
    }

    /// libcurl copies the text.
    private func set(_ handle: UnsafeMutableRawPointer, _ option: Option, text: String) -> Int32 {
        text.withCString { set(handle, option, pointer: $0) }
    }
}

/// Passes an event to the collector behind a callback's context, and returns whether the transfer continues.
private func notify(_ context: UnsafeMutableRawPointer?, _ event: (ResponseCollector) -> Void) -> Bool {
    guard let context else { return false }
    let collector: ResponseCollector = Unmanaged.fromOpaque(context).takeUnretainedValue()
    event(collector)
    return collector.failure == nil
}
