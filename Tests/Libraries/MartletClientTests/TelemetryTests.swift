import InMemoryTracing
import Metrics
import MetricsTestKit
import Testing
import Tracing

@testable import MartletClient

/// What the process of these tests is told of spans and times. It can be set up once.
private enum Observed {
    static let tools: (tracer: InMemoryTracer, metrics: TestMetrics) = {
        let (tracer, metrics) = (InMemoryTracer(), TestMetrics())
        InstrumentationSystem.bootstrap(tracer)
        MetricsSystem.bootstrap(metrics)
        return (tracer, metrics)
    }()
}

@Suite struct TelemetryTests {
    @Test(arguments: [
        ("SELECT name FROM unicode.characters WHERE a = ?", "SELECT unicode.characters"),
        ("insert into t(a) values (?)", "INSERT t"), ("UPDATE t SET a = ?", "UPDATE t"),
        ("CREATE TABLE IF NOT EXISTS k.t (id int PRIMARY KEY)", "CREATE k.t"), ("DELETE FROM t;", "DELETE t"),
        ("USE k", "USE k"), ("", ""), ("SELECT", "SELECT"),
    ])
    func aRequestIsNamedByWhatItDoesToWhat(_ text: String, _ name: String) {
        #expect(RequestSummary(text).name == name)
    }

    @Test func aRequestIsASpanWithTheNamesOfOpenTelemetry() throws {
        let (tracer, metrics) = Observed.tools
        let port: Int? = try ClientWorld.run(schema: ["CREATE TABLE spans (id int PRIMARY KEY)"]) { session, _ in
            try await session.execute("SELECT id FROM spans WHERE id = \(1)")
            _ = await errorMessage { try await session.execute("SELECT nothing FROM spans") }
            return session.cluster?.connectedAddresses.first.map { Int($0.port) }
        }
        let spans = tracer.finishedSpans.filter { $0.operationName == "SELECT spans" }
        #expect(spans.count == 2)
        let (good, bad) = (try #require(spans.first).attributes, try #require(spans.last).attributes)
        #expect(good.get("db.system.name") == .string("cassandra"))
        #expect(good.get("db.namespace") == .string("k"))
        #expect(good.get("db.collection.name") == .string("spans"))
        #expect(good.get("db.query.text") == .string("SELECT id FROM spans WHERE id = ?"))
        #expect(good.get("cassandra.consistency.level") == .string("local_one"))
        #expect(good.get("server.port") == port.map { .int64(Int64($0)) })
        #expect(good.get("error.type") == nil)
        // 0x2200 is the protocol's code of invalid requests. A text without markers may hold secrets.
        #expect(bad.get("db.response.status_code") == .string("8704"))
        #expect(bad.get("db.query.text") == nil)
        let timer = try metrics.expectTimer(
            "db.client.operation.duration", [("db.system.name", "cassandra"), ("db.operation.name", "SELECT")])
        #expect(timer.lastValue ?? 0 > 0)
    }

    @Test func theContextOfTheSpanTravelsWithTheRequest() throws {
        let (tracer, _) = Observed.tools
        let (failure, recorded) = try LoginTests.connect(Credentials(user: "anna", password: "secret"))
        #expect(failure == nil)
        let sent: Set<String> = Set(recorded.payloads.compactMap { $0[InMemoryTracer.spanIDKey] })
        let spans: Set<String> = Set(tracer.finishedSpans.filter { $0.operationName == "SELECT logins" }.map(\.spanID))
        #expect(sent.count == 1 && sent.isSubset(of: spans))
    }
}
