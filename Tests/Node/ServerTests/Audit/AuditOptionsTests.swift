import Testing

@testable import NodeCore
@testable import NodeRuntime

/// The settings of the audit log, as cassandra.yaml has them.
@Suite struct AuditOptionsTests {
    private func options(_ settings: [String: String]) throws -> AuditOptions {
        var configuration = NodeConfiguration()
        for (key, value) in settings { try configuration.set("audit_logging_options.\(key)", value) }
        return try AuditOptions(configuration)
    }

    @Test func numbersAloneCountBytes() throws {
        let options = try options(["max_log_size": "17179869184", "max_queue_weight": "1KiB", "roll_cycle": "daily"])
        #expect(options.fileByteLimit == 16 << 30)
        #expect(options.queueByteLimit == 1_024)
        #expect(options.cycle == .daily)
    }

    @Test(arguments: [
        (["max_log_size": "1000"], "is less than 1MiB"), (["max_queue_weight": "0"], "no entry would be kept"),
        (["excluded_categories": "QUERY,READ"], "Unknown audit log category READ"),
    ])
    func whatWouldWriteNothingIsRefused(settings: [String: String], message: String) {
        let failure = #expect(throws: ConfigurationError.self) { try options(settings) }
        #expect(failure?.description.contains(message) == true)
    }

    @Test func whatIsExcludedIsSoEvenWhenItIsIncluded() {
        let names = NameFilter(included: "a, b", excluded: "b")
        #expect(["a", "b", "c"].map(names.admits) == [true, false, false])
        #expect(NameFilter(excluded: "b").admits("c"))
    }

    /// Only these have requests of the hot path take another way.
    @Test(arguments: [("DDL,DCL,AUTH", false), ("QUERY", true), ("ERROR", true), ("", true)])
    func preparedStatementsAreFastUnlessTheyAreWritten(included: String, isWanted: Bool) throws {
        #expect(try options(["included_categories": included]).filter.admitsRequests == isWanted)
    }
}
