import Environment
import Synchronization
import Testing

@testable import S3Host

@Suite struct S3RequestTests {
    typealias Reply = LoopbackServer.Reply

    @Test(arguments: [
        ("crc32c", "x-amz-checksum-crc32c", "4waSgw=="), ("md5", "content-md5", "JfnnlDI7RTiF9RgfG2JNCw=="),
    ])
    func aSmallUploadIsOnePutWithASignedChecksum(checksum: String, header: String, value: String) async throws {
        try await S3Fixture.run { fixture in
            let store = try await fixture.open(S3Fixture.keys.merging(["checksum": checksum]) { $1 })
            let upload = try await store.beginUpload("a", byteCount: 9)
            try await upload.append(Array("123456789".utf8))
            try await upload.finish()
            #expect(fixture.server.requests.map { $0.headers[header] } == [value])
            #expect(fixture.server.requests[0].headers["authorization"]?.contains(header) == true)
            #expect(fixture.server.requests[0].headers["x-amz-security-token"] == "TOKEN")
        }
    }

    @Test func partsGrowToStayWithinTenThousand() {
        let sizes: [Int] = [0, 80_000 << 20, 80_000 << 20 + 1]
        #expect(sizes.map { S3Upload.partByteCount(for: $0) >> 20 } == [8, 8, 9])
    }

    @Test func retriesWithBackoffOnOneConnection() async throws {
        try await S3Fixture.run { fixture in
            fixture.server.script([
                .http(429), .error(400, "BadDigest"), .error(400, "ExpiredToken"), .http(200, "<html/>"), .http(503),
            ])
            #expect(await outage { try await fixture.open().put("a", [1]) }.contains("HTTP 503"))
            let sleeps = fixture.time.sleeps.withLock { $0 }
            #expect(sleeps.count == 4 && sleeps == sleeps.sorted() && sleeps[3] >= .milliseconds(1_600))
            #expect(fixture.server.state.withLock { $0.connectionCount } == 1)
        }
    }

    static let refusals: [(Reply, String)] = [
        (.error(403, "AccessDenied", "KEYID\nSECRET TOKEN"), "AccessDenied: ******* ******* *******."),
        (.error(404, "NoSuchBucket"), "Create the bucket"), (.http(404), "HTTP 404"),
        (.http(301, headers: ["Location": "/bucket/b", "x-amz-bucket-region": "eu"]), "backup_s3_region to eu"),
        (.http(200, String(repeating: "x", count: 1 << 20 + 1)), "response exceeds"),
        (.http(200, headers: ["a": String(repeating: "x", count: 70_000)]), "headers exceed"),
    ]

    @Test(arguments: refusals.indices) func aRefusalIsNotRetried(index: Int) async throws {
        try await S3Fixture.run { fixture in
            fixture.server.script([Self.refusals[index].0])
            #expect(await refusal { try await fixture.open().get("a", 1, at: 0) }.contains(Self.refusals[index].1))
            #expect(fixture.server.requests.count == 1)
        }
    }

    @Test func aTruncatedOrMisplacedRangeIsReadAgain() async throws {
        try await S3Fixture.run { fixture in
            try await fixture.open().put("a", [1, 2, 3])
            fixture.server.script([
                .lost, .raw("HTTP/1.1 206 X\r\nContent-Range: bytes 1-2/3\r\n\r\nx"), .http(200, "<html/>"),
                .http(206, "xx", headers: ["Content-Range": "bytes 0-1/3"]),
            ])
            #expect(try await fixture.open().get("a", 2, at: 1) == [2, 3])
        }
    }

    @Test func anIncompleteListingIsNeverReturned() async throws {
        try await S3Fixture.run { fixture in
            var bucket = try #require(try await fixture.open() as? S3Bucket)
            for key in ["a", "b", "c"] { try await bucket.put(key, []) }
            fixture.server.script([
                .http(200, "<html/>"), .http(200, "<ListBucketResult><IsTruncated>false</IsTruncated>"),
                .http(200, "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"),
            ])
            #expect(try await bucket.list("").count == 3)
            bucket.pageLimit = 1
            #expect(await refusal { try await bucket.list("") }.contains("pages"))
        }
    }

    @Test func aCompletionSurvivesAnErrorAfter200AndALostResponse() async throws {
        try await S3Fixture.run { fixture in
            let store = try await fixture.open()
            let (first, second) = (try await store.uploadParts("a"), try await store.uploadParts("a"))
            fixture.server.script([.error(200, "InternalError"), .http(200, "  "), .lost])
            try await first.finish()
            #expect(try await store.list("").count == 1)
            // An older object of the same size is no proof of success.
            fixture.server.script([.error(404, "NoSuchUpload")])
            #expect(await outage { try await second.finish() }.contains("discarded"))
        }
    }

    @Test func aStalledRequestIsRetried() async throws {
        try await S3Fixture.run { fixture in
            fixture.server.script([.silence { fixture.time.stepSeconds.store(31, ordering: .relaxed) }])
            try await fixture.open().delete("a")
            #expect(fixture.server.requests.count == 2)
        }
    }

    @Test(arguments: [(0, 4, "No data"), (1, 91, "too slow")])
    func aTransferWithoutEnoughProgressEnds(bytesPerStep: Int, stepCount: Int, reason: String) {
        let time = SteppedTime()
        time.stepSeconds.store(10, ordering: .relaxed)
        let transfer = HTTPTransfer(
            method: "GET", url: "", headers: [:], body: nil, responseByteLimit: 0, stallTimeout: .seconds(30),
            caFile: nil, bypassesProxy: true)
        let collector = ResponseCollector(transfer, HTTPTransfer.Cancellation(), time: time)
        for step in 1...stepCount {
            #expect(collector.failure == nil)
            collector.progressed(toByteCount: Int64(step * bytesPerStep))
        }
        #expect(collector.failure?.reason.contains(reason) == true)
    }

    @Test func cancellationEndsARequestAndStillAllowsAnAbort() async throws {
        try await S3Fixture.run { fixture in
            let upload = try await fixture.open().uploadParts("a")
            let (arrivals, arrival) = AsyncStream<Void>.makeStream()
            fixture.server.script([.silence { arrival.finish() }])
            await withTaskGroup { group in
                group.addTask {
                    await #expect(throws: ObjectStoreError.cancelled) { try await upload.finish() }
                    await upload.abort()
                }
                for await _ in arrivals {}
                group.cancelAll()
            }
            #expect(fixture.server.state.withLock { $0.uploads.isEmpty })
        }
    }

    @Test func parsesOnlyWellFormedShallowXML() {
        #expect(XMLElement.parse(Array("<a><c /><b>&lt;&#34;&#xE9;</b></a>".utf8))?["b"] == "<\"é")
        let deep = String(repeating: "<a>", count: 17) + String(repeating: "</a>", count: 17)
        for text in ["", "<", "<>", "</a>", "<a></b>", "<a>&x;</a>", "<a>&#xD800;</a>", "<!DOCTYPE a><a/>", deep] {
            #expect(XMLElement.parse(Array(text.utf8)) == nil)
        }
    }
}
