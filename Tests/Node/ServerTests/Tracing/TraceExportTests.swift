import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import Primitives
import Query
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore
@testable import NodeRuntime

/// Takes what is sent to it over HTTP.
///
/// `Sendable` is unchecked because a world and all that belongs to it is used by one thread at a time.
private final class Collector: @unchecked Sendable {
    private(set) var requests: [HTTPRequest] = []

    final class Handler: ConnectionHandler {
        private let collector: Collector
        private let parser = HTTPRequestParser()
        private var connection: (any Connection)?

        init(_ collector: Collector) { self.collector = collector }

        func opened(_ connection: any Connection) { self.connection = connection }

        func received(_ bytes: UnsafeRawBufferPointer) -> Int {
            guard case .request(let request, let count) = parser.next(bytes) else { return 0 }
            collector.requests.append(request)
            var writer = ByteWriter()
            writer.write(HTTPResponse(status: 200, body: Array("{}".utf8)).bytes(keepsConnection: false))
            connection?.send(&writer)
            connection?.close()
            return count
        }

        func receiveCompleted() {}
        func drained() {}
        func closed(_ error: NetworkError?) { connection = nil }
    }

    /// Spans of all requests, by their names.
    func spans() throws -> [String: JSONRecord] {
        var found: [String: JSONRecord] = [:]
        for request in requests {
            var element = try JSONValue(parsing: String(decoding: request.body, as: UTF8.self))
            for name in ["resourceSpans", "scopeSpans"] {
                guard case .array(let parts)? = try JSONRecord(element)[name], let first = parts.first else {
                    return found
                }
                element = first
            }
            guard case .array(let spans)? = try JSONRecord(element)["spans"] else { return found }
            for span in spans {
                let record = try JSONRecord(span)
                found[try record.text("name")] = record
            }
        }
        return found
    }
}

@Suite struct TraceExportTests {
    private static let trace = "0af7651916cd43dd8448eb211c80319c"
    private static let parent = "b7ad6b7169203331"

    @Test func theTraceOfAnApplicationGoesOnInTheCluster() throws {
        let cluster = try SimulatedCluster(seed: 3, nodeCount: 3)
        let address = SocketAddress(ipv4: 127, 0, 1, 9, port: 4_318)
        for node in cluster.nodes { try node.configuration.set("tracing_endpoint", "http://127.0.1.9:4318") }
        let collector = Collector()
        let host: Host = cluster.world.makeHost(name: "collector", address: address.host).host
        _ = try cluster.world.run(on: host.loops[0]) {
            try await host.network.listen(at: address, on: [host.loops[0]], security: nil) { _ in
                Collector.Handler(collector)
            }
        }
        try cluster.start()
        try cluster.run { cluster in
            let client = try await cluster.clients.connect(to: cluster.nodes[0])
            _ = try await client.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            _ = try await client.query("CREATE TABLE k.t (id int PRIMARY KEY, v text)")
            client.close()
        }
        for (flags, isKept) in [("00", false), ("01", true)] {
            try cluster.run { cluster in
                let wire: WireClient = try await cluster.clients.start(on: cluster.nodes[0])
                let header = Array("00-\(Self.trace)-\(Self.parent)-\(flags)".utf8)
                wire.send(
                    wire.message(.query, stream: 0, flags: .customPayload) { body in
                        body.writeBytesMap(["traceparent": header, "tracestate": Array("a=b".utf8)])
                        body.writeQuery(
                            "INSERT INTO k.t (id, v) VALUES (1, 'secret')", options: QueryOptions(consistency: .all),
                            version: wire.version)
                    })
                #expect(try await wire.next().error == nil)
                wire.send(
                    wire.message(.query, stream: 1, flags: .customPayload) { body in
                        body.writeBytesMap(["traceparent": header])
                        body.writeQuery(
                            "UPDATE k.t SET v = 'a' WHERE id = 'secret'", options: QueryOptions(), version: wire.version
                        )
                    })
                #expect(try await wire.next().error?.message.contains("secret") == true)
            }
            try cluster.world.run(for: .seconds(3))
            #expect(collector.requests.isEmpty == !isKept)
        }
        let spans: [String: JSONRecord] = try collector.spans()
        #expect(collector.requests.first?.path == "/v1/traces")
        let own: JSONRecord = try #require(spans["INSERT"])
        #expect(try own.text("traceId") == Self.trace && own.text("parentSpanId") == Self.parent)
        #expect(spans.keys.filter { $0.hasPrefix("replica ") }.count == 2)
        for (name, span) in spans where name.hasPrefix("replica ") {
            #expect(try span.text("parentSpanId") == own.text("spanId") && span.text("traceId") == Self.trace)
        }
        let refused: JSONRecord = try #require(spans["UPDATE"])
        #expect(try own.text("traceState") == "a=b" && refused["traceState"] == nil)
        #expect(own["attributes"]?.compactText.contains(#""all""#) == true)
        #expect(refused["attributes"]?.compactText.contains(#""8704""#) == true)
        #expect(refused["status"] == .record(["code": .integer(2)]))
        #expect(!collector.requests.contains { String(decoding: $0.body, as: UTF8.self).contains("secret") })
    }

    @Test(arguments: [
        ("http://127.0.0.1:4318", "127.0.0.1", 4_318, "/v1/traces"),
        ("https://a.example/", "a.example", 4_318, "/v1/traces"),
        ("http://[::1]:80/otlp/v1/traces", "::1", 80, "/otlp/v1/traces"),
    ])
    func endpointsAreAddressesOfTheWeb(_ text: String, _ host: String, _ port: Int, _ path: String) throws {
        let endpoint = try TraceEndpoint(text)
        #expect(endpoint.host == host && endpoint.port == port && endpoint.path == path)
    }

    @Test(arguments: [("7", 7), ("86400", 30), ("0", 2), ("Fri, 31 Dec 1999 23:59:59 GMT", 2)])
    func aBusyCollectorSetsThePause(_ header: String, _ seconds: Int) {
        let bytes = Array("HTTP/1.1 503 Busy\r\nRetry-After: \(header)\r\nContent-Length: 0\r\n\r\n".utf8)
        let outcome: HTTPResponseParser.Outcome = bytes.withUnsafeBytes { HTTPResponseParser().next($0) }
        var pause: Duration?
        if case .response(let answer) = outcome { pause = TraceExporter.backoff(after: answer, retryCount: 1) }
        #expect(pause == .seconds(seconds))
    }

    @Test func theQueryOfAnEndpointIsNotPartOfItsPath() throws {
        let endpoint = try TraceEndpoint("http://a.example/v1/traces?tenant=a%20b")
        #expect(endpoint.path == "/v1/traces" && endpoint.query == [HTTPRequest.Parameter("tenant", "a b")])
    }

    @Test(arguments: ["127.0.0.1:4318", "ftp://a", "http://", "http://a:0", "http://a:x", "http://user@a"])
    func whatIsNoEndpointIsRefused(_ text: String) {
        #expect(throws: ConfigurationError.self) { try TraceEndpoint(text) }
    }

    @Test func parentsAreReadAsTheStandardSays() throws {
        let parent = try #require(TraceParent("00-\(Self.trace)-\(Self.parent)-01"))
        #expect(parent.traceID == Self.trace && parent.spanID == Self.parent && parent.isSampled)
        #expect(TraceParent("01-\(Self.trace)-\(Self.parent)-00-more")?.isSampled == false)
        let zeros = String(repeating: "0", count: 32)
        for text in [
            "", "00", "ff-\(Self.trace)-\(Self.parent)-01", "00-\(zeros)-\(Self.parent)-01", "00-\(Self.trace)-01",
            "00-\(Self.trace.uppercased())-\(Self.parent)-01", "00-\(Self.trace)-\(Self.parent)-01-more",
        ] {
            #expect(TraceParent(text) == nil, "\(text)")
        }
    }
}
