import Environment

/// A multipart upload, or a single PUT for an object of one part.
///
/// `Sendable` is unchecked because an upload is used by one task.
final class S3Upload: ObjectUpload, @unchecked Sendable {
    private static let partLimit: Int = 10_000
    private static let markerHeader: String = "x-amz-meta-martlet-upload"

    let partByteCount: Int
    private let key: String
    private let client: S3Client
    /// Stored with the object, to recognize it if the response to the completion is lost.
    private let marker: String
    private var remainingByteCount: Int
    /// Nil for a single PUT.
    private var uploadID: String?
    private var onlyPart: [UInt8] = []
    private var partElements: [String] = []
    private var isOpen: Bool = true

    init(_ key: String, byteCount: Int, client: S3Client) async throws(ObjectStoreError) {
        self.partByteCount = Self.partByteCount(for: byteCount)
        self.key = key
        self.client = client
        self.marker = String(client.service.entropy.next(), radix: 16)
        self.remainingByteCount = byteCount
        guard byteCount > partByteCount else { return }
        var request: S3Request = S3Request(
            method: "POST", key: key, query: ["uploads": ""], headers: [Self.markerHeader: marker], body: .document([]))
        if client.configuration.checksum == .crc32c { request.headers["x-amz-checksum-algorithm"] = "CRC32C" }
        request.headers.merge(client.configuration.creationHeaders(isLarge: true)) { $1 }
        self.uploadID = try await client.send(request) { (response) throws(AttemptFailure) -> String in
            guard let id = try response.document("InitiateMultipartUploadResult")["UploadId"], !id.isEmpty else {
                throw S3Response.malformed(lacking: "UploadId")
            }
            return id
        }
    }

    /// 8 MiB, or the fewest whole MiB that stay within S3's limit on the number of parts.
    static func partByteCount(for byteCount: Int) -> Int {
        max(8, (byteCount - 1) / (partLimit << 20) + 1) << 20
    }

    func append(_ part: [UInt8]) async throws(ObjectStoreError) {
        guard isOpen, part.count == min(partByteCount, remainingByteCount) else {
            throw .refused("The upload of \(key) does not expect a part of \(part.count) bytes.")
        }
        if part.isEmpty { return }
        if let uploadID {
            let number: Int = partElements.count + 1
            let (tag, checksum): (String, String) = try await client.put(
                key, part, query: ["partNumber": String(number), "uploadId": uploadID])
            let crc: String =
                client.configuration.checksum == .crc32c ? "<ChecksumCRC32C>\(checksum)</ChecksumCRC32C>" : ""
            partElements.append(
                "<Part>\(crc)<ETag>\(XMLElement.escaped(tag))</ETag><PartNumber>\(number)</PartNumber></Part>")
        } else {
            onlyPart = part
        }
        remainingByteCount -= part.count
    }

    func finish() async throws(ObjectStoreError) {
        guard isOpen, remainingByteCount == 0 else {
            throw .refused("The upload of \(key) has ended, or lacks \(remainingByteCount) bytes.")
        }
        if let uploadID {
            try await complete(uploadID)
        } else {
            _ = try await client.put(key, onlyPart, headers: client.configuration.creationHeaders(isLarge: true))
        }
        (isOpen, onlyPart) = (false, [])
    }

    func abort() async {
        if isOpen, let uploadID {
            await client.sendOnce(
                S3Request(method: "DELETE", key: key, query: ["uploadId": uploadID], stallTimeout: .seconds(5)))
        }
        (isOpen, onlyPart) = (false, [])
    }

    private func complete(_ uploadID: String) async throws(ObjectStoreError) {
        let document: String =
            "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
            + partElements.joined() + "</CompleteMultipartUpload>"
        var request: S3Request = S3Request(
            method: "POST", key: key, query: ["uploadId": uploadID], body: .document(Array(document.utf8)),
            expectedErrors: ["NoSuchUpload"])
        // Some servers send nothing while they assemble the parts.
        request.stallTimeout += .milliseconds(200 * partElements.count)
        let isConfirmed: Bool = try await client.send(request) { (response) throws(AttemptFailure) in
            if response.errorCode != nil { return false }
            _ = try response.document("CompleteMultipartUploadResult")
            return true
        }
        if isConfirmed { return }
        let probe: S3Request = S3Request(
            method: "GET", key: key, headers: ["range": "bytes=0-0"], expectedErrors: ["NoSuchKey", "InvalidRange"])
        let stored: String? = try await client.send(probe) { $0.http.headers[S3Upload.markerHeader] }
        guard stored == marker else {
            throw client.error(
                AttemptFailure(.transient, "The server has discarded the multipart upload."), of: request)
        }
    }
}
