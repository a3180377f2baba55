import Bench
import LoadGeneration
import Testing

@Suite struct ValueDistributionTests {
    /// Draws evenly spread bits, so that the shares come out as they are.
    private func values(_ text: String, _ count: Int = 10_000) throws -> [Int64] {
        let distribution = try ValueDistribution(text)
        return (0..<count).map { distribution.value(UInt64($0) * (.max / UInt64(count))) }
    }

    @Test(arguments: [
        ("fixed(7)", 7, 7, 7.0), ("uniform(1..100)", 1, 100, 50.5), ("UNIFORM(1..10K)", 1, 10_000, 5_000),
        ("gaussian(0..1000)", 0, 1_000, 500), ("gauss(0..1000, 5)", 0, 1_000, 500),
        ("norm(0..1000,200,50)", 0, 400, 200),
        ("~uniform(1..100)", 1, 100, 50.5), (" exp(1..1000) ", 1, 1_000, 281),
        ("~exp(1..1000)", 1, 1_000, 720), ("extreme(1..1000,2)", 1, 1_000, 477),
        ("qextreme(1..1000,1,4)", 1, 1_000, 297),
    ])
    func numbersAreInTheirRangeAndAsFrequentAsTheyShould(
        _ text: String, _ minimum: Int, _ maximum: Int, _ mean: Double
    ) throws {
        let values: [Int64] = try values(text)
        let found: Double = values.reduce(0) { $0 + Double($1) } / Double(values.count)
        #expect(values.allSatisfy { $0 >= minimum && $0 <= maximum })
        #expect(abs(found - mean) <= max(1, mean / 50), "the mean is \(found)")
    }

    @Test func aSequenceGoesFromTheFirstToTheLastAndOn() throws {
        let distribution = try ValueDistribution("seq(5..7)")
        #expect((0..<5).map { distribution.value($0) } == [5, 6, 7, 5, 6])
    }

    @Test func halfOfTheNormalNumbersAreNearTheMiddle() throws {
        let near: Int = try values("gaussian(0..600,300,100)").count { abs($0 - 300) < 68 }
        #expect((4_950...5_080).contains(near), "\(near)")
    }

    @Test(arguments: [
        "", "5", "uniform", "uniform()", "uniform(1)", "uniform(5..1)", "uniform(1..2,3)", "gaussian(1..2,0)",
        "zipf(1..2)",
        "uniform(1..9999999999B)", "fixed(x)", "exp(1..2,nan)",
    ])
    func whatIsNoDistributionIsRefused(_ text: String) {
        #expect(throws: BenchError.self) { try ValueDistribution(text) }
    }

    @Test func sharesAreFromNothingToAll() throws {
        #expect(try RatioDistribution("fixed(1)/4").value(9) == 0.25)
        #expect(try RatioDistribution("uniform(5..10) / 5").value(0) == 1)
        #expect(throws: BenchError.self) { try RatioDistribution("fixed(1)") }
        #expect(throws: BenchError.self) { try RatioDistribution("fixed(1)/0") }
    }
}

@Suite struct LatencyObjectiveTests {
    @Test func allLimitsMustHold() throws {
        let objective = try LatencyObjective("p99<5ms, max < 1s")
        #expect(objective.holds { $0 == 99 ? 4_999 : 999_999 })
        #expect(!objective.holds { $0 == 99 ? 5_000 : 0 })
        #expect(!objective.holds { $0 == 100 ? 1_000_000 : 0 })
    }

    @Test(arguments: ["", "p99", "p99<", "p101<1ms", "99<1ms", "p99<1ms,", "p99<0ms"])
    func whatIsNoObjectiveIsRefused(_ text: String) {
        #expect(throws: BenchError.self) { try LatencyObjective(text) }
    }
}

@Suite struct LoadProfileTests {
    static let profile = """
        # As people write them.
        keyspace: shop
        keyspace_definition: |
          CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
        table: orders
        table_definition: |
          CREATE TABLE orders (customer text, at timestamp, total decimal, PRIMARY KEY (customer, at))
        #    AND comment = ''
        columnspec:
          - name: customer
            size: uniform(5..10)
            population: uniform(1..1M)
          - name: at
            cluster: fixed(20)
        insert:
          partitions: fixed(1)
          batchtype: UNLOGGED
          select: fixed(1)/20
        queries:
          Latest:
            cql: select * from orders where customer = ? LIMIT 10
            fields: samerow
        """

    @Test func aProfileOfCassandraStressIsRead() throws {
        let profile = try LoadProfile(Array(Self.profile.utf8))
        #expect(profile.keyspace == "shop" && profile.table == "orders" && profile.queryNames == ["latest"])
    }

    @Test(arguments: [
        ("table: orders", "tabel: orders", "tabel"), ("name: at", "nam: at", "\"nam\""),
        ("fixed(20)", "twenty", "\"twenty\" is not a distribution"), ("fixed(1)/20", "fixed(1)", "is not a ratio"),
        ("UNLOGGED", "SOMETIMES", "SOMETIMES"), ("queries:", "queries: [", "not valid YAML"),
        ("same", "own", "samerow or multirow"),
        ("cql: ", "sql: ", "\"sql\""),
    ])
    func whatIsWrongIsSaid(_ right: String, _ wrong: String, _ words: String) throws {
        let text: String = Self.profile.split(separator: right, maxSplits: 1).joined(separator: wrong)
        let error = #expect(throws: BenchError.self) { try LoadProfile(Array(text.utf8)) }
        #expect(try #require(error).description.contains(words))
    }

    @Test func sharesAreTakenAsCassandraStressHasThem() throws {
        let shares = [OperationShare("insert", 1), OperationShare("simple1", 9)]
        #expect(try OperationShare.list("ops(insert=1, Simple1=9)") == shares)
        #expect(try OperationShare.list("insert=1,simple1=9") == shares)
        for text in ["", "insert", "insert=0", "insert=1,", "=1"] {
            #expect(throws: BenchError.self) { try OperationShare.list(text) }
        }
    }
}
