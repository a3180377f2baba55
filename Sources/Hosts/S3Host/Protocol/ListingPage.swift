import Environment

/// One response of ListObjectsV2.
struct ListingPage: Sendable {
    private(set) var objects: [StoredObject] = []
    /// Nil on the last page.
    let nextToken: String?

    init(_ response: S3Response, folder: String, token: String?) throws(AttemptFailure) {
        let result: XMLElement = try response.document("ListBucketResult")
        if result["IsTruncated"] == "false" {
            nextToken = nil
        } else if let next = result["NextContinuationToken"], !next.isEmpty, next != token {
            nextToken = next
        } else {
            throw S3Response.malformed(lacking: "NextContinuationToken")
        }
        let isEncoded: Bool = result["EncodingType"] == "url"
        for entry in result.children where entry.name == "Contents" {
            guard let text = entry["Key"], let key = isEncoded ? HTTPText.formDecoded(text) : text,
                key.utf8.starts(with: folder.utf8), let byteCount = Int(entry["Size"] ?? ""), byteCount >= 0
            else { throw S3Response.malformed(lacking: "Key and Size") }
            // Web consoles create such objects to represent folders.
            if key.utf8.last != UInt8(ascii: "/") { objects.append(StoredObject(key: key, byteCount: byteCount)) }
        }
    }
}
