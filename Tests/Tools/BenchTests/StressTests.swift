import Bench
import LoadGeneration
import Testing

/// Command lines as the documentation and the habits of cassandra-stress have them.
@Suite struct StressPlanTests {
    private func plan(_ line: String, profile: String = LoadProfileTests.profile) throws -> StressPlan {
        try StressPlan(line.split(separator: " ").map { String($0) }) { (path) throws(BenchError) in
            guard path == "orders.yaml" else { throw BenchError("There is no \(path).") }
            return Array(profile.utf8)
        }
    }

    @Test func aWriteHasItsTableItsRowsAndItsThreads() throws {
        let stress = try plan("write n=1M cl=QUORUM -rate threads=50 -node 10.0.0.1,10.0.0.2 -port native=9142")
        #expect(stress.plan.extent == .requests(1_000_000))
        #expect("\(stress.plan.consistency)" == "QUORUM")
        #expect(stress.plan.population == .sequential(1...1_000_000, wraps: true))
        #expect(stress.plan.profiles[0].table == "standard1" && stress.plan.profiles[0].keyspace == "keyspace1")
        #expect(stress.target == "10.0.0.1:9142,10.0.0.2:9142")
        #expect(stress.threads == 50 && stress.notes.isEmpty)
        let each: BenchPlan = stress.plan(threads: 50)
        #expect(each.connections * each.inFlight == 50)
    }

    @Test func everyThreadCountIsSpreadOverSeveralConnections() throws {
        let stress: StressPlan = try plan("write n=1")
        for threads in 1...300 {
            let each: BenchPlan = stress.plan(threads: threads)
            #expect(each.concurrency == threads && (min(threads, 8)...16).contains(each.connections))
            #expect((0..<each.inFlight).contains(each.connections * each.inFlight - threads))
        }
    }

    @Test func anUpperLimitLowersTheDefaultLowerLimit() throws {
        let stress: StressPlan = try plan("read n<5 -rate threads<=2")
        #expect(stress.plan.extent == .steady(error: 0.02, seconds: 5...5) && stress.threadRange == 2...2)
    }

    @Test func anEmptyNodeFileDoesNotMeanLocalhost() {
        #expect(throws: BenchError("orders.yaml lists no nodes.")) {
            try plan("write -node file=orders.yaml", profile: "\n")
        }
    }

    @Test(arguments: ["write n=5 duration=1s", "read n=5 -pop no-wrap"])
    func anOverriddenOptionIsReported(_ line: String) throws {
        #expect(try plan(line).notes.count == 1)
    }

    @Test func thePortAppliesToIPv6Nodes() throws {
        #expect(try plan("write -node ::1,[::1],[::1]:7 -port native=9").target == "[::1]:9,[::1]:9,[::1]:7")
    }

    @Test func aDegenerateDistributionStaysInItsRange() throws {
        #expect(try ValueDistribution("extreme(1..2,0.0001)").value(1 << 60) == 1)
    }

    @Test func readsTryMoreAndMoreThreadsUnlessTheyAreNamed() throws {
        #expect(try plan("read n=10").threads == nil)
        #expect(try plan("read n=10 -rate threads>=8 threads<=64 auto").threadRange == 8...64)
        #expect(try plan("write n=10").threads == 200)
        #expect(try plan("read n=100").plan.population == .drawn(try ValueDistribution("gaussian(1..100)")))
    }

    @Test(arguments: ["once", "always"]) func laterThreadCountsTruncateOnlyIfAsked(_ when: String) throws {
        let stress = try plan("mixed truncate=\(when)")
        #expect([4, 8].map { stress.plan(threads: $0).truncates } == [true, when == "always"])
    }

    @Test func aProfileGetsItsShares() throws {
        let stress = try plan(
            "user profile=orders.yaml ops(insert=1, latest=9) duration=5m -rate fixed=500/s threads=8")
        #expect(stress.plan.operations == [OperationShare("insert", 1), OperationShare("latest", 9)])
        #expect(stress.plan.extent == .duration(.seconds(300)) && stress.plan.rate == 500)
    }

    @Test func withoutACountItRunsUntilTheRateIsKnown() throws {
        #expect(
            try plan("mixed ratio(write=1,read=3) err<0.05 n>10 n<20").plan.extent
                == .steady(error: 0.05, seconds: 10...20))
        #expect(try plan("mixed").plan.extent == .steady(error: 0.02, seconds: 30...200))
    }

    @Test func theLessCommonFormsAreAccepted() throws {
        #expect(try plan("write duration=1d").plan.extent == .duration(.seconds(86_400)))
        #expect(try plan("write n=1 -rate threads=2 throttle=0/s").plan.rate == nil)
        #expect(try plan("write n=1 -jmx user=a password=b -tokenrange wrap").notes.count == 3)
        #expect(try plan("mixed ratio(write=0,read=1)").plan.operations == [OperationShare("read", 1)])
        #expect(try plan("counteradd n=1 -mode native cql3 port=7").target == "127.0.0.1:7")
    }

    @Test func whatHasNoEffectIsSaid() throws {
        let notes: [String] = try plan("write n=1 tries=3 -mode native cql3 unprepared -log level=verbose").notes
        #expect(notes.count == 3 && notes[1].contains("-mode"))
    }

    @Test(arguments: [
        ("", "Specify a command"), ("wriet n=1", "\"wriet\" is not a command"), ("write n=many", "\"many\""),
        ("write n=1 -rate thread=5", "\"thread=5\" is not a known argument of -rate"),
        ("write n=1 -sendto a", "-sendto"),
        ("write n=1 -rate threads=2 -rate threads=3", "twice"), ("user ops(insert=1)", "needs a profile"),
        ("user profile=orders.yaml", "ops(insert=1)"),
        ("user profile=other.yaml ops(insert=1)", "There is no other.yaml"),
        ("user profile=orders.yaml ops(insert=1", "no closing bracket"), ("write n=1 cl=MOST", "MOST"),
        ("write n=1 -pop seq=5", "\"5\""), ("write n=1 -transport truststore=orders.yaml", "keytool"),
        ("write -transport ssl-protocol=TLS", "truststore="), ("read -pop read-lookback=fixed(1)", "writes"),
        ("mixed -pop dist=fixed(1) read-lookback=fixed(1)", "seq="),
        ("mixed -pop read-lookback=fixed(1B)", "from 0 to"),
        ("mixed ratio(scan=1)", "not scan"),
        ("read -pop layout=x", "auto, current or legacy"),
        ("read -pop generator=x", "cassandra, scylla or martlet"), ("write -col timestamp=now", "microseconds"),
        ("write keysize=65536", "65535"), ("write -col size=1B", "MiB"),
        ("user profile=orders.yaml,orders.yaml ops(insert=1)", "specname"),
    ])
    func whatIsNotUnderstoodIsRefused(_ line: String, _ words: String) throws {
        let error = #expect(throws: BenchError.self) { try plan(line) }
        #expect(try #require(error).description.contains(words), "\(String(describing: error))")
    }
}

@Suite struct StressTextTests {
    @Test func theSummaryHasTheLinesThatScriptsLookFor() {
        var report: BenchReport = BenchReportTests.report(requests: 12_345_678)
        report.rowCount = 20
        report.parts = [.init(name: "insert", requestCount: 2_000, latencies: BenchReportTests.latencies)]
        let lines: [Substring] = StressText.summary(report, names: ["insert": "WRITE"]).split(separator: "\n")
        #expect(lines[0] == "Results:" && lines.last == "END")
        #expect(lines[1] == "Op rate                   : 6,172,839 op/s [WRITE: 1,000 op/s]")
        #expect(lines[3] == "Row rate                  : 10 row/s")
        #expect(lines.contains("Latency 99th percentile   : 0.0 ms [WRITE: 0.0 ms]"))
        #expect(lines.contains("Total operation time      : 00:00:02"))
    }
}
