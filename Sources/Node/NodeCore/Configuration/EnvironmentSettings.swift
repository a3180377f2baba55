package import NodeRuntime
import Primitives

/// Reads settings from environment variables, as is usual in containers.
///
/// A variable is `MARTLET_` plus the setting's name in uppercase, with `_` for every non-alphanumeric character. The
/// variables of the official Cassandra image apply only if `MARTLET_CASSANDRA_VARIABLES` is true, as in Martlet's
/// image: elsewhere they belong to another program. Empty variables are ignored.
package struct EnvironmentSettings: Sendable {
    package typealias Variable = (name: String, value: String)

    private static let prefix = "MARTLET_"
    private static let switchName = "MARTLET_CASSANDRA_VARIABLES"

    private let variables: [Variable]

    package init(_ variables: [Variable]) {
        self.variables = variables.filter { !$0.value.isEmpty }.sorted { $0.name < $1.name }
    }

    /// Applies the variables to a configuration. `MARTLET_` variables override Cassandra's.
    ///
    /// - Returns: notices about variables that seem intended for the node but have no effect.
    /// - Throws: an error with one message per invalid value.
    package func load(into configuration: inout NodeConfiguration) throws(ConfigurationError) -> [String] {
        var errors: [String] = []
        var notices: [String] = []
        if let (_, value) = variables.first(where: { $0.name == EnvironmentSettings.switchName }) {
            switch SettingText.boolean(value) {
            case true?: loadCassandraNames(into: &configuration, &errors, &notices)
            case false?: break
            case nil:
                errors.append(
                    "The environment variable \(EnvironmentSettings.switchName) must be true or false, not \(value).")
            }
        }
        let settings: [String: String] = Dictionary(
            uniqueKeysWithValues: Settings.all.map { (EnvironmentSettings.variable(of: $0.name), $0.name) })
        for (name, value) in variables where name.hasPrefix(EnvironmentSettings.prefix) {
            if let setting = settings[name] {
                EnvironmentSettings.set(setting, value, from: name, into: &configuration, &errors)
            } else if let nearest = EditDistance.nearest(to: name, among: settings.keys.sorted()),
                EditDistance.between(name, nearest) <= 2
            {
                notices.append("The environment variable \(name) matches no setting. Did you mean \(nearest)?")
            } else if !EnvironmentSettings.isForeignVariable(name), name != EnvironmentSettings.switchName {
                notices.append("The environment variable \(name) matches no setting and has no effect.")
            }
        }
        if !errors.isEmpty { throw ConfigurationError(errors.joined(separator: "\n")) }
        return notices
    }

    /// Maps `client_encryption_options.enabled` to `MARTLET_CLIENT_ENCRYPTION_OPTIONS_ENABLED`, for example.
    package static func variable(of setting: String) -> String {
        prefix + setting.uppercased().map { $0.isLetter || $0.isNumber ? String($0) : "_" }.joined()
    }

    /// Whether a variable is for the client tools, or one that Kubernetes sets for each Service.
    private static func isForeignVariable(_ name: String) -> Bool {
        let words: [Substring] = name.split(separator: "_")
        let isServiceVariable: Bool =
            words.contains("SERVICE") || words.contains("TCP") || words.count == 2 && words.last == "PORT"
        return isServiceVariable || name == "MARTLET_USERNAME" || name == "MARTLET_PASSWORD"
    }

    private static func set(
        _ setting: String, _ value: String, from variable: String, into configuration: inout NodeConfiguration,
        _ errors: inout [String]
    ) {
        do throws(ConfigurationError) {
            try configuration.set(setting, value)
        } catch { errors.append("The environment variable \(variable): \(error)") }
    }

    // MARK: The official Cassandra image

    private static let cassandraNames: [(name: String, settings: [String])] = [
        ("CASSANDRA_CLUSTER_NAME", ["cluster_name"]), ("CASSANDRA_SEEDS", ["seeds"]),
        ("CASSANDRA_DC", ["data_center"]), ("CASSANDRA_RACK", ["rack"]),
        ("CASSANDRA_NUM_TOKENS", ["num_tokens"]), ("CASSANDRA_LISTEN_ADDRESS", ["listen_address"]),
        ("CASSANDRA_RPC_ADDRESS", ["rpc_address"]),
        // In Cassandra's image, the internode address is also the client address, unless that is set separately.
        ("CASSANDRA_BROADCAST_ADDRESS", ["broadcast_address", "broadcast_rpc_address"]),
        ("CASSANDRA_BROADCAST_RPC_ADDRESS", ["broadcast_rpc_address"]),
    ]

    private static let ignoredVariables: [(name: String, reason: String)] = [
        ("CASSANDRA_ENDPOINT_SNITCH", "there is no snitch; set CASSANDRA_DC and CASSANDRA_RACK"),
        ("CASSANDRA_START_RPC", "clients always connect with the native protocol"),
        (
            "MAX_HEAP_SIZE",
            "there is no Java heap; MARTLET_MEMTABLE_HEAP_SPACE and MARTLET_FILE_CACHE_SIZE limit memory"
        ),
        ("HEAP_NEWSIZE", "there is no Java heap"),
        ("JVM_OPTS", "there is no JVM"), ("JVM_EXTRA_OPTS", "there is no JVM"),
    ]

    private func loadCassandraNames(
        into configuration: inout NodeConfiguration, _ errors: inout [String], _ notices: inout [String]
    ) {
        for (name, settings) in EnvironmentSettings.cassandraNames {
            guard let value = value(of: name) else { continue }
            for setting in settings {
                EnvironmentSettings.set(setting, value, from: name, into: &configuration, &errors)
            }
        }
        for (name, reason) in EnvironmentSettings.ignoredVariables where variables.contains(where: { $0.name == name })
        {
            notices.append("The environment variable \(name) has no effect: \(reason).")
        }
        let known: [String] =
            EnvironmentSettings.cassandraNames.map(\.name) + EnvironmentSettings.ignoredVariables.map(\.name)
        for (name, _) in variables
        where name.hasPrefix("CASSANDRA_") && !known.contains(name) && !EnvironmentSettings.isForeignVariable(name) {
            notices.append("The environment variable \(name) has no effect.")
        }
        // Removing the quotes would rename clusters that were created with them.
        if let name = value(of: "CASSANDRA_CLUSTER_NAME"), name.hasPrefix("'") || name.hasPrefix("\"") {
            notices.append(
                "The quotes in CASSANDRA_CLUSTER_NAME are part of the cluster name, unlike in Cassandra's image.")
        }
        // Cassandra's image ignores CASSANDRA_DC with its default snitch, so applications beside it use datacenter1.
        if let name = value(of: "CASSANDRA_DC"), name != "datacenter1",
            value(of: "CASSANDRA_ENDPOINT_SNITCH")?.hasSuffix("SimpleSnitch") ?? true
        {
            EnvironmentSettings.set(
                "data_center_alias", "datacenter1", from: "CASSANDRA_DC", into: &configuration, &errors)
            notices.append(
                "CASSANDRA_DC takes effect without a snitch, unlike in Cassandra's image. Keyspaces may use datacenter1 as "
                    + "an alias of \(name); drivers must use \(name) as their local datacenter.")
        }
    }

    private func value(of name: String) -> String? {
        variables.last { $0.name == name }?.value
    }
}
