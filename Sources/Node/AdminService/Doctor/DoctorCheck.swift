/// The kinds of findings, the most serious first. Scripts depend on the raw values.
enum DoctorCheck: String, CaseIterable, Sendable {
    case nodeDown = "node_down"
    case notExamined = "not_examined"
    case nodeImpaired = "node_impaired"
    case diskSpace = "disk_space"
    case clockSkew = "clock_skew"
    case openPort = "open_port"
    case replication
    case rackLayout = "rack_layout"
    case oldBackup = "old_backup"
    case overdueRepair = "overdue_repair"
    case laggingConsumer = "lagging_consumer"
    case staleView = "stale_view"
    case compactionBehind = "compaction_behind"
    case tombstoneReads = "tombstone_reads"
    case largePartition = "large_partition"
    case hotPartition = "hot_partition"
    case filteringScan = "filtering_scan"
    case unevenNodes = "uneven_nodes"
    case unevenShards = "uneven_shards"
    case settingsDiffer = "settings_differ"

    var title: String {
        switch self {
        case .nodeDown: "Node down"
        case .notExamined: "Not examined"
        case .nodeImpaired: "Node impaired"
        case .diskSpace: "Disk almost full"
        case .clockSkew: "Clock skew"
        case .openPort: "Unprotected port"
        case .replication: "Too few replicas"
        case .rackLayout: "Replicas share a rack"
        case .oldBackup: "Old backup"
        case .overdueRepair: "Overdue repair"
        case .laggingConsumer: "Lagging consumer"
        case .staleView: "Stale view"
        case .compactionBehind: "Compaction is behind"
        case .tombstoneReads: "Tombstone-heavy reads"
        case .largePartition: "Large partition"
        case .hotPartition: "Hot partition"
        case .filteringScan: "Filtering scan"
        case .unevenNodes: "Uneven nodes"
        case .unevenShards: "Uneven shards"
        case .settingsDiffer: "Setting differs"
        }
    }

    var fix: String { "\(remedy). See \(page)." }

    private var remedy: String {
        switch self {
        case .nodeDown: "Start the node, or replace it if it is lost"
        case .notExamined: "Read the node's log, finish its start or upgrade, and run doctor again"
        case .nodeImpaired: "Run 'nodetool info' on the node, and read its log"
        case .diskSpace: "Free space ('nodetool listsnapshots', 'clearsnapshot', 'cleanup'), or add disks or nodes"
        case .clockSkew:
            "Synchronize nodes and clients with NTP, or newer writes can lose to older ones; 'chronyc tracking' shows a machine's offset"
        case .openPort: "Change that setting, or listen on a loopback address"
        case .replication:
            "Use NetworkTopologyStrategy with three replicas and at least three nodes in each datacenter (ALTER KEYSPACE)"
        case .rackLayout: "Use NetworkTopologyStrategy (ALTER KEYSPACE), with nodes in at least three racks"
        case .oldBackup:
            "Remove the cause ('nodetool backupjobs'), run BACKUP, and check with SHOW BACKUPS what can be restored"
        case .overdueRepair:
            "Run 'nodetool repair' and keep continuous_repair on; 'nodetool repair --status' shows what delays it"
        case .laggingConsumer:
            "Restart the consumer, from a snapshot if it is lost, or delete its row in system_distributed.change_consumers"
        case .staleView: "Start any node that is down, then run 'nodetool viewbuildstatus' and 'nodetool checkviews'"
        case .compactionBehind:
            "On that node, run 'nodetool enableautocompaction', free space, or raise compaction_throughput"
        case .tombstoneReads:
            "Start reads after the deleted rows, delete ranges instead of rows, and leave values unset instead of null"
        case .largePartition:
            "Split it by adding a bucket, such as the day, to the partition key; system.top_partitions lists the largest"
        case .hotPartition:
            "Spread its requests over more keys, cache it, or limit its rate; 'nodetool toppartitions' counts exactly"
        case .filteringScan: "Restrict the partition key, or index the filtered column (CREATE INDEX)"
        case .unevenNodes:
            "Give racks equally many nodes, run 'nodetool rebalance' and 'cleanup', and split large partitions"
        case .unevenShards:
            "Use a partition key with more distinct values; system.top_partitions lists the largest partitions"
        case .settingsDiffer: "Give it the same value in martlet.yaml on every node, and restart the nodes that differ"
        }
    }

    private var page: String {
        switch self {
        case .nodeDown: "docs/operating/monitoring.md#a-node-is-down"
        case .nodeImpaired: "docs/operating/monitoring.md#a-node-is-impaired"
        case .diskSpace: "docs/operating/monitoring.md#a-disk-is-filling-up"
        case .clockSkew: "docs/concepts/guarantees.md#clocks"
        case .openPort: "docs/operating/security.md#security-checklist"
        case .replication: "docs/operating/ring.md#changing-replication"
        case .rackLayout: "docs/operating/sizing.md#nodes"
        case .oldBackup: "docs/operating/monitoring.md#backups-are-failing"
        case .overdueRepair: "docs/operating/monitoring.md#repair-is-overdue"
        case .laggingConsumer: "docs/changes.md#named-consumers"
        case .staleView: "docs/operating/monitoring.md#a-view-is-behind"
        case .tombstoneReads: "docs/operating/monitoring.md#a-read-is-slow"
        case .largePartition: "docs/operating/monitoring.md#large-partitions"
        case .hotPartition: "docs/operating/guardrails.md#rate-limits"
        case .filteringScan: "docs/indexes.md"
        case .compactionBehind: "docs/operating/compaction.md#monitoring"
        case .unevenNodes: "docs/operating/ring.md#rebalancing"
        case .unevenShards: "docs/operating/sizing.md#nodes"
        case .notExamined: "docs/operating/troubleshooting.md"
        case .settingsDiffer: "docs/reference/settings.md"
        }
    }
}
