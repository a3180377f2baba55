import CQL
import DataModel
import Driver
import Query
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore
@testable import NodeRuntime

/// Guardrails that change while clients are connected. `Tests/Oracle/guardrails.cqltest` compares messages with Cassandra's.
@Suite struct GuardrailTests {
    private typealias Case = (setting: String, value: String, statement: String, guardrail: String)

    private static let write = "INSERT INTO k.t (id, v) VALUES (1, 'abcde')"
    private static let read = "SELECT v FROM k.r WHERE p = 1"

    private static let requests: [Case] = [
        ("column_value_size_fail_threshold", "4B", write, "column_value_size"),
        ("column_value_size_warn_threshold", "4B", write, "column_value_size"),
        ("column_value_size_fail_threshold", "4B", "UPDATE k.c SET m['abcde'] = 'a' WHERE id = 1", "column_value_size"),
        (
            "column_value_size_fail_threshold", "4B", "INSERT INTO k.t JSON '{\"id\": 1, \"v\": \"abcde\"}'",
            "column_value_size"
        ),
        ("column_value_size_fail_threshold", "4B", write + " IF NOT EXISTS", "column_value_size"),
        (
            "items_per_collection_fail_threshold", "1", "UPDATE k.c SET l = l + [1, 2] WHERE id = 1",
            "items_per_collection"
        ),
        ("items_per_collection_fail_threshold", "1", "UPDATE k.c SET f = {1, 2} WHERE id = 1", "items_per_collection"),
        ("collection_size_fail_threshold", "79B", "UPDATE k.c SET l = [1, 2] WHERE id = 1", "collection_size"),
        (
            "sai_string_term_size_fail_threshold", "4B", "UPDATE k.c SET v = 'abcde' WHERE id = 1",
            "sai_string_term_size"
        ),
        ("sai_frozen_term_size_warn_threshold", "4B", "UPDATE k.c SET f = {1} WHERE id = 1", "sai_frozen_term_size"),
        ("sai_vector_term_size_fail_threshold", "7B", "UPDATE k.c SET e = [1, 2] WHERE id = 1", "sai_vector_term_size"),
        ("write_consistency_levels_disallowed", "any, quorum", write, "write_consistency_levels"),
        ("write_consistency_levels_warned", "QUORUM", write, "write_consistency_levels"),
        ("user_timestamps_enabled", "false", write + " USING TIMESTAMP 5", "user_timestamps"),
        (
            "minimum_timestamp_fail_threshold", "1d", write + " USING TIMESTAMP -9223372036854775807",
            "minimum_timestamp"
        ),
        ("maximum_timestamp_warn_threshold", "1d", write + " USING TIMESTAMP 9223372036854775807", "maximum_timestamp"),
        (
            "in_select_cartesian_product_fail_threshold", "1", "DELETE FROM k.t WHERE id IN (8, 9)",
            "in_select_cartesian_product"
        ),
        ("read_consistency_levels_disallowed", "QUORUM", read, "read_consistency_levels"),
        ("page_size_fail_threshold", "99", read, "page_size"),
        ("page_size_warn_threshold", "99", read + " LIMIT 101", "page_size"),
        ("allow_filtering_enabled", "false", read + " ALLOW FILTERING", "allow_filtering"),
        ("allow_filtering_enabled", "false", "EXPLAIN ANALYZE \(read) ALLOW FILTERING", "allow_filtering"),
    ]

    private static let schemaChanges: [Case] = [
        ("tables_fail_threshold", "3", "CREATE TABLE k.a (id int PRIMARY KEY)", "tables"),
        ("tables_fail_threshold", "3", "CREATE TABLE k.b LIKE k.t", "tables"),
        ("columns_per_table_fail_threshold", "5", "CREATE TABLE k.d LIKE k.c", "columns_per_table"),
        ("secondary_indexes_enabled", "false", "CREATE TABLE k.e LIKE k.c WITH INDEXES", "secondary_indexes"),
        ("secondary_indexes_enabled", "false", "CREATE INDEX ON k.t (v)", "secondary_indexes"),
        ("alter_table_enabled", "false", "ALTER TABLE k.r DROP v", "alter_table"),
        ("vector_type_enabled", "false", "CREATE TYPE k.u (e list<vector<float, 2>>)", "vector_type_enabled"),
        (
            "uncompressed_tables_enabled", "false", "ALTER TABLE k.t WITH compression = {'enabled': false}",
            "uncompressed_tables_enabled"
        ),
        ("simplestrategy_enabled", "false", NodeFixture.keyspace.replacing(" k ", with: " m "), "simplestrategy"),
        (
            "minimum_replication_factor_fail_threshold", "2", NodeFixture.keyspace.replacing(" k ", with: " n "),
            "minimum_replication_factor"
        ),
        ("drop_keyspace_enabled", "false", "DROP KEYSPACE n", "drop_keyspace_enabled"),
    ]

    @Test func noPathEvadesAGuardrailThatIsSetLater() throws {
        try GuardrailFixture.started(settings: ["maximum_timestamp_fail_threshold": "0"]).run { cluster in
            let (ann, root) = (try await cluster.logIn("ann"), try await cluster.logIn("cassandra"))
            var options = QueryOptions(consistency: .quorum)
            options.pageSize = 100
            for (setting, value, text, guardrail) in Self.requests {
                let prepared = try await ann.prepare(text)
                func outcomes() async throws -> [String] {
                    var all = [try await GuardrailFixture.outcome { try await ann.execute(prepared, options: options) }]
                    for _ in 0..<3 { all.append(try await ann.outcome(text, options)) }
                    if text.contains("SELECT") { return all }
                    all.append(try await ann.outcome("BEGIN BATCH \(text); APPLY BATCH", options))
                    all.append(
                        try await GuardrailFixture.outcome {
                            try await ann.batch([.init(prepared, values: [])], options: options)
                        })
                    return all
                }
                #expect(Set(try await outcomes()) == ["ok"], "\(text)")
                try await cluster.set(setting, value)
                let start = "\(setting.contains("_warn") ? "warning" : "error") Guardrail \(guardrail) violated: "
                for outcome in try await outcomes() { #expect(outcome.hasPrefix(start), "\(setting): \(text)") }
                #expect(try await root.outcome(text, options) == "ok")
                try await cluster.set(setting, Settings.named(setting)?.defaultValue ?? "")
            }
        }
    }

    @Test func valuesAtTheThresholdPassAndARefusedBatchAppliesNothing() throws {
        let settings = [
            "column_value_size_fail_threshold": "99B", "items_per_collection_fail_threshold": "20",
            "page_size_fail_threshold": "9",
        ]
        try GuardrailFixture.started(settings: settings).run { cluster in
            let ann = try await cluster.logIn("ann")
            let (insert, list) = (
                try await ann.prepare(NodeFixture.insert), try await ann.prepare("UPDATE k.c SET l = ? WHERE id = 1")
            )
            for count in [1, 20, 21, 99, 100] {
                let text = try await AccessFixture.refusal {
                    try await ann.execute(insert, values: [Int32(1), String(repeating: "x", count: count)])
                }
                let items = try await AccessFixture.refusal {
                    try await ann.execute(list, values: [[Int32](repeating: 0, count: count)])
                }
                #expect((text == nil) == (count <= 99) && (items == nil) == (count <= 20))
            }
            let batch: [Driver.BatchStatement] = [
                .init(insert, values: [Int32(2), "x"]),
                .init(insert, values: [Int32(3), String(repeating: "x", count: 100)]),
            ]
            #expect(try await AccessFixture.refusal { try await ann.batch(batch, type: .unlogged) } != nil)
            var options = QueryOptions()
            options.pageSize = 10
            #expect(try await ann.query("SELECT id FROM k.t LIMIT 10", options: options).rows.count == 1)
            #expect(
                cluster.node.running?.services.group.guardrails.counts.failures == [
                    "column_value_size": 2, "items_per_collection": 3,
                ])
        }
    }

    @Test(arguments: [
        "UPDATE k.t SET v = v + 'abc' WHERE id = 1 IF EXISTS",
        "BEGIN TRANSACTION UPDATE k.t SET v = v + 'abc' WHERE id = 1; COMMIT TRANSACTION",
    ])
    func theResultOfAnAdditionIsChecked(append: String) throws {
        let settings = ["column_value_size_warn_threshold": "4B", "column_value_size_fail_threshold": "7B"]
        try GuardrailFixture.started(settings: settings).run { cluster in
            let (ann, root) = (try await cluster.logIn("ann"), try await cluster.logIn("cassandra"))
            if append.hasPrefix("BEGIN") {
                _ = try await root.query("ALTER TABLE k.t WITH transactional_mode = 'full'")
            }
            _ = try await ann.query("INSERT INTO k.t (id, v) VALUES (1, 'a')")
            for expected in ["ok", "warning Guardrail column_value_size", "error Guardrail column_value_size"] {
                let outcome = try await ann.outcome(append)
                #expect(outcome.hasPrefix(expected))
            }
            #expect(try await ann.query("SELECT id FROM k.t WHERE v = 'aabcabc' ALLOW FILTERING").rows.count == 1)
            #expect(try await root.outcome(append) == "ok")
        }
    }

    @Test func refusedSchemaChangesAreLeftToSuperusers() throws {
        try GuardrailFixture.started().run { cluster in
            let (ann, root) = (try await cluster.logIn("ann"), try await cluster.logIn("cassandra"))
            for (setting, value, text, guardrail) in Self.schemaChanges {
                try await cluster.set(setting, value)
                let outcome = try await ann.outcome(text)
                #expect(outcome.hasPrefix("error Guardrail \(guardrail) violated: "), "\(text)")
                #expect(try await root.outcome(text) == "ok")
                try await cluster.set(setting, Settings.named(setting)?.defaultValue ?? "")
            }
        }
    }

    @Test func ignoredPropertiesHaveNoEffectAndTheAdviceToFilterIsWithdrawn() throws {
        let settings = ["table_properties_ignored": "comment", "allow_filtering_enabled": "false"]
        try GuardrailFixture.started(settings: settings).run { cluster in
            let ann = try await cluster.logIn("ann")
            for text in [
                "CREATE TABLE k.a (id int PRIMARY KEY) WITH comment = 'x'", "ALTER TABLE k.t WITH comment = 'x'",
            ] {
                #expect(try await ann.outcome(text).hasPrefix("warning Guardrail table_properties violated: Ignoring"))
            }
            let rows = try await ann.query(
                "SELECT comment FROM system_schema.tables WHERE keyspace_name = 'k' ALLOW FILTERING"
            ).rows
            #expect(try rows.map { try $0["comment", as: String.self] } == ["", "", "", ""])
            #expect(
                try await ann.outcome("SELECT * FROM k.t WHERE v = 'x'").contains(
                    "disabled by the allow_filtering_enabled"))
        }
    }

    @Test func withoutAuthenticationOnlyThreeSettingsApply() throws {
        try NodeFixture.started().run { cluster in
            #expect(cluster.node.running?.services.group.executors.contains(where: \.hasGuardrails) == false)
            let client = try await cluster.clients.connect(to: cluster.node)
            for name in ["user_timestamps_enabled", "drop_compact_storage_enabled"] {
                try await cluster.set(name, "false")
            }
            #expect(try await client.outcome(Self.write + " USING TIMESTAMP 5") == "ok")
            for _ in 0..<3 {
                #expect(
                    try await client.outcome(Self.write + " USING TIMESTAMP \(Int64.max)").hasPrefix(
                        "error Guardrail maximum_timestamp"))
            }
            #expect(try await client.outcome("ALTER TABLE k.t DROP COMPACT STORAGE").contains("is disabled"))
            let windows = " WITH compaction = {'class': 'TimeWindowCompactionStrategy'}"
            #expect(
                try await client.outcome("ALTER TABLE k.t" + windows).hasPrefix("warning Guardrail zero_ttl_on_twcs"))
            try await cluster.set("zero_ttl_on_twcs_warned", "false")
            #expect(try await client.outcome("ALTER TABLE k.r" + windows) == "ok")
        }
    }

    @Test func filteringOnSeveralColumnsIsGuardedWhenReplicasAreCompared() throws {
        try GuardrailFixture.started(nodeCount: 2, settings: ["intersect_filtering_query_enabled": "false"]).run {
            cluster in
            let ann = try await cluster.logIn("ann")
            _ = try await ann.query(
                "CREATE KEYSPACE m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
            _ = try await ann.query("CREATE TABLE m.t (id int PRIMARY KEY, a int, b int)")
            let (text, all) = (
                "SELECT * FROM m.t WHERE a > 1 AND b < 5 ALLOW FILTERING", QueryOptions(consistency: .all)
            )
            #expect(try await ann.outcome(text, all).hasPrefix("error Guardrail intersect_filtering_query"))
            #expect(try await ann.outcome(text) == "ok")
            #expect(try await ann.outcome(text.replacing("b <", with: "a <"), all) == "ok")
        }
    }

    @Test func aFullReplicaStopsWritesToItsPartitionsThroughOtherCoordinators() throws {
        try GuardrailFixture.started(nodeCount: 2).run { cluster in
            let ann = try await cluster.logIn("ann")
            let insert = try await ann.prepare(NodeFixture.insert)
            func outcomes(after name: String, _ value: String) async throws -> Set<String> {
                try await cluster.set("data_disk_usage_" + name, value, at: 1)
                // The node measures its disk, and gossip spreads the result.
                try await cluster.clients.sleep(for: .seconds(25))
                var all: Set<String> = []
                for key in Int32(0)..<20 {
                    all.insert(
                        try await GuardrailFixture.outcome { try await ann.execute(insert, values: [key, "x"]) })
                }
                return all
            }
            let start = "Guardrail replica_disk_usage violated: "
            #expect(try await outcomes(after: "percentage_warn_threshold", "50") == ["ok"])
            #expect(
                try await outcomes(after: "max_disk_size", "1B") == [
                    "ok", "warning \(start)Replica disk usage exceeds warning threshold",
                ])
            #expect(
                try await outcomes(after: "percentage_fail_threshold", "90") == [
                    "ok", "error \(start)Write request failed because disk usage exceeds failure threshold",
                ])
            #expect(try await outcomes(after: "max_disk_size", "0B") == ["ok"])
        }
    }

    @Test func newSSTablesAreCheckedOnce() throws {
        let settings = [
            "partition_size_warn_threshold": "1KiB", "partition_tombstones_fail_threshold": "2",
            "items_per_collection_warn_threshold": "2", "collection_size_fail_threshold": "100B",
            "sai_sstable_indexes_per_query_fail_threshold": "0",
        ]
        try GuardrailFixture.started(settings: settings).run { cluster in
            let ann = try await cluster.logIn("ann")
            for number in 0..<20 { _ = try await ann.query("UPDATE k.c SET v = 'x' WHERE id = \(number)") }
            for _ in 0..<3 { _ = try await ann.query("UPDATE k.c SET l = l + [1] WHERE id = 1") }
            _ = try await ann.query("DELETE FROM k.r WHERE p = 1 AND c IN (1, 2, 3)")
            _ = try await ann.query("DELETE FROM k.r WHERE p = 2 AND c IN (1, 2)")
            _ = try await ann.query(NodeFixture.insert, values: [Int32(7), String(repeating: "x", count: 2_000)])
            #expect(try await ann.outcome("SELECT id FROM k.c WHERE v = 'x'") == "ok")
            try await cluster.node.command(.work, "/flush", from: cluster.clients)
            try await cluster.waitUntil("the new SSTables are examined", within: 60) {
                let counts = cluster.node.running?.services.group.guardrails.counts
                return counts?.warnings.count == 2 && counts?.failures.count == 2
            }
            let counts = cluster.node.running?.services.group.guardrails.counts
            #expect(counts?.warnings == ["partition_size": 1, "items_per_collection": 1])
            #expect(counts?.failures == ["partition_tombstones": 1, "collection_size": 1])
            #expect(cluster.node.logLines.contains { $0.contains("Partition k.t:7 on sstable") })
            #expect(
                try await ann.outcome("SELECT id FROM k.c WHERE v = 'x'").hasPrefix(
                    "error Guardrail sai_sstable_indexes"))
        }
    }

    @Test(arguments: [
        ["tables_warn_threshold": "3", "tables_fail_threshold": "2"],
        ["minimum_replication_factor_warn_threshold": "2", "minimum_replication_factor_fail_threshold": "3"],
        ["table_properties_warned": "colour"], ["read_consistency_levels_warned": "MOST"],
        ["role_requests_per_second_overrides": "ann"], ["role_requests_per_second_overrides": "ann=-1"],
        ["role_requests_per_second_overrides": "ann=1,ann=2"], ["partition_reads_per_second_overrides": "t=1"],
    ])
    func invalidSettingsAreRefused(settings: [String: String]) throws {
        var configuration = NodeConfiguration()
        for (name, value) in settings { try configuration.set(name, value) }
        #expect(throws: ConfigurationError.self) { try configuration.guardrails() }
    }

    @Test func everyGuardrailHasItsSettings() {
        var keys: [Setting] = [.dropCompactStorageEnabled, .dataDiskUsageMaxDiskSize]
        for guardrail in ThresholdGuardrail.allCases { keys += [guardrail.keys.warn, guardrail.keys.fail] }
        for feature in FeatureGuardrail.allCases {
            keys.append(feature.enabledKey)
            if let key = feature.warnedKey { keys.append(key) }
        }
        for guardrail in ValuesGuardrail.allCases {
            for treatment in guardrail.treatments {
                if let key = guardrail.key(for: treatment) { keys.append(key) }
            }
        }
        for kind in RateLimits.Kind.allCases { keys += [kind.keys.limit, kind.keys.overrides] }
        #expect(keys.map(\.name).sorted() == Settings.guardrails.map(\.name).sorted())
    }
}
