import Environment
import SystemHost

/// The operations of an `ObjectStore` as S3 requests.
struct S3Bucket: ObjectStore {
    /// A page has up to 1,000 keys of 1,024 bytes, each three times as long when it is encoded.
    private static let pageByteLimit: Int = 4 << 20

    let client: S3Client
    var pageLimit: Int = 20_000

    func put(_ key: String, _ bytes: [UInt8]) async throws(ObjectStoreError) {
        _ = try await client.put(key, bytes, headers: client.configuration.creationHeaders(isLarge: false))
    }

    func beginUpload(_ key: String, byteCount: Int) async throws(ObjectStoreError) -> any ObjectUpload {
        try await S3Upload(key, byteCount: byteCount, client: client)
    }

    func get(_ key: String, _ count: Int, at offset: Int) async throws(ObjectStoreError) -> [UInt8] {
        // HTTP has no empty range.
        let readByteCount: Int = max(1, min(count, Int.max - offset))
        var request: S3Request = S3Request(
            method: "GET", key: key, headers: ["range": "bytes=\(offset)-\(offset + (readByteCount - 1))"],
            expectedErrors: ["NoSuchKey", "InvalidObjectState", "InvalidRange"])
        request.responseByteLimit = max(request.responseByteLimit, readByteCount)
        let bytes: [UInt8]? = try await client.send(request) { (response) throws(AttemptFailure) in
            // An object that a lifecycle rule has archived counts as missing, so that another replica's copy is used.
            response.errorCode == "NoSuchKey" || response.errorCode == "InvalidObjectState"
                ? nil : try response.range(readByteCount, at: offset)
        }
        guard let bytes else { throw .notFound(key: key) }
        return count > 0 ? bytes : []
    }

    func list(_ folder: String) async throws(ObjectStoreError) -> [StoredObject] {
        var request: S3Request = S3Request(
            method: "GET", key: nil, query: ["list-type": "2", "encoding-type": "url", "prefix": folder],
            responseByteLimit: Self.pageByteLimit)
        var objects: [StoredObject] = []
        for _ in 0..<pageLimit {
            let token: String? = request.query["continuation-token"]
            let page: ListingPage = try await client.send(request) { (response) throws(AttemptFailure) in
                try ListingPage(response, folder: folder, token: token)
            }
            objects += page.objects
            guard let next = page.nextToken else {
                // Servers that store objects as files may list them folder by folder.
                return await client.service.threads.run { [objects] in
                    objects.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
                }
            }
            request.query["continuation-token"] = next
        }
        throw client.error(AttemptFailure(.permanent, "It has more than \(pageLimit) pages."), of: request)
    }

    func delete(_ key: String) async throws(ObjectStoreError) {
        try await client.send(S3Request(method: "DELETE", key: key, expectedErrors: ["NoSuchKey"])) { _ in }
    }
}
