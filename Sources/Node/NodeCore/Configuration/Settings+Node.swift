import NodeRuntime

extension Settings {
    static let node: [Setting] = [
        .clusterName, .numTokens, .initialToken, .dataCenter, .dataCenterAlias, .rack, .shards, .dataFileDirectories,
        .commitlogDirectory, .seeds, .foundCluster, .upgradeDelay, .nodeName, .bootstrapRollbackDelay, .cloneName,
        .autoBootstrap,
        .replaceAddressFirstBoot,
        .listenAddress, .storagePort, .broadcastAddress, .internodeCompression, .addedInternodeDelay,
        .addedInterDCDelay, .internodeEncryption,
        .serverEncryptionOptional, .serverEncryptionCertificate, .serverEncryptionKey,
        .serverEncryptionTrustedCertificates, .serverEncryptionRequireClientAuth,
        .serverEncryptionRequireEndpointVerification, .internodeTCPConnectTimeout, .phiConvictThreshold,
        .hintedHandoffEnabled, .hintedHandoffDisabledDatacenters, .maxHintWindow, .hintedHandoffThrottle,
        .batchlogReplayThrottle, .maxHintsFileSize, .maxHintsSizePerHost, .hintsFlushPeriod, .hintsDirectory,
        .continuousRepair, .continuousRepairWindow, .repairThroughput, .viewBuildThroughput, .viewCheckThroughput,
        .sstableVerifyWindow, .timestampsWithoutZone, .rpcAddress, .broadcastRPCAddress, .nativeTransportPort,
        .adminAddress, .adminPort, .probeAddress, .probePort, .adminPasswordFile, .adminTLSCertificate, .adminTLSKey,
        .adminTLSRequireClientAuth, .adminTLSTrustedCertificates, .clientEncryptionEnabled, .clientEncryptionOptional,
        .clientEncryptionCertificate, .clientEncryptionKey, .clientEncryptionRequireClientAuth,
        .clientEncryptionTrustedCertificates, .clientEncryptionMaxCertificateValidityPeriod,
        .clientEncryptionCertificateValidityWarnThreshold, .nativeTransportMaxFrameSize,
        .nativeTransportMaxConcurrentConnections, .nativeTransportMaxConcurrentConnectionsPerIP,
        .nativeTransportMaxRequestDataInFlight, .nativeTransportMaxRequestDataInFlightPerIP,
        .nativeTransportAllowOlderProtocols, .nativeTransportIdleTimeout, .nativeTransportTimeout,
        .preparedStatementsCacheSize, .readRequestTimeout, .rangeRequestTimeout, .writeRequestTimeout,
        .counterWriteRequestTimeout, .casContentionTimeout, .truncateRequestTimeout, .requestTimeout, .commitlogSync,
        .commitlogSyncPeriod, .commitlogSyncGroupWindow, .commitlogSegmentSize, .commitlogTotalSpace,
        .commitFailurePolicy, .memoryBudget, .memtableHeapSpace, .memtableCleanupThreshold, .fileCacheSize,
        .compactionThroughput,
        .defaultCompaction, .batchSizeWarnThreshold, .batchSizeFailThreshold,
        .unloggedBatchAcrossPartitionsWarnThreshold, .tracingEndpoint, .slowQueryLogTimeout, .tombstoneWarnThreshold,
        .tombstoneFailureThreshold, .incrementalBackups, .backupDestinations, .snapshotLinksPerSecond,
        .streamThroughputOutbound, .interDCStreamThroughputOutbound, .materializedViewsEnabled, .autoSnapshot,
        .autoSnapshotTTL, .userDefinedFunctionsEnabled, .transactionsEnabled, .transactionIDRetention, .logLevel,
        .logLevelOverrides, .logFile,
    ]
}

extension Setting {
    package static let clusterName: SettingKey<String> = .text(
        "cluster_name", default: "Test Cluster", meaning: "The cluster name. It is fixed at the node's first start.")
    package static let numTokens: SettingKey<Int> = .integer(
        "num_tokens", in: 1...1536, default: "16", meaning: "The number of tokens (vnodes) of a new node.")
    package static let initialToken: SettingKey<String> = .text(
        "initial_token", default: "", meaning: "The tokens of a new node, separated by commas; empty to choose them.")
    package static let dataCenter: SettingKey<String> = .text(
        "data_center", default: "datacenter1", meaning: "The datacenter that the node is in.")
    package static let dataCenterAlias: SettingKey<String> = .text(
        "data_center_alias", default: "", meaning: "An alias that keyspaces may use for the cluster's only datacenter.")
    package static let rack: SettingKey<String> = .text(
        "rack", default: "rack1", meaning: "The rack that the node is in.")
    package static let shards: SettingKey<Int> = .integer(
        "shards", in: 0...1024, default: "0",
        meaning: "The number of shards, each with its own thread; 0 for one per CPU core.")
    package static let dataFileDirectories: SettingKey<String> = .text(
        "data_file_directories", default: "data", meaning: "The node's data directory.")
    package static let commitlogDirectory: SettingKey<String> = .text(
        "commitlog_directory", default: "",
        meaning: "The commit log directory; empty for commitlog in the data directory.")
    package static let seeds: SettingKey<String> = .text(
        "seeds", default: "", meaning: "Comma-separated seed nodes that a new node contacts: host or host:port.")
    package static let foundCluster: SettingKey<String> = .oneOf(
        "found_cluster", choices: ["auto", "always", "never"], default: "auto",
        meaning: "When a node that finds no cluster founds one: once no seed can have one, immediately, or never.")
    package static let upgradeDelay: SettingKey<Duration> = .duration(
        "upgrade_delay", default: "1h",
        meaning: "How long a downgrade remains possible after all nodes run a newer release.")
    package static let nodeName: SettingKey<String> = .text(
        "node_name", default: "", meaning: "A stable node name: a new node replaces a dead node with the same name.")
    package static let bootstrapRollbackDelay: SettingKey<Duration> = .duration(
        "bootstrap_rollback_delay", default: "60s",
        meaning: "How long a joining node may be down before its bootstrap is rolled back.")
    package static let cloneName: SettingKey<String> = .text(
        "clone_name", default: "", meaning: "Gives a cluster that was copied from disk images its own cluster ID.")
    package static let autoBootstrap: SettingKey<Bool> = .boolean(
        "auto_bootstrap", default: "true",
        meaning: "Whether a new node streams the data of its tokens before it accepts clients.")
    package static let replaceAddressFirstBoot: SettingKey<String> = .text(
        "replace_address_first_boot", default: "",
        meaning: "The address of the dead node that a new node replaces at its first start.")
    package static let listenAddress: SettingKey<String> = .text(
        "listen_address", default: "127.0.0.1", meaning: "The internode listen address.")
    package static let storagePort: SettingKey<Int> = .integer(
        "storage_port", in: 0...65535, default: "7000", meaning: "The internode port.")
    package static let broadcastAddress: SettingKey<String> = .text(
        "broadcast_address", default: "",
        meaning: "The address at which other nodes reach this one; empty for listen_address.")
    package static let internodeCompression: SettingKey<String> = .oneOf(
        "internode_compression", choices: ["all", "dc", "rack", "none"], default: "dc",
        meaning: "Which internode messages are compressed: all, those between datacenters or racks, or none.")
    package static let addedInternodeDelay: SettingKey<Duration> = .duration(
        "added_internode_delay", default: "0ms",
        meaning: "For experiments: delays all messages to other nodes, as if this node were slow.")
    package static let addedInterDCDelay: SettingKey<Duration> = .duration(
        "added_inter_dc_delay", default: "0ms",
        meaning: "For experiments: delays the messages to other datacenters, as if they were distant.")
    package static let internodeEncryption: SettingKey<String> = .oneOf(
        "server_encryption_options.internode_encryption", choices: ["none", "rack", "dc", "all"], default: "none",
        meaning:
            "Which internode connections use TLS: all, those between datacenters, also those between racks, or none.")
    package static let serverEncryptionOptional: SettingKey<Bool> = .boolean(
        "server_encryption_options.optional", default: "false",
        meaning: "Whether the internode port accepts both encrypted and unencrypted connections.")
    package static let serverEncryptionCertificate: SettingKey<String> = .text(
        "server_encryption_options.certificate", default: "",
        meaning: "The PEM file with the internode certificate and its chain.")
    package static let serverEncryptionKey: SettingKey<String> = .text(
        "server_encryption_options.key", default: "", meaning: "The PEM file with the certificate's private key.")
    package static let serverEncryptionTrustedCertificates: SettingKey<String> = .text(
        "server_encryption_options.trusted_certificates", default: "",
        meaning: "The PEM file with the CAs that sign node certificates.")
    package static let serverEncryptionRequireClientAuth: SettingKey<String> = .oneOf(
        "server_encryption_options.require_client_auth", choices: ["false", "optional", "true"], default: "true",
        meaning: "Whether connecting nodes must present a certificate.")
    package static let serverEncryptionRequireEndpointVerification: SettingKey<Bool> = .boolean(
        "server_encryption_options.require_endpoint_verification", default: "false",
        meaning: "Whether a node's certificate must match its address.")
    package static let internodeTCPConnectTimeout: SettingKey<Duration> = .duration(
        "internode_tcp_connect_timeout", default: "2s", meaning: "The timeout for connecting to another node.")
    package static let phiConvictThreshold: SettingKey<Double> = .number(
        "phi_convict_threshold", in: 5...16, default: "8",
        meaning: "The phi value at which the failure detector marks a node as down.")
    package static let hintedHandoffEnabled: SettingKey<Bool> = .boolean(
        "hinted_handoff_enabled", default: "true", meaning: "Whether hints are stored for replicas that are down.")
    package static let hintedHandoffDisabledDatacenters: SettingKey<String> = .text(
        "hinted_handoff_disabled_datacenters", default: "",
        meaning: "Comma-separated datacenters for which no hints are stored.")
    package static let maxHintWindow: SettingKey<Duration> = .duration(
        "max_hint_window", default: "3h",
        meaning: "How long a replica may be down before hints are no longer stored for it.")
    package static let hintedHandoffThrottle: SettingKey<Int> = .size(
        "hinted_handoff_throttle", default: "1024KiB",
        meaning: "The hint delivery rate, divided by the number of other nodes; 0 for no limit.")
    package static let batchlogReplayThrottle: SettingKey<Int> = .size(
        "batchlog_replay_throttle", default: "1024KiB", meaning: "The batchlog replay rate; 0 for no limit.")
    package static let maxHintsFileSize: SettingKey<Int> = .size(
        "max_hints_file_size", default: "128MiB", meaning: "The maximum size of a hint file.")
    package static let maxHintsSizePerHost: SettingKey<Int> = .size(
        "max_hints_size_per_host", default: "0B",
        meaning: "The maximum size of the hints for one replica; 0 for no limit.")
    package static let hintsFlushPeriod: SettingKey<Duration> = .duration(
        "hints_flush_period", default: "10s", meaning: "How often buffered hints are written to disk.")
    package static let hintsDirectory: SettingKey<String> = .text(
        "hints_directory", default: "", meaning: "The hints directory; empty for hints in the data directory.")
    package static let continuousRepair: SettingKey<Bool> = .boolean(
        "continuous_repair", default: "true",
        meaning: "Whether the node continuously repairs its ranges in the background.")
    package static let continuousRepairWindow: SettingKey<Duration> = .duration(
        "continuous_repair_window", default: "24h",
        meaning: "The period within which continuous repair covers every range.")
    package static let repairThroughput: SettingKey<Int?> = .adaptiveRate(
        "repair_throughput", default: "auto", meaning: "The read throughput limit of repair; 0 for no limit.")
    package static let viewBuildThroughput: SettingKey<Int> = .rate(
        "view_build_throughput", default: "16MiB/s",
        meaning: "The read throughput limit of materialized view builds; 0 for no limit.")
    package static let viewCheckThroughput: SettingKey<Int> = .rate(
        "view_check_throughput", default: "16MiB/s",
        meaning: "The read throughput limit of materialized view checks; 0 for no limit.")
    package static let sstableVerifyWindow: SettingKey<Duration> = .duration(
        "sstable_verify_window", default: "7d",
        meaning: "The period within which every SSTable is checked for corruption; 0s disables it.")
    package static let timestampsWithoutZone: SettingKey<String> = .oneOf(
        "timestamps_without_zone", choices: ["utc", "local"], default: "utc",
        meaning: "The time zone of timestamp literals without one: UTC, or that of the process.")
    package static let rpcAddress: SettingKey<String> = .text(
        "rpc_address", default: "127.0.0.1", meaning: "The address that clients connect to.")
    package static let broadcastRPCAddress: SettingKey<String> = .text(
        "broadcast_rpc_address", default: "",
        meaning: "The address at which clients reach this node; empty for rpc_address.")
    package static let nativeTransportPort: SettingKey<Int> = .integer(
        "native_transport_port", in: 0...65535, default: "9042",
        meaning: "The port that clients connect to; 0 chooses a free one.")
    package static let adminAddress: SettingKey<String> = .text(
        "admin_address", default: "",
        meaning: "The address of the admin port; empty for listen_address if it is loopback, else 127.0.0.1.")
    package static let adminPort: SettingKey<Int> = .integer(
        "admin_port", in: -1...65535, default: "7199",
        meaning: "The port for nodetool and monitoring; 0 chooses a free one, -1 opens none.")
    package static let probeAddress: SettingKey<String> = .text(
        "probe_address", default: "", meaning: "The address of the health probe port; empty for listen_address.")
    package static let probePort: SettingKey<Int> = .integer(
        "probe_port", in: -1...65535, default: "-1",
        meaning: "The unauthenticated port for health probes and metrics; 0 chooses a free one, -1 opens none.")
    package static let adminPasswordFile: SettingKey<String> = .text(
        "admin_password_file", default: "",
        meaning: "The file of usernames and passwords for the admin port; empty for none.")
    package static let adminTLSCertificate: SettingKey<String> = .text(
        "admin_tls_certificate", default: "",
        meaning: "The PEM file with the admin port's certificate; empty for no encryption.")
    package static let adminTLSKey: SettingKey<String> = .text(
        "admin_tls_key", default: "", meaning: "The PEM file with the private key of admin_tls_certificate.")
    package static let adminTLSRequireClientAuth: SettingKey<String> = .oneOf(
        "admin_tls_require_client_auth", choices: ["false", "optional", "true"], default: "false",
        meaning: "Whether operators must present a certificate; with optional, it is verified if presented.")
    package static let adminTLSTrustedCertificates: SettingKey<String> = .text(
        "admin_tls_trusted_certificates", default: "",
        meaning: "The PEM file with the CAs that sign operator certificates.")
    package static let clientEncryptionEnabled: SettingKey<Bool> = .boolean(
        "client_encryption_options.enabled", default: "false", meaning: "Whether clients connect with TLS.")
    package static let clientEncryptionOptional: SettingKey<Bool> = .boolean(
        "client_encryption_options.optional", default: "false",
        meaning: "Whether clients may also connect without TLS, at the same port.")
    package static let clientEncryptionCertificate: SettingKey<String> = .text(
        "client_encryption_options.certificate", default: "",
        meaning: "The PEM file with the certificate presented to clients, and its chain.")
    package static let clientEncryptionKey: SettingKey<String> = .text(
        "client_encryption_options.key", default: "", meaning: "The PEM file with the certificate's private key.")
    package static let clientEncryptionRequireClientAuth: SettingKey<String> = .oneOf(
        "client_encryption_options.require_client_auth", choices: ["false", "optional", "true"], default: "false",
        meaning: "Whether clients must present a certificate; with optional, it is verified if presented.")
    package static let clientEncryptionTrustedCertificates: SettingKey<String> = .text(
        "client_encryption_options.trusted_certificates", default: "",
        meaning: "The PEM file with the CAs that sign client certificates.")
    package static let clientEncryptionMaxCertificateValidityPeriod: SettingKey<Duration> = .duration(
        "client_encryption_options.max_certificate_validity_period", default: "0s",
        meaning: "The maximum validity period of a client certificate; 0s for no limit.")
    package static let clientEncryptionCertificateValidityWarnThreshold: SettingKey<Duration> = .duration(
        "client_encryption_options.certificate_validity_warn_threshold", default: "30d",
        meaning: "How long before a client certificate expires a warning is logged; 0s for never.")
    package static let nativeTransportMaxFrameSize: SettingKey<Int> = .size(
        "native_transport_max_frame_size", default: "16MiB", meaning: "The maximum request size.")
    package static let nativeTransportMaxConcurrentConnections: SettingKey<Int> = .integer(
        "native_transport_max_concurrent_connections", in: -1...1_000_000, default: "auto",
        meaning: "The maximum number of client connections; -1 for no limit.")
    package static let nativeTransportMaxConcurrentConnectionsPerIP: SettingKey<Int> = .integer(
        "native_transport_max_concurrent_connections_per_ip", in: -1...1_000_000, default: "-1",
        meaning: "The maximum number of connections from one address; -1 for no limit.")
    package static let nativeTransportMaxRequestDataInFlight: SettingKey<Int> = .size(
        "native_transport_max_request_data_in_flight", default: "auto",
        meaning: "The maximum bytes of requests in flight.")
    package static let nativeTransportMaxRequestDataInFlightPerIP: SettingKey<Int> = .size(
        "native_transport_max_request_data_in_flight_per_ip", default: "16MiB",
        meaning: "The maximum bytes of requests in flight from one address.")
    package static let nativeTransportAllowOlderProtocols: SettingKey<Bool> = .boolean(
        "native_transport_allow_older_protocols", default: "true",
        meaning: "Whether clients may use older protocol versions.")
    package static let nativeTransportIdleTimeout: SettingKey<Duration> = .duration(
        "native_transport_idle_timeout", default: "0ms",
        meaning: "How long a connection may be idle before it is closed; 0 for no limit.")
    package static let nativeTransportTimeout: SettingKey<Duration> = .duration(
        "native_transport_timeout", default: "12s", meaning: "How long a request may be queued before it times out.")
    package static let preparedStatementsCacheSize: SettingKey<Int> = .size(
        "prepared_statements_cache_size", default: "10MiB", meaning: "The size of the prepared statement cache.")
    package static let readRequestTimeout: SettingKey<Duration> = .duration(
        "read_request_timeout", default: "5s", meaning: "The timeout for partition reads.")
    package static let rangeRequestTimeout: SettingKey<Duration> = .duration(
        "range_request_timeout", default: "10s", meaning: "The timeout for range reads.")
    package static let writeRequestTimeout: SettingKey<Duration> = .duration(
        "write_request_timeout", default: "2s", meaning: "The timeout for writes.")
    package static let counterWriteRequestTimeout: SettingKey<Duration> = .duration(
        "counter_write_request_timeout", default: "5s", meaning: "The timeout for counter writes.")
    package static let casContentionTimeout: SettingKey<Duration> = .duration(
        "cas_contention_timeout", default: "1800ms",
        meaning: "How long a lightweight transaction retries under contention.")
    package static let truncateRequestTimeout: SettingKey<Duration> = .duration(
        "truncate_request_timeout", default: "60s", meaning: "The timeout for TRUNCATE.")
    package static let requestTimeout: SettingKey<Duration> = .duration(
        "request_timeout", default: "10s", meaning: "The timeout for other requests, such as schema changes.")
    package static let commitlogSync: SettingKey<String> = .oneOf(
        "commitlog_sync", choices: ["batch", "group", "periodic"], default: "batch",
        meaning: "When a write is acknowledged: after fsync (batch, group) or once it is in the page cache (periodic).")
    package static let commitlogSyncPeriod: SettingKey<Duration> = .duration(
        "commitlog_sync_period", default: "10s", meaning: "How often the commit log is synced in periodic mode.")
    package static let commitlogSyncGroupWindow: SettingKey<Duration> = .duration(
        "commitlog_sync_group_window", default: "1ms",
        meaning: "How long writes are collected before a sync in group mode.")
    package static let commitlogSegmentSize: SettingKey<Int> = .size(
        "commitlog_segment_size", default: "32MiB",
        meaning: "The size of a commit log segment; the maximum mutation size is half of it.")
    package static let commitlogTotalSpace: SettingKey<Int> = .size(
        "commitlog_total_space", default: "auto",
        meaning: "The commit log size above which the oldest memtables are flushed.")
    package static let commitFailurePolicy: SettingKey<String> = .oneOf(
        "commit_failure_policy", choices: ["stop", "die", "stop_commit", "ignore"], default: "stop",
        meaning: "What the node does when its commit log fails, or is found corrupt at startup.")
    package static let memoryBudget: SettingKey<Int> = .size(
        "memory_budget", default: "auto",
        meaning: "The memory that the node may use; auto is half of that of its container or machine.")
    package static let memtableHeapSpace: SettingKey<Int> = .size(
        "memtable_heap_space", default: "auto", meaning: "The memory limit for memtables.")
    package static let memtableCleanupThreshold: SettingKey<Int> = .percentage(
        "memtable_cleanup_threshold", default: "40",
        meaning: "The percentage of memtable_heap_space at which the largest memtable is flushed.")
    package static let fileCacheSize: SettingKey<Int> = .size(
        "file_cache_size", default: "auto", meaning: "The size of the SSTable block cache.")
    package static let compactionThroughput: SettingKey<Int?> = .adaptiveRate(
        "compaction_throughput", default: "auto",
        meaning: "The write throughput limit of compaction; 0 for no limit.")
    package static let defaultCompaction: SettingKey<String> = .text(
        "default_compaction", default: "UnifiedCompactionStrategy",
        meaning: "The compaction strategy of tables that are created without one.")
    package static let batchSizeWarnThreshold: SettingKey<Int> = .size(
        "batch_size_warn_threshold", default: "5KiB",
        meaning: "The size of a multi-partition batch above which clients are warned.")
    package static let batchSizeFailThreshold: SettingKey<Int> = .size(
        "batch_size_fail_threshold", default: "50KiB",
        meaning: "The size of a multi-partition batch above which it is rejected.")
    package static let unloggedBatchAcrossPartitionsWarnThreshold: SettingKey<Int> = .integer(
        "unlogged_batch_across_partitions_warn_threshold", in: 0...1_000_000, default: "10",
        meaning: "The number of partitions in an unlogged batch above which clients are warned.")
    package static let tracingEndpoint: SettingKey<String> = .text(
        "tracing_endpoint", default: "",
        meaning: "The OpenTelemetry collector for traces, such as http://127.0.0.1:4318; empty for none.")
    package static let slowQueryLogTimeout: SettingKey<Duration> = .duration(
        "slow_query_log_timeout", default: "500ms",
        meaning: "The duration above which a request is recorded and logged as slow; 0 disables it.")
    package static let tombstoneWarnThreshold: SettingKey<Int> = .integer(
        "tombstone_warn_threshold", in: 0...2_147_483_647, default: "1000",
        meaning: "The number of tombstones scanned for one page above which clients are warned.")
    package static let tombstoneFailureThreshold: SettingKey<Int> = .integer(
        "tombstone_failure_threshold", in: 0...2_147_483_647, default: "100000",
        meaning: "The number of tombstones scanned for one page above which the read fails.")
    package static let incrementalBackups: SettingKey<Bool> = .boolean(
        "incremental_backups", default: "false",
        meaning: "Whether every flushed SSTable is hard-linked into the backups directory.")
    package static let backupDestinations: SettingKey<String> = .text(
        "backup_destinations", default: "",
        meaning: "The s3:// and file:/// locations at or below which BACKUP and RESTORE may work; empty for none.")
    package static let snapshotLinksPerSecond: SettingKey<Int> = .integer(
        "snapshot_links_per_second", in: 0...1_000_000, default: "0",
        meaning: "The hard links per second that a snapshot may create; 0 for no limit.")
    package static let streamThroughputOutbound: SettingKey<Int?> = .adaptiveRate(
        "stream_throughput_outbound", default: "auto",
        meaning: "The outbound streaming throughput limit; 0 for no limit, auto for what client requests leave free.")
    package static let interDCStreamThroughputOutbound: SettingKey<Int> = .rate(
        "inter_dc_stream_throughput_outbound", default: "24MiB/s",
        meaning: "The outbound streaming throughput limit to other datacenters; 0 for no limit.")
    package static let materializedViewsEnabled: SettingKey<Bool> = .boolean(
        "materialized_views_enabled", default: "true",
        meaning: "Whether this node accepts CREATE MATERIALIZED VIEW. Existing views are always maintained.")
    package static let autoSnapshot: SettingKey<Bool> = .boolean(
        "auto_snapshot", default: "true",
        meaning: "Whether a snapshot is taken before a table is dropped or truncated.")
    package static let autoSnapshotTTL: SettingKey<Duration> = .duration(
        "auto_snapshot_ttl", default: "0s", meaning: "How long automatic snapshots are kept; 0 for no limit.")
    package static let userDefinedFunctionsEnabled: SettingKey<Bool> = .boolean(
        "user_defined_functions_enabled", default: "true",
        meaning: "Whether this node creates and runs user-defined functions and aggregates.")
    package static let transactionsEnabled: SettingKey<Bool> = .boolean(
        "transactions_enabled", default: "true", meaning: "Whether this node runs transactions across partitions.")
    package static let transactionIDRetention: SettingKey<Duration> = .duration(
        "transaction_id_retention", default: "0s",
        meaning: "How long the ID of a transaction is kept, at least three hours; 0s for its table's gc_grace_seconds.")
    package static let logLevel: SettingKey<String> = .oneOf(
        "log_level", choices: LogLevels.names, default: "info", meaning: "The minimum level of log messages.")
    package static let logLevelOverrides: SettingKey<String> = .text(
        "log_level_overrides", default: "",
        meaning: "Log levels for individual components, as comma-separated component=level pairs.")
    package static let logFile: SettingKey<String> = .text(
        "log_file", default: "", meaning: "The log file; empty for standard error.")
}
