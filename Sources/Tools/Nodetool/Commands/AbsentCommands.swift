/// Cassandra commands that are unnecessary or unsupported in Martlet, each with an explanation.
enum AbsentCommands {
    static let all: [NodetoolCommand] =
        unnecessary.map { NodetoolCommand($0.name, .unnecessary($0.explanation)) }
        + unsupported.map { NodetoolCommand($0.name, .unsupported($0.explanation)) }

    /// Commands with nothing to do. They succeed, so that scripts can continue.
    private static let unnecessary: [(name: String, explanation: String)] = [
        ("gcstats", "There is no garbage collector: memory is freed when it is no longer used."),
        ("invalidatekeycache", "There is no key cache: partition index blocks are kept in the block cache."),
        ("invalidaterowcache", "There is no row cache: SSTable blocks are cached instead."),
        ("invalidatecountercache", "There is no counter cache: counters are read from their replica."),
        ("invalidatecredentialscache", "Password changes take effect immediately on every node."),
        ("invalidatepermissionscache", "Roles are stored on every node, and changes take effect immediately."),
        ("invalidaterolescache", "Roles are stored on every node, and changes take effect immediately."),
        ("invalidatenetworkpermissionscache", "Roles are stored on every node, and changes take effect immediately."),
        (
            "invalidatejmxpermissionscache",
            "There is no JMX. Permission changes take effect immediately on the admin port too."
        ),
        ("invalidatecidrpermissionscache", "Roles are stored on every node, and changes take effect immediately."),
        ("reloadcidrgroupscache", "CIDR groups are stored on every node, and changes take effect immediately."),
        ("join", "A node joins the ring when it starts; 'nodetool status' shows its state."),
        ("reloadtriggers", "There are no triggers."),
        (
            "reloadlocalschema",
            "The schema is part of the cluster metadata, which is always fully loaded on every node."
        ),
        ("resetlocalschema", "The schema is part of the cluster metadata and is synchronized automatically."),
        ("reloadseeds", "Seeds are used only when a node first joins a cluster."),
        ("refreshsizeestimates", "system.size_estimates and system.table_estimates are computed on every read."),
        ("relocatesstables", "There is only one data directory, so SSTables never need relocating."),
    ]

    private static let unsupported: [(name: String, explanation: String)] = [
        ("refresh", "Use 'nodetool import KEYSPACE TABLE DIRECTORY' to load SSTables."),
        (
            "stopdaemon",
            "Stop a node with its service manager or SIGTERM; run 'nodetool drain' first to prepare it."
        ),
        (
            "setconcurrentcompactors",
            "Each shard runs up to four concurrent compactions; the shards setting controls the number of shards."
        ),
        ("getcompactionthreshold", "The thresholds are compaction options of the table: DESCRIBE TABLE shows them."),
        ("setcompactionthreshold", "The thresholds are compaction options of the table: ALTER TABLE changes them."),
        (
            "getconcurrency",
            "There are no thread pools: each shard has one thread, and the shards setting controls their number."
        ),
        (
            "setconcurrency",
            "There are no thread pools: each shard has one thread, and the shards setting controls their number."
        ),
        ("getconcurrentviewbuilders", "The setting view_build_throughput limits view builds instead."),
        ("setconcurrentviewbuilders", "The setting view_build_throughput limits view builds instead."),
        ("setcachecapacity", "There is only the block cache; file_cache_size sets its capacity."),
        ("setcachekeystosave", "Caches are not saved: they are refilled from the operating system's page cache."),
        (
            "getcolumnindexsize",
            "Rows are indexed per block; the compression option chunk_length_in_kb sets the block size."
        ),
        (
            "setcolumnindexsize",
            "Rows are indexed per block; the compression option chunk_length_in_kb sets the block size."
        ),
        ("getdefaultrf", "There is no default replication factor: specify it in CREATE KEYSPACE."),
        ("setdefaultrf", "There is no default replication factor: specify it in CREATE KEYSPACE."),
        ("enableoldprotocolversions", "The setting native_transport_allow_older_protocols is read only at startup."),
        ("disableoldprotocolversions", "The setting native_transport_allow_older_protocols is read only at startup."),
        (
            "recompress_sstables",
            "'nodetool upgradesstables -a' rewrites SSTables with the table's current compression."
        ),
        (
            "forcecompact",
            "'nodetool compact --partition KEY' compacts the SSTables of a partition; it respects gc_grace_seconds."
        ),
        ("enablefullquerylog", "There is no full query log."), ("disablefullquerylog", "There is no full query log."),
        ("resetfullquerylog", "There is no full query log."), ("getfullquerylog", "There is no full query log."),
        ("cidrfilteringstats", "Failed logins appear in the log and in the metric martlet_client_logins_total."),
        (
            "getauthcacheconfig",
            "Roles and permissions are not cached; credentials_validity applies to verified passwords."
        ),
        (
            "setauthcacheconfig",
            "Roles and permissions are not cached; credentials_validity applies to verified passwords."
        ),
        ("cms", "The cluster chooses the metadata voters automatically: 'nodetool describecluster' shows them."),
        ("autorepairstatus", "'nodetool repair --status' shows the verification state of the node's ranges."),
        (
            "getautorepairconfig",
            "'nodetool repair --status' shows whether continuous repair is enabled, and its window."
        ),
        (
            "setautorepairconfig",
            "'nodetool repair --on' and 'nodetool repair --off' enable and disable continuous repair."
        ),
        ("accord", "There are no Accord transactions."),
        ("consensus_admin", "Paxos is the only consensus protocol, so there is nothing to migrate."),
        ("altertopology", "A node's datacenter and rack are fixed when it first starts."),
        ("profile", "There is no JVM to profile; use a native profiler such as perf."),
        ("sjk", "There is no JVM to inspect."),
        ("history", "Use your shell's command history."),
        ("compressiondictionary", "With ZstdCompressor, each large SSTable trains its own dictionary."),
        ("sstablerepairedset", "SSTables are not marked as repaired or unrepaired."),
    ]
}
