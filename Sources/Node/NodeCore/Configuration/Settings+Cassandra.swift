/// Advice for cassandra.yaml keys that are not supported.
extension Settings {
    /// Returns what to do about an unsupported cassandra.yaml key, or nil if the key is not recognized.
    static func advice(on name: String) -> String? {
        if let advice = encryptionAdvice(on: name) ?? auditAdvice(on: name) { return advice }
        if let current = currentName(of: name) { return current }
        let parent: String = String(name.prefix { $0 != "." })
        return unsupportedKeys.first { group in
            group.names.contains(parent) || group.prefixes.contains { parent.hasPrefix($0) }
        }?.advice
    }

    private static func encryptionAdvice(on name: String) -> String? {
        guard let dot = name.lastIndex(of: "."), name[..<dot].hasSuffix("_encryption_options") else { return nil }
        let parent: Substring = name[..<dot]
        switch name[name.index(after: dot)...] {
        case "keystore", "keystore_password":
            return "use certificate and key in \(parent), which name PEM files instead of a Java keystore."
        case "truststore", "truststore_password":
            return "use trusted_certificates in \(parent), which names a PEM file instead of a Java truststore."
        case "outbound_keystore", "outbound_keystore_password":
            return "certificate and key in \(parent) apply to both inbound and outbound connections."
        case "legacy_ssl_storage_port_enabled": return "one port serves both encrypted and unencrypted connections."
        case "max_certificate_validity_period", "certificate_validity_warn_threshold":
            return "it applies only to client certificates, in client_encryption_options."
        case "protocol", "accepted_protocols", "cipher_suites", "algorithm", "store_type":
            return "TLS 1.2 and 1.3 are supported, with a fixed set of secure ciphers."
        default: return nil
        }
    }

    /// Suggests the current name for a key from before Cassandra 4.1, when names included their unit.
    private static func currentName(of name: String) -> String? {
        let units: [(suffix: String, example: String)] = [
            ("_in_ms", "10000ms"), ("_in_sec", "10s"), ("_in_mb", "32MiB"), ("_in_kb", "64KiB"),
            ("_mb_per_sec", "64MiB/s"), ("_megabits_per_sec", "24MiB/s"), ("_size_in_mb", "32MiB"),
        ]
        for unit in units where name.hasSuffix(unit.suffix) {
            let bare = String(name.dropLast(unit.suffix.count))
            if named(bare) != nil { return "use \(bare), with the unit in the value, such as \(unit.example)." }
        }
        return nil
    }

    private struct UnsupportedKeys {
        let names: Set<String>
        var prefixes: [String] = []
        let advice: String
    }

    private static let unsupportedKeys: [UnsupportedKeys] = [
        UnsupportedKeys(
            names: ["endpoint_snitch"], prefixes: ["dynamic_snitch"],
            advice: "there is no snitch; set data_center and rack on each node."),
        UnsupportedKeys(names: ["enable_drop_compact_storage"], advice: "use drop_compact_storage_enabled."),
        UnsupportedKeys(names: ["partitioner"], advice: "the partitioner is always Murmur3Partitioner."),
        UnsupportedKeys(
            names: ["internode_authenticator"],
            advice:
                "nodes authenticate each other with certificates: see server_encryption_options.require_client_auth."),
        UnsupportedKeys(
            names: ["authenticator"],
            advice:
                "clients are identified by the URIs and the common name in their certificates; bind them with ADD IDENTITY."
        ),
        UnsupportedKeys(
            names: [], prefixes: ["roles_", "permissions_", "credentials_", "auth_", "traverse_auth", "cidr_"],
            advice: "roles are stored on every node and changes apply immediately, so there is no cache to configure."),
        UnsupportedKeys(
            names: ["saved_caches_directory"],
            prefixes: [
                "key_cache_", "row_cache_", "counter_cache_", "cache_load_", "index_summary_", "networking_cache_",
            ],
            advice: "the only cache is the SSTable block cache: see file_cache_size."),
        UnsupportedKeys(
            names: ["native_transport_max_threads", "available_processors"],
            prefixes: ["concurrent_", "stream_entire_"],
            advice: "requests run on shards, one for each CPU core: see shards."),
        UnsupportedKeys(
            names: ["memtable", "memtable_offheap_space"], prefixes: ["memtable_"],
            advice: "memtable_heap_space limits all memtable memory."),
        UnsupportedKeys(
            names: ["listen_interface", "rpc_interface"], prefixes: ["listen_interface_", "rpc_interface_"],
            advice: "set the address with listen_address and rpc_address."),
        UnsupportedKeys(
            names: ["start_native_transport", "start_rpc", "rpc_port", "rpc_server_type", "rpc_keepalive"],
            prefixes: ["thrift_"], advice: "clients always connect with the native protocol: native_transport_port."),
        UnsupportedKeys(
            names: ["native_transport_port_ssl"],
            advice: "one port serves both: see client_encryption_options.optional."),
        UnsupportedKeys(
            names: ["ssl_storage_port"], advice: "one port serves both: see server_encryption_options.optional."),
        UnsupportedKeys(
            names: ["disk_failure_policy", "disk_access_mode", "disk_optimization_strategy"],
            prefixes: ["trickle_fsync", "file_cache_", "buffer_pool_"],
            advice: "disk access is not configurable; commit_failure_policy applies to a corrupt commit log."),
        UnsupportedKeys(
            names: [], prefixes: ["gc_log_", "gc_warn_"], advice: "there is no garbage collector."),
        UnsupportedKeys(names: [], prefixes: ["cdc_"], advice: "change feeds need only the table option cdc."),
        UnsupportedKeys(
            names: [], prefixes: ["full_query_logging_", "diagnostic_events_"],
            advice: "this feature is not supported."),
        UnsupportedKeys(
            names: ["commitlog_compression"], prefixes: ["commitlog_", "periodic_commitlog_"],
            advice: "configure the commit log with commitlog_sync, commitlog_segment_size and commitlog_total_space."),
        UnsupportedKeys(names: ["enable_materialized_views"], advice: "use materialized_views_enabled."),
        UnsupportedKeys(
            names: ["transparent_data_encryption_options"],
            advice: "for encryption at rest, set encryption_key_file or encryption_key_command."),
        UnsupportedKeys(names: ["enable_user_defined_functions"], advice: "use user_defined_functions_enabled."),
        UnsupportedKeys(
            names: [
                "enable_scripted_user_defined_functions", "enable_sasi_indexes",
                "enable_transient_replication",
                "dynamic_data_masking_enabled",
            ], prefixes: ["user_defined_functions_", "materialized_views_", "sasi_indexes_", "transient_replication_"],
            advice: "supported features are always enabled; docs/compatibility.md lists them."),
    ]
}
