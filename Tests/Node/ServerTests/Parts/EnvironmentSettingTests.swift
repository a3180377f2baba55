import Testing

@testable import NodeCore
@testable import NodeRuntime

/// Settings that a container is given by its environment.
@Suite struct EnvironmentSettingTests {
    private func apply(
        _ variables: [String: String], into configuration: inout NodeConfiguration
    ) throws(ConfigurationError) -> [String] {
        try EnvironmentSettings(variables.map { ($0.key, $0.value) }).load(into: &configuration)
    }

    @Test func everySettingHasAVariableOfItsOwn() throws {
        let names: [String] = Settings.all.map { EnvironmentSettings.variable(of: $0.name) }
        #expect(Set(names).count == Settings.all.count)
        var configuration = NodeConfiguration()
        let notices: [String] = try apply(
            ["MARTLET_CLUSTER_NAME": "a = b", "MARTLET_CLIENT_ENCRYPTION_OPTIONS_ENABLED": "true", "MARTLET_RACK": ""],
            into: &configuration)
        #expect(notices.isEmpty)
        #expect(configuration[.clusterName] == "a = b")
        #expect(configuration[.clientEncryptionEnabled])
        #expect(configuration[.rack] == "rack1")
    }

    @Test func allWrongValuesAreToldWithTheirVariables() {
        var configuration = NodeConfiguration()
        let error = #expect(throws: ConfigurationError.self) {
            try apply(["MARTLET_NUM_TOKENS": "many", "MARTLET_SHARDS": "-1"], into: &configuration)
        }
        #expect(
            error?.description
                == "The environment variable MARTLET_NUM_TOKENS: Invalid value \"many\" for setting num_tokens: expected a number "
                + "from 1 to 1536.\nThe environment variable MARTLET_SHARDS: Invalid value \"-1\" for setting shards: expected a "
                + "number from 0 to 1024.")
    }

    @Test func aNameThatIsNearlyOneIsToldAndOthersAreNot() throws {
        var configuration = NodeConfiguration()
        // The last ones are what Kubernetes sets for a service called martlet.
        let notices: [String] = try apply(
            [
                "MARTLET_CLUSTR_NAME": "x", "MARTLET_PORT": "tcp://10.0.0.1:9042", "MARTLET_SERVICE_HOST": "10.0.0.1",
            ], into: &configuration)
        #expect(
            notices == [
                "The environment variable MARTLET_CLUSTR_NAME matches no setting. Did you mean MARTLET_CLUSTER_NAME?"
            ])
    }

    @Test func aSwitchThatIsNoneIsAFault() {
        var configuration = NodeConfiguration()
        #expect(
            throws: ConfigurationError(
                "The environment variable MARTLET_CASSANDRA_VARIABLES must be true or false, not 1.")
        ) { try apply(["MARTLET_CASSANDRA_VARIABLES": "1"], into: &configuration) }
    }

    @Test func namesOfCassandrasImageAreTakenWhereTheyAreMeant() throws {
        let variables: [String: String] = [
            "CASSANDRA_SEEDS": "a,b", "CASSANDRA_DC": "east", "CASSANDRA_RACK": "r1", "MARTLET_RACK": "r2",
            "CASSANDRA_BROADCAST_ADDRESS": "10.0.0.9", "MAX_HEAP_SIZE": "1G",
        ]
        var configuration = NodeConfiguration()
        #expect(try apply(variables, into: &configuration).isEmpty)
        #expect(configuration[.dataCenter] == "datacenter1")
        let notices: [String] = try apply(
            variables.merging(["MARTLET_CASSANDRA_VARIABLES": "true"]) { $1 }, into: &configuration)
        #expect(notices.count == 2 && notices[0].hasPrefix("The environment variable MAX_HEAP_SIZE has no effect: "))
        #expect(configuration[.seeds] == "a,b")
        #expect(configuration[.dataCenter] == "east")
        #expect(configuration[.rack] == "r2")
        #expect(configuration[.broadcastRPCAddress] == "10.0.0.9")
    }

    @Test(arguments: [("", "datacenter1"), ("SimpleSnitch", "datacenter1"), ("GossipingPropertyFileSnitch", "")])
    func aDatacenterWithoutASnitchHasASecondName(snitch: String, alias: String) throws {
        var configuration = NodeConfiguration()
        _ = try apply(
            ["MARTLET_CASSANDRA_VARIABLES": "true", "CASSANDRA_DC": "dc1", "CASSANDRA_ENDPOINT_SNITCH": snitch],
            into: &configuration)
        #expect(configuration[.dataCenter] == "dc1" && configuration[.dataCenterAlias] == alias)
    }

    @Test func unknownVariablesAreNamedWithoutTheirValues() throws {
        var configuration = NodeConfiguration()
        let notices: [String] = try apply(
            [
                "MARTLET_CASSANDRA_VARIABLES": "true", "CASSANDRA_PASSWORD": "secret", "MARTLET_ENABLE_EVERYTHING": "1",
                "MARTLET_USERNAME": "ann", "CASSANDRA_PORT_9042_TCP_ADDR": "10.0.0.1",
            ], into: &configuration)
        #expect(
            notices == [
                "The environment variable CASSANDRA_PASSWORD has no effect.",
                "The environment variable MARTLET_ENABLE_EVERYTHING matches no setting and has no effect.",
            ])
    }

    @Test func quotesStayInTheClusterNameWithANotice() throws {
        var configuration = NodeConfiguration()
        let notices: [String] = try apply(
            ["MARTLET_CASSANDRA_VARIABLES": "true", "CASSANDRA_CLUSTER_NAME": "'A'"], into: &configuration)
        #expect(configuration[.clusterName] == "'A'")
        #expect(notices.contains { $0.hasPrefix("The quotes in CASSANDRA_CLUSTER_NAME") })
    }
}
