import Primitives

/// All configuration keys. `conf/martlet.yaml` documents each, and a test checks that the two agree.
package enum Settings {
    package static let all: [Setting] = node + s3 + access + audit + guardrails

    private static let node: [Setting] = [
        Setting(
            name: "cluster_name", kind: .text, standard: "Test Cluster",
            meaning: "The cluster name. It is fixed at the node's first start."),
        Setting(
            name: "num_tokens", kind: .integer(1...1536), standard: "16",
            meaning: "The number of tokens (vnodes) of a new node."),
        Setting(
            name: "data_center", kind: .text, standard: "datacenter1", meaning: "The datacenter that the node is in."),
        Setting(
            name: "data_center_alias", kind: .text, standard: "",
            meaning: "An alias that keyspaces may use for the cluster's only datacenter."),
        Setting(name: "rack", kind: .text, standard: "rack1", meaning: "The rack that the node is in."),
        Setting(
            name: "shards", kind: .integer(0...1024), standard: "0",
            meaning: "The number of shards, each with its own thread; 0 for one per CPU core."),
        Setting(
            name: "data_file_directories", kind: .text, standard: "data",
            meaning: "The node's data directory."),
        Setting(
            name: "commitlog_directory", kind: .text, standard: "",
            meaning: "The commit log directory; empty for commitlog in the data directory."),
        Setting(
            name: "seeds", kind: .text, standard: "",
            meaning: "Comma-separated seed nodes that a new node contacts: host or host:port."),
        Setting(
            name: "found_cluster", kind: .oneOf(["auto", "always", "never"]), standard: "auto",
            meaning:
                "When a node that finds no cluster founds one: once no seed can have one, immediately, or never."
        ),
        Setting(
            name: "upgrade_delay", kind: .duration, standard: "1h",
            meaning: "How long a downgrade remains possible after all nodes run a newer release."),
        Setting(
            name: "node_name", kind: .text, standard: "",
            meaning:
                "A stable node name: a new node replaces a dead node with the same name."
        ),
        Setting(
            name: "auto_bootstrap", kind: .boolean, standard: "true",
            meaning: "Whether a new node streams the data of its tokens before it accepts clients."),
        Setting(
            name: "replace_address_first_boot", kind: .text, standard: "",
            meaning: "The address of the dead node that a new node replaces at its first start."),
        Setting(name: "listen_address", kind: .text, standard: "127.0.0.1", meaning: "The internode listen address."),
        Setting(
            name: "storage_port", kind: .integer(0...65535), standard: "7000", meaning: "The internode port."),
        Setting(
            name: "broadcast_address", kind: .text, standard: "",
            meaning: "The address at which other nodes reach this one; empty for listen_address."),
        Setting(
            name: "internode_compression", kind: .oneOf(["all", "dc", "none"]), standard: "dc",
            meaning: "Which internode messages are compressed: all, those between datacenters, or none."),
        Setting(
            name: "server_encryption_options.internode_encryption", kind: .oneOf(["none", "rack", "dc", "all"]),
            standard: "none",
            meaning:
                "Which internode connections use TLS: all, those between datacenters, also those between racks, or none."
        ),
        Setting(
            name: "server_encryption_options.optional", kind: .boolean, standard: "false",
            meaning: "Whether the internode port accepts both encrypted and unencrypted connections."),
        Setting(
            name: "server_encryption_options.certificate", kind: .text, standard: "",
            meaning: "The PEM file with the internode certificate and its chain."),
        Setting(
            name: "server_encryption_options.key", kind: .text, standard: "",
            meaning: "The PEM file with the certificate's private key."),
        Setting(
            name: "server_encryption_options.trusted_certificates", kind: .text, standard: "",
            meaning: "The PEM file with the CAs that sign node certificates."),
        Setting(
            name: "server_encryption_options.require_client_auth", kind: .oneOf(["false", "optional", "true"]),
            standard: "true",
            meaning: "Whether connecting nodes must present a certificate."),
        Setting(
            name: "server_encryption_options.require_endpoint_verification", kind: .boolean, standard: "false",
            meaning: "Whether a node's certificate must match its address."),
        Setting(
            name: "internode_tcp_connect_timeout", kind: .duration, standard: "2s",
            meaning: "The timeout for connecting to another node."),
        Setting(
            name: "phi_convict_threshold", kind: .integer(5...16), standard: "8",
            meaning: "The phi value at which the failure detector marks a node as down."),
        Setting(
            name: "hinted_handoff_enabled", kind: .boolean, standard: "true",
            meaning: "Whether hints are stored for replicas that are down."),
        Setting(
            name: "hinted_handoff_disabled_datacenters", kind: .text, standard: "",
            meaning: "Comma-separated datacenters for which no hints are stored."),
        Setting(
            name: "max_hint_window", kind: .duration, standard: "3h",
            meaning: "How long a replica may be down before hints are no longer stored for it."),
        Setting(
            name: "hinted_handoff_throttle", kind: .size, standard: "1024KiB",
            meaning: "The hint delivery rate, divided by the number of other nodes; 0 for no limit."),
        Setting(
            name: "batchlog_replay_throttle", kind: .size, standard: "1024KiB",
            meaning: "The batchlog replay rate; 0 for no limit."),
        Setting(
            name: "max_hints_file_size", kind: .size, standard: "128MiB", meaning: "The maximum size of a hint file."),
        Setting(
            name: "max_hints_size_per_host", kind: .size, standard: "0B",
            meaning: "The maximum size of the hints for one replica; 0 for no limit."),
        Setting(
            name: "hints_flush_period", kind: .duration, standard: "10s",
            meaning: "How often buffered hints are written to disk."),
        Setting(
            name: "hints_directory", kind: .text, standard: "",
            meaning: "The hints directory; empty for hints in the data directory."),
        Setting(
            name: "continuous_repair", kind: .boolean, standard: "true",
            meaning: "Whether the node continuously repairs its ranges in the background."),
        Setting(
            name: "continuous_repair_window", kind: .duration, standard: "24h",
            meaning: "The period within which continuous repair covers every range."),
        Setting(
            name: "repair_throughput", kind: .rate, standard: "16MiB/s",
            meaning: "The read throughput limit of repair; 0 for no limit."),
        Setting(
            name: "view_build_throughput", kind: .rate, standard: "16MiB/s",
            meaning: "The read throughput limit of materialized view builds; 0 for no limit."),
        Setting(
            name: "view_check_throughput", kind: .rate, standard: "16MiB/s",
            meaning: "The read throughput limit of materialized view checks; 0 for no limit."),
        Setting(
            name: "sstable_verify_window", kind: .duration, standard: "7d",
            meaning: "The period within which every SSTable is checked for corruption; 0s disables it."),
        Setting(
            name: "timestamps_without_zone", kind: .oneOf(["utc", "local"]), standard: "utc",
            meaning: "The time zone of timestamp literals without one: UTC, or that of the process."),
        Setting(
            name: "rpc_address", kind: .text, standard: "127.0.0.1", meaning: "The address that clients connect to."),
        Setting(
            name: "broadcast_rpc_address", kind: .text, standard: "",
            meaning: "The address at which clients reach this node; empty for rpc_address."),
        Setting(
            name: "native_transport_port", kind: .integer(0...65535), standard: "9042",
            meaning: "The port that clients connect to; 0 chooses a free one."),
        Setting(
            name: "admin_address", kind: .text, standard: "",
            meaning: "The address of the admin port; empty for listen_address if it is loopback, else 127.0.0.1."),
        Setting(
            name: "admin_port", kind: .integer(-1...65535), standard: "7199",
            meaning: "The port for nodetool and monitoring; 0 chooses a free one, -1 opens none."),
        Setting(
            name: "probe_address", kind: .text, standard: "",
            meaning: "The address of the health probe port; empty for listen_address."),
        Setting(
            name: "probe_port", kind: .integer(-1...65535), standard: "-1",
            meaning: "The unauthenticated port for health probes and metrics; 0 chooses a free one, -1 opens none."),
        Setting(
            name: "admin_password_file", kind: .text, standard: "",
            meaning: "The file of usernames and passwords for the admin port; empty for none."),
        Setting(
            name: "admin_tls_certificate", kind: .text, standard: "",
            meaning: "The PEM file with the admin port's certificate; empty for no encryption."),
        Setting(
            name: "admin_tls_key", kind: .text, standard: "",
            meaning: "The PEM file with the private key of admin_tls_certificate."),
        Setting(
            name: "admin_tls_require_client_auth", kind: .oneOf(["false", "optional", "true"]), standard: "false",
            meaning: "Whether operators must present a certificate; with optional, it is verified if presented."),
        Setting(
            name: "admin_tls_trusted_certificates", kind: .text, standard: "",
            meaning: "The PEM file with the CAs that sign operator certificates."),
        Setting(
            name: "client_encryption_options.enabled", kind: .boolean, standard: "false",
            meaning: "Whether clients connect with TLS."),
        Setting(
            name: "client_encryption_options.optional", kind: .boolean, standard: "false",
            meaning: "Whether clients may also connect without TLS, at the same port."),
        Setting(
            name: "client_encryption_options.certificate", kind: .text, standard: "",
            meaning: "The PEM file with the certificate presented to clients, and its chain."),
        Setting(
            name: "client_encryption_options.key", kind: .text, standard: "",
            meaning: "The PEM file with the certificate's private key."),
        Setting(
            name: "client_encryption_options.require_client_auth", kind: .oneOf(["false", "optional", "true"]),
            standard: "false",
            meaning: "Whether clients must present a certificate; with optional, it is verified if presented."),
        Setting(
            name: "client_encryption_options.trusted_certificates", kind: .text, standard: "",
            meaning: "The PEM file with the CAs that sign client certificates."),
        Setting(
            name: "client_encryption_options.max_certificate_validity_period", kind: .duration, standard: "0s",
            meaning: "The maximum validity period of a client certificate; 0s for no limit."),
        Setting(
            name: "client_encryption_options.certificate_validity_warn_threshold", kind: .duration, standard: "30d",
            meaning: "How long before a client certificate expires a warning is logged; 0s for never."),
        Setting(
            name: "native_transport_max_frame_size", kind: .size, standard: "16MiB",
            meaning: "The maximum request size."),
        Setting(
            name: "native_transport_max_concurrent_connections", kind: .integer(-1...1_000_000), standard: "-1",
            meaning: "The maximum number of client connections; -1 for no limit."),
        Setting(
            name: "native_transport_max_concurrent_connections_per_ip", kind: .integer(-1...1_000_000), standard: "-1",
            meaning: "The maximum number of connections from one address; -1 for no limit."),
        Setting(
            name: "native_transport_max_request_data_in_flight", kind: .size, standard: "128MiB",
            meaning: "The maximum bytes of requests in flight."),
        Setting(
            name: "native_transport_max_request_data_in_flight_per_ip", kind: .size, standard: "16MiB",
            meaning: "The maximum bytes of requests in flight from one address."),
        Setting(
            name: "native_transport_allow_older_protocols", kind: .boolean, standard: "true",
            meaning: "Whether clients may use older protocol versions."),
        Setting(
            name: "native_transport_idle_timeout", kind: .duration, standard: "0ms",
            meaning: "How long a connection may be idle before it is closed; 0 for no limit."),
        Setting(
            name: "native_transport_timeout", kind: .duration, standard: "12s",
            meaning: "How long a request may be queued before it times out."),
        Setting(
            name: "prepared_statements_cache_size", kind: .size, standard: "10MiB",
            meaning: "The size of the prepared statement cache."),
        Setting(
            name: "read_request_timeout", kind: .duration, standard: "5s",
            meaning: "The timeout for partition reads."),
        Setting(
            name: "range_request_timeout", kind: .duration, standard: "10s",
            meaning: "The timeout for range reads."),
        Setting(
            name: "write_request_timeout", kind: .duration, standard: "2s", meaning: "The timeout for writes."),
        Setting(
            name: "counter_write_request_timeout", kind: .duration, standard: "5s",
            meaning: "The timeout for counter writes."),
        Setting(
            name: "cas_contention_timeout", kind: .duration, standard: "1800ms",
            meaning: "How long a lightweight transaction retries under contention."),
        Setting(
            name: "truncate_request_timeout", kind: .duration, standard: "60s", meaning: "The timeout for TRUNCATE."),
        Setting(
            name: "request_timeout", kind: .duration, standard: "10s",
            meaning: "The timeout for other requests, such as schema changes."),
        Setting(
            name: "commitlog_sync", kind: .oneOf(["batch", "group", "periodic"]), standard: "batch",
            meaning:
                "When a write is acknowledged: after fsync (batch, group) or once it is in the page cache (periodic)."),
        Setting(
            name: "commitlog_sync_period", kind: .duration, standard: "10s",
            meaning: "How often the commit log is synced in periodic mode."),
        Setting(
            name: "commitlog_sync_group_window", kind: .duration, standard: "1ms",
            meaning: "How long writes are collected before a sync in group mode."),
        Setting(
            name: "commitlog_segment_size", kind: .size, standard: "32MiB",
            meaning: "The size of a commit log segment; the maximum mutation size is half of it."),
        Setting(
            name: "commitlog_total_space", kind: .size, standard: "1024MiB",
            meaning: "The commit log size above which the oldest memtables are flushed."),
        Setting(
            name: "commit_failure_policy", kind: .oneOf(["stop", "die", "stop_commit", "ignore"]), standard: "stop",
            meaning: "What the node does when its commit log fails, or is found corrupt at startup."),
        Setting(
            name: "memtable_heap_space", kind: .size, standard: "256MiB",
            meaning: "The memory limit for memtables."),
        Setting(
            name: "memtable_cleanup_threshold", kind: .percentage, standard: "40",
            meaning: "The percentage of memtable_heap_space at which the largest memtable is flushed."),
        Setting(
            name: "file_cache_size", kind: .size, standard: "64MiB", meaning: "The size of the SSTable block cache."),
        Setting(
            name: "compaction_throughput", kind: .rate, standard: "64MiB/s",
            meaning: "The write throughput limit of compaction; 0 for no limit."),
        Setting(
            name: "default_compaction", kind: .text, standard: "UnifiedCompactionStrategy",
            meaning: "The compaction strategy of tables that are created without one."),
        Setting(
            name: "batch_size_warn_threshold", kind: .size, standard: "5KiB",
            meaning: "The size of a multi-partition batch above which clients are warned."),
        Setting(
            name: "batch_size_fail_threshold", kind: .size, standard: "50KiB",
            meaning: "The size of a multi-partition batch above which it is rejected."),
        Setting(
            name: "unlogged_batch_across_partitions_warn_threshold", kind: .integer(0...1_000_000), standard: "10",
            meaning: "The number of partitions in an unlogged batch above which clients are warned."),
        Setting(
            name: "tracing_endpoint", kind: .text, standard: "",
            meaning: "The OpenTelemetry collector for traces, such as http://127.0.0.1:4318; empty for none."),
        Setting(
            name: "slow_query_log_timeout", kind: .duration, standard: "500ms",
            meaning: "The duration above which a request is recorded and logged as slow; 0 disables it."),
        Setting(
            name: "tombstone_warn_threshold", kind: .integer(0...2_147_483_647), standard: "1000",
            meaning: "The number of tombstones scanned for one page above which clients are warned."),
        Setting(
            name: "tombstone_failure_threshold", kind: .integer(0...2_147_483_647), standard: "100000",
            meaning: "The number of tombstones scanned for one page above which the read fails."),
        Setting(
            name: "incremental_backups", kind: .boolean, standard: "false",
            meaning: "Whether every flushed SSTable is hard-linked into the backups directory."),
        Setting(
            name: "backup_destinations", kind: .text, standard: "",
            meaning: "The s3:// and file:/// locations at or below which BACKUP and RESTORE may work; empty for none."),
        Setting(
            name: "snapshot_links_per_second", kind: .integer(0...1_000_000), standard: "0",
            meaning: "The hard links per second that a snapshot may create; 0 for no limit."),
        Setting(
            name: "stream_throughput_outbound", kind: .rate, standard: "24MiB/s",
            meaning: "The outbound streaming throughput limit; 0 for no limit."),
        Setting(
            name: "inter_dc_stream_throughput_outbound", kind: .rate, standard: "24MiB/s",
            meaning: "The outbound streaming throughput limit to other datacenters; 0 for no limit."),
        Setting(
            name: "materialized_views_enabled", kind: .boolean, standard: "true",
            meaning: "Whether this node accepts CREATE MATERIALIZED VIEW. Existing views are always maintained."),
        Setting(
            name: "auto_snapshot", kind: .boolean, standard: "true",
            meaning: "Whether a snapshot is taken before a table is dropped or truncated."),
        Setting(
            name: "auto_snapshot_ttl", kind: .duration, standard: "0s",
            meaning: "How long automatic snapshots are kept; 0 for no limit."),
        Setting(
            name: "user_defined_functions_enabled", kind: .boolean, standard: "true",
            meaning: "Whether this node creates and runs user-defined functions and aggregates."),
        Setting(
            name: "transactions_enabled", kind: .boolean, standard: "true",
            meaning: "Whether this node runs transactions across partitions."),
        Setting(
            name: "log_level", kind: .oneOf(LogLevels.names), standard: "info",
            meaning: "The minimum level of log messages."),
        Setting(
            name: "log_level_overrides", kind: .text, standard: "",
            meaning: "Log levels for individual components, as comma-separated component=level pairs."),
        Setting(
            name: "log_file", kind: .text, standard: "", meaning: "The log file; empty for standard error."),
    ]

    package static func named(_ name: String) -> Setting? { all.first { $0.name == name } }

    /// Whether a value must not appear in errors, virtual tables or admin responses.
    static func isSecret(_ name: String, value: String) -> Bool {
        switch name {
        case "initial_password", "backup_s3_access_key_id", "backup_s3_secret_access_key", "backup_s3_session_token":
            !value.isEmpty
        case "backup_s3_endpoint": value.contains("@") || value.contains("?")
        default: false
        }
    }

    /// The settings that accept comma-separated lists.
    static let takingSeveral: Set<String> = auditTakingSeveral.union(guardrailsTakingSeveral).union([
        "authenticator", "seeds", "hinted_handoff_disabled_datacenters", "log_level_overrides", "backup_destinations",
    ])

    /// Returns a "Did you mean" suffix for an unknown name, or an empty string if no setting is similar.
    package static func question(on name: String) -> String {
        guard let nearest = EditDistance.nearest(to: name, among: all.map(\.name)),
            EditDistance.between(name, nearest) <= max(2, name.utf8.count / 3)
        else { return "" }
        return " Did you mean \(nearest)?"
    }
}
