import Testing

@testable import S3Host

@Suite struct SignatureTests {
    /// The examples of the Amazon S3 API Reference, "Signature Calculations for the Authorization Header".
    static let examples: [(S3Request, String)] = [
        (
            S3Request(method: "GET", key: "test.txt", headers: ["range": "bytes=0-9"]),
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
        ),
        (
            S3Request(
                method: "PUT", key: "test$file.text",
                headers: ["date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY"],
                body: .document(Array("Welcome to Amazon S3.".utf8))),
            "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"
        ),
        (
            S3Request(method: "GET", key: nil, query: ["lifecycle": ""]),
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"
        ),
        (
            S3Request(method: "GET", key: nil, query: ["prefix": "J", "max-keys": "2"]),
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"
        ),
    ]

    @Test(arguments: examples) func matchesThePublishedExamples(request: S3Request, expected: String) throws {
        let keys = [
            "access_key_id": "AKIAIOSFODNN7EXAMPLE", "secret_access_key": "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
        ]
        let endpoint = try S3Endpoint(
            bucket: "examplebucket", url: "https://s3.amazonaws.com", region: "us-east-1", style: .virtual, caFile: nil)
        guard
            case .fixed(let credentials) = try S3Configuration(settings: keys, variables: [:]).credentialSource(
                region: "r")
        else { throw CancellationError() }
        let signature = SignatureV4(
            credentials: credentials, region: endpoint.region,
            wallSeconds: 1_369_353_600)
        let headers = signature.headers(for: request, host: endpoint.host, path: try endpoint.path(of: request.key))
        #expect(headers["authorization"]?.hasSuffix("Signature=" + expected) == true)
    }

    /// RFC 4231, test case 6.
    @Test func aLongKeyIsHashedFirst() {
        let message = "Test Using Larger Than Block-Size Key - Hash Key First"
        #expect(SignatureV4.hmac([UInt8](repeating: 0xAA, count: 131), message).starts(with: [0x60, 0xE4, 0x31, 0x59]))
    }
}
