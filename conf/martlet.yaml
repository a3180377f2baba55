# The configuration of a node, with every setting and its default.
#
#   martlet node --config conf/martlet.yaml
#
# An omitted setting has its default. Environment variables override this file (MARTLET_COMMITLOG_SYNC=periodic), and flags
# override both (--set commitlog_sync=periodic). An unknown setting stops the node at startup. Names and units are those of
# cassandra.yaml wherever the meaning is the same. Name a nested setting with its parent:
# --set client_encryption_options.enabled=true, or MARTLET_CLIENT_ENCRYPTION_OPTIONS_ENABLED=true.
#
# Durations: 10s, 500ms (d h m s ms us ns). Sizes: 32MiB (B KiB MiB GiB TiB). Rates: 64MiB/s (B/s KiB/s MiB/s).

# --- Node identity ---

# The cluster name, shown in system.local. It is fixed at the node's first start.
cluster_name: 'Test Cluster'

# The number of tokens (vnodes) of a new node, 1 to 1536. It is fixed at the node's first start.
num_tokens: 16

# The tokens of a new node, separated by commas, instead of `num_tokens` that it chooses itself. A replacement ignores it.
initial_token: ''

# The node's datacenter, as used by NetworkTopologyStrategy and LOCAL_QUORUM.
data_center: datacenter1

# An alias for the datacenter in CREATE and ALTER KEYSPACE, while the cluster has only one. The statement gets a warning,
# and the keyspace is stored with the real name.
data_center_alias: ''

# The node's rack.
rack: rack1

# The number of shards, 0 to 1024; 0 means one for each CPU core. Each shard is a thread that owns a slice of the tokens. If
# you change it, the node redistributes its data at the next start.
shards: 0

# --- Directories ---

# The data directory. Only one node may use it.
data_file_directories: data

# The commit log directory; empty for commitlog under the data directory. A separate disk keeps other I/O from delaying the
# commit log.
commitlog_directory: ''

# --- Cluster and internode connections ---

# The seed nodes, as a comma-separated list of host or host:port. All addresses of a host name are used. Give all nodes the
# same two or three seeds. A node without seeds creates a new cluster. So does the lowest seed, if the others know no cluster
# or do not answer for 30 seconds. Members also use the seeds to find nodes whose address has changed.
seeds: ''

# Whether a new node that finds no cluster creates one. auto: as described for seeds. always: the same, without waiting for
# seeds that do not answer; use it to start the first node before the other seeds. never: keep looking, and log that; use it
# in an existing cluster, so that a node that lost its data cannot create another cluster while the others are down.
found_cluster: auto

# How long a rollback to the previous release stays possible once all nodes are upgraded, counted from the last node start.
# See docs/operating/upgrade.md.
upgrade_delay: 1h

# An optional, unique name that outlives the node's address and disk, such as a pod name. A new node replaces the dead node
# of the same name, and takes over its tokens and data.
node_name: ''

# Gives a cluster that was copied from disk images its own cluster ID, so that it can run beside the original. Set the same
# name on all nodes of the copy, and never on the original. See docs/operating/disk-images.md.
clone_name: ''

# Whether a new node streams the data for its tokens before it serves clients. If false, it joins at once and fetches
# the data afterwards; until then, reads that need it fail or miss rows. A replacement node always streams.
auto_bootstrap: true

# How long a joining node may be down before its bootstrap is rolled back. It starts over when it returns. One that has
# streamed for long gets half of that time, up to 30 minutes.
bootstrap_rollback_delay: 60s

# The address of the dead node that this node replaces at its first start, taking over its tokens and data.
replace_address_first_boot: ''

# The address for internode connections. Here and in the other address settings, auto means the machine's only address, or
# the one that its host name resolves to.
listen_address: 127.0.0.1

# The port for internode connections; 0 chooses a free one.
storage_port: 7000

# The address that other nodes use to reach this one; empty for listen_address. Required if listen_address is 0.0.0.0.
broadcast_address: ''

# Which internode traffic is compressed: all, dc (between datacenters), rack (also between racks) or none.
internode_compression: dc

# For experiments: delays all messages to other nodes, as if this node were slow. `martlet cluster slow` sets it.
added_internode_delay: 0ms

# For experiments: delays the messages to other datacenters, as if they were distant. `martlet cluster delay` sets it.
added_inter_dc_delay: 0ms

# Internode encryption with TLS 1.2 or 1.3.
server_encryption_options:
  # Which connections use TLS, in both directions: all, dc (between datacenters), rack (between racks or datacenters) or
  # none.
  internode_encryption: none

  # Whether the port accepts both encrypted and unencrypted connections. Use it while you enable TLS in a running cluster.
  optional: false

  # The PEM file with the node's certificate, followed by its issuers.
  certificate: ''

  # The PEM file with the private key, without a passphrase. Make it readable only by the node.
  key: ''

  # The PEM file with the CA certificates for verifying other nodes.
  trusted_certificates: ''

  # Whether connecting nodes must present a certificate: true, false, or optional (verified if presented). Unless it is true,
  # any host that reaches the port can impersonate a node.
  require_client_auth: true

  # Whether a node's certificate must match the address at which it is reached.
  require_endpoint_verification: false

# The timeout for connecting to another node.
internode_tcp_connect_timeout: 2s

# The phi value, 5 to 16, at which the failure detector marks a node as down. At 8, that takes up to 10 seconds.
phi_convict_threshold: 8

# --- Hinted handoff ---

# Whether the node stores hints for replicas that are down, and delivers them when they return.
hinted_handoff_enabled: true

# A comma-separated list of datacenters for which no hints are stored.
hinted_handoff_disabled_datacenters: ''

# How long hints are stored for a replica that is down. After that, it needs a repair.
max_hint_window: 3h

# The limit on hint delivery to a replica, in bytes per second, divided by the number of other nodes; 0 for no limit.
hinted_handoff_throttle: 1024KiB

# The limit on batchlog replay, in bytes per second, divided by the number of nodes; 0 for no limit.
batchlog_replay_throttle: 1024KiB

# The maximum size of a hints file.
max_hints_file_size: 128MiB

# The maximum size of the hints for one replica; 0 for no limit.
max_hints_size_per_host: 0B

# How often hints are flushed from memory to disk.
hints_flush_period: 10s

# The hints directory; empty for hints under the data directory.
hints_directory: ''

# --- Repair ---

# Whether the node runs anti-entropy repair continuously in the background.
continuous_repair: true

# The time within which continuous repair covers every range.
continuous_repair_window: 24h

# The limit on the row data that repair reads for comparison; 0 for no limit.
# auto is 16 MiB/s, or more if it would not finish within continuous_repair_window.
repair_throughput: auto

# The limit on the row data that builds of materialized views read; 0 for no limit.
view_build_throughput: 16MiB/s

# The limit on the row data that checks of materialized views read; 0 for no limit.
view_check_throughput: 16MiB/s

# The time within which background verification reads every SSTable, at an even rate and bypassing the caches. It finds
# corruption while other replicas still have the data. 0s disables it.
sstable_verify_window: 7d

# --- Authentication and authorization ---

# How clients authenticate: AllowAllAuthenticator (not at all), PasswordAuthenticator or MutualTlsAuthenticator (client
# certificates). You can list the last two together, in order of preference. See docs/operating/security.md.
authenticator: AllowAllAuthenticator

# CassandraAuthorizer enforces permissions, and AllowAllAuthorizer does not. Empty means CassandraAuthorizer if
# authentication is enabled.
authorizer: ''

# CassandraNetworkAuthorizer enforces the datacenter restrictions of roles, and AllowAllNetworkAuthorizer does not.
network_authorizer: CassandraNetworkAuthorizer

# CassandraCIDRAuthorizer enforces the CIDR restrictions of roles, and AllowAllCIDRAuthorizer does not.
cidr_authorizer: CassandraCIDRAuthorizer

# The only role manager. Roles are stored in the cluster metadata on every node.
role_manager: CassandraRoleManager

# How long a verified password is cached, to avoid hashing it again. A password change takes effect immediately.
credentials_validity: 10m

# The password of the superuser cassandra, which is created when authentication is enabled and no role exists. If empty, it
# is generated and written to initial-password in the data directory. Prefer MARTLET_INITIAL_PASSWORD or
# initial_password_file to a password in the configuration file.
initial_password: ''

# A file whose first line is the initial password; empty for none.
initial_password_file: ''

# The certificate identity of the initial superuser, for mTLS authentication; empty for none.
initial_identity: ''

# A role that becomes a superuser with the initial password at startup. Use it to recover a lost password, then remove it.
reset_superuser: ''

# Whether the admin port authenticates with the cluster's roles. SELECT ON ALL MBEANS allows reading, and EXECUTE allows
# changes.
admin_roles: false

# --- Admin and probe ports ---

# The address of the admin port; empty for listen_address if that is a loopback address, and 127.0.0.1 otherwise. A
# non-loopback address requires admin_tls_certificate, admin_tls_key, and admin_password_file or admin_roles.
admin_address: ''

# The port for nodetool, the dashboard and monitoring; 0 chooses a free one, and -1 disables it.
admin_port: 7199

# The address of the probe port; empty for listen_address.
probe_address: ''

# A read-only port without authentication that serves /health, /ready, /stop (whether the node can be stopped now) and
# /metrics; 0 chooses a free one, and -1 disables it.
probe_port: -1

# A file with the users of the admin port: on each line, a name and a password, separated by a space. Make it readable only
# by the node. Without it or admin_roles, every local user has operator access.
admin_password_file: ''

# The PEM file with the admin port's certificate, followed by its issuers; empty for no encryption. If it is set, nodetool
# needs --ssl.
admin_tls_certificate: ''

# The PEM file with the private key of admin_tls_certificate, without a passphrase. Make it readable only by the node.
admin_tls_key: ''

# Whether operators must present a certificate: true, false, or optional (verified if presented). With admin_roles, a
# certificate that is bound to a role needs no password.
admin_tls_require_client_auth: false

# The PEM file with the CA certificates for verifying operators. Required unless admin_tls_require_client_auth is false.
admin_tls_trusted_certificates: ''

# --- Client connections ---

# The time zone of timestamp literals that have none: utc, or local for that of the process (TZ, or the machine's), as in
# Cassandra.
timestamps_without_zone: utc

# The address for client connections.
rpc_address: 127.0.0.1

# The address that clients use to reach this node; empty for rpc_address. Required if rpc_address is 0.0.0.0.
broadcast_rpc_address: ''

# The port for client connections; 0 chooses a free one.
native_transport_port: 9042

# Client-to-node encryption with TLS 1.2 or 1.3.
client_encryption_options:
  # Whether clients connect to native_transport_port with TLS.
  enabled: false

  # Whether the port also accepts unencrypted clients. Use it while you migrate clients to TLS.
  optional: false

  # The PEM file with the node's certificate, followed by its issuers.
  certificate: ''

  # The PEM file with the private key, without a passphrase. Make it readable only by the node.
  key: ''

  # Whether clients must present a certificate: true, false, or optional (verified if presented).
  require_client_auth: false

  # The PEM file with the CA certificates for verifying clients. Required unless require_client_auth is false.
  trusted_certificates: ''

  # The maximum total validity period of a client certificate; 0s for no limit.
  max_certificate_validity_period: 0s

  # The node logs a daily warning for a client whose certificate expires within this time; 0s disables it.
  certificate_validity_warn_threshold: 30d

# The maximum size of a request.
native_transport_max_frame_size: 16MiB

# The maximum number of client connections; -1 for no limit. auto is 16,384 for each GiB of memory_budget.
native_transport_max_concurrent_connections: auto

# The maximum number of connections from one client address; -1 for no limit.
native_transport_max_concurrent_connections_per_ip: -1

# The maximum total size of in-flight requests. Above it, the node applies backpressure: it stops reading from the
# connections that add to it, or returns OVERLOADED to clients that set THROW_ON_OVERLOAD.
# auto is a sixteenth of memory_budget.
native_transport_max_request_data_in_flight: auto

# The maximum total size of in-flight requests from one client address.
native_transport_max_request_data_in_flight_per_ip: 16MiB

# Whether clients may use protocol versions before v5.
native_transport_allow_older_protocols: true

# How long a connection without pending requests may be idle before it is closed; 0 for no limit.
native_transport_idle_timeout: 0ms

# How long a request may be queued before it fails with OVERLOADED.
native_transport_timeout: 12s

# The size of the prepared statement cache, shared by all shards. The least recently used statements are evicted, and drivers
# prepare them again automatically.
prepared_statements_cache_size: 10MiB

# --- Request timeouts ---

# The timeout for reads by partition key.
read_request_timeout: 5s

# The timeout for range scans.
range_request_timeout: 10s

# The timeout for writes, with a resolution of 250ms. A write that timed out may still be applied.
write_request_timeout: 2s

# The timeout for counter updates.
counter_write_request_timeout: 5s

# How long a lightweight transaction waits while it contends with others for a partition.
cas_contention_timeout: 1800ms

# The timeout for TRUNCATE.
truncate_request_timeout: 60s

# The timeout for other requests, such as schema changes.
request_timeout: 10s

# --- Thresholds and diagnostics ---

# The size at which a multi-partition batch gets a warning. Single-partition batches may be larger.
batch_size_warn_threshold: 5KiB

# The size at which a multi-partition batch is rejected.
batch_size_fail_threshold: 50KiB

# An unlogged batch over more partitions than this gets a warning; 0 to 1000000.
unlogged_batch_across_partitions_warn_threshold: 10

# The OpenTelemetry collector for traces (OTLP over HTTP), such as http://127.0.0.1:4318; empty for none.
tracing_endpoint: ''

# Requests that take this long are recorded in the slow query log, without their values; 0 disables it.
slow_query_log_timeout: 500ms

# The number of tombstones scanned for one page at which a read gets a warning; 0 to 2147483647.
tombstone_warn_threshold: 1000

# The number of tombstones scanned for one page at which a read fails; 0 to 2147483647.
tombstone_failure_threshold: 100000

# --- Guardrails on the schema ---

# Guardrails apply to roles that log in and are not superusers. See docs/operating/guardrails.md.

# The number of keyspaces above which clients are warned; -1 for no limit.
keyspaces_warn_threshold: -1

# The number of keyspaces above which a statement is refused; -1 for no limit.
keyspaces_fail_threshold: -1

# The number of tables above which clients are warned; -1 for no limit.
tables_warn_threshold: -1

# The number of tables above which a statement is refused; -1 for no limit.
tables_fail_threshold: -1

# The number of columns of a table above which clients are warned; -1 for no limit.
columns_per_table_warn_threshold: -1

# The number of columns of a table above which a statement is refused; -1 for no limit.
columns_per_table_fail_threshold: -1

# The number of indexes of a table above which clients are warned; -1 for no limit.
secondary_indexes_per_table_warn_threshold: -1

# The number of indexes of a table above which a statement is refused; -1 for no limit.
secondary_indexes_per_table_fail_threshold: -1

# The number of views of a table above which clients are warned; -1 for no limit.
materialized_views_per_table_warn_threshold: -1

# The number of views of a table above which a statement is refused; -1 for no limit.
materialized_views_per_table_fail_threshold: -1

# The number of fields of a type above which clients are warned; -1 for no limit.
fields_per_udt_warn_threshold: -1

# The number of fields of a type above which a statement is refused; -1 for no limit.
fields_per_udt_fail_threshold: -1

# The dimension of a vector type above which clients are warned; -1 for no limit.
vector_dimensions_warn_threshold: -1

# The dimension of a vector type above which a statement is refused; -1 for no limit.
vector_dimensions_fail_threshold: -1

# The replication factor above which clients are warned; -1 for no limit.
maximum_replication_factor_warn_threshold: -1

# The replication factor above which a statement is refused; -1 for no limit.
maximum_replication_factor_fail_threshold: -1

# The replication factor below which clients are warned; -1 for no limit.
minimum_replication_factor_warn_threshold: -1

# The replication factor below which a statement is refused; -1 for no limit.
minimum_replication_factor_fail_threshold: -1

# Comma-separated table properties that cause a warning.
table_properties_warned: ''

# Comma-separated table properties that are ignored with a warning.
table_properties_ignored: ''

# Comma-separated table properties that are refused.
table_properties_disallowed: ''

# Whether CREATE INDEX is allowed.
secondary_indexes_enabled: true

# Whether ALTER TABLE may add, drop and rename columns.
alter_table_enabled: true

# Whether DROP TABLE and TRUNCATE are allowed.
drop_truncate_table_enabled: true

# Whether DROP KEYSPACE is allowed.
drop_keyspace_enabled: true

# Whether tables may disable compression.
uncompressed_tables_enabled: true

# Whether tables may be created WITH COMPACT STORAGE.
compact_tables_enabled: true

# Whether DROP COMPACT STORAGE is allowed; also applies to superusers.
drop_compact_storage_enabled: true

# Whether keyspaces may be given SimpleStrategy.
simplestrategy_enabled: true

# Whether new columns and fields may be vectors.
vector_type_enabled: true

# Whether TimeWindowCompactionStrategy is allowed without a default TTL.
zero_ttl_on_twcs_enabled: true

# Whether TimeWindowCompactionStrategy without a default TTL causes a warning.
zero_ttl_on_twcs_warned: true

# --- Guardrails on reads ---

# The page size above which clients are warned; -1 for no limit.
page_size_warn_threshold: -1

# The page size above which a statement is refused; -1 for no limit.
page_size_fail_threshold: -1

# The number of partition keys in a SELECT above which clients are warned; -1 for no limit.
partition_keys_in_select_warn_threshold: -1

# The number of partition keys in a SELECT above which a statement is refused; -1 for no limit.
partition_keys_in_select_fail_threshold: -1

# The number of combinations of IN values above which clients are warned; -1 for no limit.
in_select_cartesian_product_warn_threshold: -1

# The number of combinations of IN values above which a statement is refused; -1 for no limit.
in_select_cartesian_product_fail_threshold: -1

# The SSTables per shard of an SAI range query above which clients are warned; -1 for no limit.
sai_sstable_indexes_per_query_warn_threshold: -1

# The SSTables per shard of an SAI range query above which a statement is refused; -1 for no limit.
sai_sstable_indexes_per_query_fail_threshold: -1

# Comma-separated consistency levels at which reads cause a warning.
read_consistency_levels_warned: ''

# Comma-separated consistency levels at which reads are refused.
read_consistency_levels_disallowed: ''

# Whether GROUP BY is allowed.
group_by_enabled: true

# Whether ALLOW FILTERING is allowed.
allow_filtering_enabled: true

# Whether index queries are allowed without a partition key.
non_partition_restricted_index_query_enabled: true

# Whether reads from several replicas may filter on several non-key columns.
intersect_filtering_query_enabled: true

# Whether reads from several replicas that filter on several non-key columns cause a warning.
intersect_filtering_query_warned: false

# --- Guardrails on writes ---

# The size of a value above which clients are warned; 0 for no limit.
column_value_size_warn_threshold: 0B

# The size of a value above which a statement is refused; 0 for no limit.
column_value_size_fail_threshold: 0B

# The size of a collection above which clients are warned; 0 for no limit.
collection_size_warn_threshold: 0B

# The size of a collection above which a statement is refused; 0 for no limit.
collection_size_fail_threshold: 0B

# The number of elements of a collection above which clients are warned; -1 for no limit.
items_per_collection_warn_threshold: -1

# The number of elements of a collection above which a statement is refused; -1 for no limit.
items_per_collection_fail_threshold: -1

# The size of an SAI-indexed string above which clients are warned; 0 for no limit.
sai_string_term_size_warn_threshold: 0B

# The size of an SAI-indexed string above which a statement is refused; 0 for no limit.
sai_string_term_size_fail_threshold: 0B

# The size of an SAI-indexed frozen value above which clients are warned; 0 for no limit.
sai_frozen_term_size_warn_threshold: 0B

# The size of an SAI-indexed frozen value above which a statement is refused; 0 for no limit.
sai_frozen_term_size_fail_threshold: 0B

# The size of an SAI-indexed vector above which clients are warned; 0 for no limit.
sai_vector_term_size_warn_threshold: 0B

# The size of an SAI-indexed vector above which a statement is refused; 0 for no limit.
sai_vector_term_size_fail_threshold: 0B

# Comma-separated consistency levels at which writes cause a warning.
write_consistency_levels_warned: ''

# Comma-separated consistency levels at which writes are refused.
write_consistency_levels_disallowed: ''

# Whether USING TIMESTAMP is allowed.
user_timestamps_enabled: true

# Whether list operations that read before they write are allowed.
read_before_write_list_operations_enabled: true

# How far USING TIMESTAMP may be in the future without a warning; 0 for no limit.
maximum_timestamp_warn_threshold: 0s

# How far ahead of the node's clock the timestamp of a write may be; 0 for no limit.
# Clients with a correct clock cannot overwrite or delete a value that has a future timestamp. Applies to all clients.
maximum_timestamp_fail_threshold: 1d

# How far USING TIMESTAMP may be in the past without a warning; 0 for no limit.
minimum_timestamp_warn_threshold: 0s

# How far USING TIMESTAMP may be in the past; 0 for no limit.
minimum_timestamp_fail_threshold: 0s

# --- Guardrails on stored data ---

# The size of a partition in an SSTable above which a warning is logged; 0 for no limit.
partition_size_warn_threshold: 0B

# The size of a partition in an SSTable above which a failure is logged; 0 for no limit.
partition_size_fail_threshold: 0B

# The tombstones of a partition in an SSTable above which a warning is logged; -1 for no limit.
partition_tombstones_warn_threshold: -1

# The tombstones of a partition in an SSTable above which a failure is logged; -1 for no limit.
partition_tombstones_fail_threshold: -1

# The percentage of disk space in use above which clients are warned; -1 for no limit.
data_disk_usage_percentage_warn_threshold: -1

# The percentage of disk space in use above which writes are refused; -1 for no limit.
data_disk_usage_percentage_fail_threshold: -1

# The disk size to which the disk usage thresholds refer; 0 for all available space.
data_disk_usage_max_disk_size: 0B

# --- Rate limits ---

# The statements per second that the node accepts from each role except superusers; 0 for no limit.
role_requests_per_second: 0

# Comma-separated role=number pairs that replace role_requests_per_second.
role_requests_per_second_overrides: ''

# The reads per second that the node coordinates for each partition; 0 for no limit.
partition_reads_per_second: 0

# Comma-separated keyspace.table=number pairs that replace partition_reads_per_second.
partition_reads_per_second_overrides: ''

# The writes per second that the node coordinates for each partition; 0 for no limit.
partition_writes_per_second: 0

# Comma-separated keyspace.table=number pairs that replace partition_writes_per_second.
partition_writes_per_second_overrides: ''

# --- Commit log ---

# When a write is acknowledged. batch: after an fsync, which concurrent writes share. group: the same, after collecting
# writes for commitlog_sync_group_window. periodic: once it is in the operating system's memory, which is synced every
# commitlog_sync_period. In all modes an acknowledged write survives a process crash. In periodic mode, a power failure loses
# the latest writes.
commitlog_sync: batch

# How often the commit log is synced in periodic mode.
commitlog_sync_period: 10s

# How long writes are collected in group mode.
commitlog_sync_group_window: 1ms

# The size of a commit log segment. A mutation may be at most half of it.
commitlog_segment_size: 32MiB

# The commit log size at which the tables with the oldest unflushed writes are flushed. Under load, the log keeps growing
# until they finish, so allow twice as much disk space. auto is twice the automatic memtable_heap_space, from 1 to 8 GiB.
commitlog_total_space: auto

# What the node does if the commit log cannot be written. stop: stop serving clients and other nodes, but keep the admin
# port. die: exit. stop_commit: reject writes and serve reads. ignore: write to another segment and continue. A full disk is
# not such a failure: writes are rejected until there is space. If a segment is corrupt at startup and the node is the only
# replica of a table, it starts only with ignore, which skips the corrupt part. A torn write from a crash is not corruption.
# See docs/operating/faults.md.
commit_failure_policy: stop

# --- Memory ---

# The memory that the node may use, which it divides among memtables, the cache, requests, responses and background work.
# auto is half of the memory of the container or machine; the page cache needs the rest. The minimum is 256 MiB, and 16 MiB for
# each shard.
memory_budget: auto

# The memory for the memtables of all shards. auto is a quarter of memory_budget, up to 256 MiB or 128 MiB for each shard, whichever is more.
memtable_heap_space: auto

# The percentage of memtable_heap_space, 1 to 100, at which the largest memtable is flushed. A fraction such as 0.4 is also
# accepted.
memtable_cleanup_threshold: 40

# The size of the block cache, for all shards together. auto is an eighth of memory_budget.
file_cache_size: auto

# --- Compaction, snapshots and streaming ---

# The limit on compaction output, for all shards together; 0 for no limit.
# auto is 64 MiB/s, or more if the backlog or the write rate requires it.
compaction_throughput: auto

# The compaction strategy of tables created without one. Options follow the class, as in "UnifiedCompactionStrategy;
# scaling_parameters=L8; target_sstable_size=2GiB".
default_compaction: UnifiedCompactionStrategy

# Whether every flushed, streamed or imported SSTable is hard-linked into backups under the data directory.
incremental_backups: false

# The s3:// and file:/// locations at or below which BACKUP and RESTORE may work, as a list; empty for none.
backup_destinations: ''

# The URL of an S3-compatible server; empty for AWS_ENDPOINT_URL, the profile, or Amazon S3.
backup_s3_endpoint: ''

# The region of the buckets; empty for AWS_REGION, the profile, or us-east-1.
backup_s3_region: ''

# The S3 access key ID; empty for AWS_ACCESS_KEY_ID or the profile.
backup_s3_access_key_id: ''

# The secret key of backup_s3_access_key_id.
backup_s3_secret_access_key: ''

# The session token of backup_s3_access_key_id, if the key is temporary.
backup_s3_session_token: ''

# An AWS credentials file; empty for AWS_SHARED_CREDENTIALS_FILE or ~/.aws/credentials.
backup_s3_credentials_file: ''

# The profile in the AWS credentials and config files; empty for AWS_PROFILE or default.
backup_s3_profile: ''

# Whether the bucket is in the path or the host name (virtual); auto is path with an endpoint.
backup_s3_addressing_style: auto

# The PEM file with the S3 server's CA; empty for AWS_CA_BUNDLE, the profile, or the system's.
backup_s3_ca_file: ''

# The checksum with which the S3 server verifies uploads: crc32c, or md5 for older servers.
backup_s3_checksum: crc32c

# Whether a node without other S3 credentials asks the EC2 metadata service for those of its role.
backup_s3_instance_profile: false

# The storage class of backed-up SSTables, such as STANDARD_IA; empty for the server's default.
backup_s3_storage_class: ''

# The KMS key with which S3 encrypts new objects; empty for the bucket's default encryption.
backup_s3_sse_kms_key_id: ''

# A file of master keys, which turns on encryption at rest. The first key encrypts new data.
encryption_key_file: ''

# A shell command that prints the master keys at startup, instead of encryption_key_file.
encryption_key_command: ''

# Which new data is encrypted: all, backups or none; auto is all if there is a master key.
encryption_at_rest: auto

# The limit on hard links created per second for snapshots, 0 to 1000000; 0 for no limit.
snapshot_links_per_second: 0

# The limit on streaming to other nodes, such as 100MiB/s; 0 for no limit. With auto, streams use what client requests
# leave free, and at least 24MiB/s.
stream_throughput_outbound: auto

# The limit on streaming to other datacenters; 0 for no limit.
inter_dc_stream_throughput_outbound: 24MiB/s

# Whether this node accepts CREATE MATERIALIZED VIEW. Existing views are always maintained.
materialized_views_enabled: true

# Whether a snapshot is taken before a table is dropped or truncated.
auto_snapshot: true

# How long automatic snapshots of dropped or truncated tables are kept, checked once a minute; 0s keeps them forever.
auto_snapshot_ttl: 0s

# --- User-defined functions ---

# Whether this node creates and runs user-defined functions and aggregates.
user_defined_functions_enabled: true

# --- Transactions ---

# Whether this node runs transactions across partitions.
transactions_enabled: true

# How long the ID of a transaction is kept, at least three hours; 0s for its table's gc_grace_seconds.
transaction_id_retention: 0s

# --- Logging ---

# The lowest level that is logged: trace, debug, info, notice, warning, error or critical.
log_level: info

# Log levels of individual components, such as sessions=debug, schema=warning. The components are access, admin, audit,
# backup, changes, cluster, hints, internode, node, schema, sessions, storage and views.
log_level_overrides: ''

# The file that the log is appended to; empty for standard error.
log_file: ''

# --- Audit logging ---

# Audit logging, with one line of JSON for each request (docs/operating/audit.md). nodetool enableauditlog and
# disableauditlog change it until the node restarts.
audit_logging_options:
  # Whether the audit log is written. See docs/operating/audit.md.
  enabled: false

  # The destination: FileAuditLogger or BinAuditLogger (files), NodeLogAuditLogger (the node's log) or NoOpAuditLogger
  # (none). Cassandra's form, a list with class_name, is also accepted.
  logger: FileAuditLogger

  # The audit log directory; empty for audit under the data directory.
  audit_logs_dir: ''

  # A comma-separated list of keyspaces to audit; empty for all. It does not filter entries without a keyspace, such as
  # logins.
  included_keyspaces: ''

  # Keyspaces not to audit, even if they are included.
  excluded_keyspaces: 'system, system_schema, system_virtual_schema'

  # Categories to audit: QUERY, DML, DDL, DCL, OTHER, AUTH, ERROR, PREPARE, JMX; empty for all. Only QUERY, DML and ERROR
  # slow down prepared statements.
  included_categories: ''

  # Categories not to audit.
  excluded_categories: ''

  # Users to audit; empty for all. A client that has not logged in is anonymous.
  included_users: ''

  # Users not to audit.
  excluded_users: ''

  # How often a new file is started: MINUTELY, HOURLY or DAILY.
  roll_cycle: HOURLY

  # Whether requests wait when the audit queue is full. If false, entries are dropped and counted.
  block: true

  # The memory for entries that are not written yet. A number without a unit is in bytes.
  max_queue_weight: 256MiB

  # The total size of the audit files at which the oldest are deleted. A number without a unit is in bytes.
  max_log_size: 16GiB
