import Environment
import Synchronization
import SystemHost

/// Signs, sends and retries the requests for one bucket.
struct S3Client: Sendable {
    private static let attemptLimit: Int = 5
    private static let reasonByteLimit: Int = 600

    let service: S3Service
    let library: CurlLibrary
    let configuration: S3Configuration
    let endpoint: S3Endpoint

    /// - Parameter decode: runs on the transfer's thread, and can reject the response.
    func send<Value: Sendable>(
        _ request: S3Request, decode: @escaping @Sendable (S3Response) throws(AttemptFailure) -> Value
    ) async throws(ObjectStoreError) -> Value {
        let cancellation: HTTPTransfer.Cancellation = HTTPTransfer.Cancellation()
        var attemptCount: Int = 0
        var backoff = Backoff(from: .milliseconds(400), to: .seconds(10), jitter: service.entropy)
        while !Task.isCancelled {
            let result: Result<Value, AttemptFailure> = await withTaskCancellationHandler {
                await service.threads.run {
                    Result { () throws(AttemptFailure) in try decode(try attempt(request, cancellation)) }
                }
            } onCancel: {
                cancellation.isRequested.store(true, ordering: .relaxed)
            }
            attemptCount += 1
            switch result {
            case .success(let value): return value
            case .failure(let failure) where failure.kind == .permanent || attemptCount == Self.attemptLimit:
                throw Task.isCancelled ? .cancelled : error(failure, of: request)
            case .failure: guard await service.time.tick(backoff.next()) else { throw .cancelled }
            }
        }
        throw .cancelled
    }

    /// Makes one attempt, even in a canceled task, and ignores its outcome.
    func sendOnce(_ request: S3Request) async {
        await service.threads.run { _ = try? attempt(request, HTTPTransfer.Cancellation()) }
    }

    /// Uploads an object or a part, with a checksum that the server verifies.
    func put(
        _ key: String, _ bytes: [UInt8], query: [String: String] = [:], headers: [String: String] = [:]
    ) async throws(ObjectStoreError) -> (entityTag: String, checksum: String) {
        let checksum: String = await service.threads.run { configuration.checksum.value(of: bytes) }
        let request: S3Request = S3Request(
            method: "PUT", key: key, query: query,
            headers: headers.merging([configuration.checksum.header: checksum]) { $1 },
            body: .payload(bytes))
        return try await send(request) { (response) throws(AttemptFailure) in
            guard let tag = response.http.headers["etag"] else { throw S3Response.malformed(lacking: "ETag") }
            return (tag, checksum)
        }
    }

    func error(_ failure: AttemptFailure, of request: S3Request) -> ObjectStoreError {
        let reason: [UInt8] = failure.reason.utf8.prefix(Self.reasonByteLimit).map { max($0, UInt8(ascii: " ")) }
        let text: String =
            "\(request.key == nil ? "Listing" : request.method) s3://\(endpoint.bucket)/"
            + "\(request.key ?? request.query["prefix"] ?? "") at \(endpoint.origin) failed. "
            + String(decoding: reason, as: UTF8.self)
        return failure.kind == .transient ? .unavailable(text) : .refused(text)
    }

    /// Blocks the calling thread.
    private func attempt(
        _ request: S3Request, _ cancellation: HTTPTransfer.Cancellation
    ) throws(AttemptFailure) -> S3Response {
        let path: String = try endpoint.path(of: request.key)
        let source: CredentialSource
        do { source = try configuration.credentialSource(region: endpoint.region) } catch {
            throw AttemptFailure(.credentials, "\(error)")
        }
        let credentials: S3Credentials = try service.credentials.credentials(
            from: source, CredentialFetcher(library: library, time: service.time, caFile: endpoint.caFile))
        var request: S3Request = request
        // Otherwise libcurl would send the content type of a form.
        if request.body != nil { request.headers["content-type"] = "application/octet-stream" }
        let signature: SignatureV4 = SignatureV4(
            credentials: credentials, region: endpoint.region, wallSeconds: service.time.wallSeconds)
        var headers: [String: String] = signature.headers(for: request, host: endpoint.host, path: path)
        headers["user-agent"] = "martlet"
        let transfer: HTTPTransfer = HTTPTransfer(
            method: request.method,
            url: endpoint.origin + path + (request.query.isEmpty ? "" : "?" + request.canonicalQuery),
            headers: headers, body: request.body?.bytes, responseByteLimit: request.responseByteLimit,
            stallTimeout: request.stallTimeout, caFile: endpoint.caFile, bypassesProxy: endpoint.isLoopback)
        let response: HTTPTransfer.Response = try library.perform(transfer, cancellation, time: service.time)
        do {
            return try S3Response(response, to: request)
        } catch {
            if error.kind == .credentials || response.status == 403 {
                service.credentials.reject(credentials, from: source)
            }
            throw AttemptFailure(error.kind, credentials.redacted(error.reason))
        }
    }
}
