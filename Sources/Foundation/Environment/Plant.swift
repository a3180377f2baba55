#if PLANTS
/// A deliberate bug that the simulation can switch on, to show that its checkers find what they are there for.
///
/// Compiled into debug builds, and into the release build of the simulator; nothing that is shipped has it
/// (docs/simulation.md).
package enum Plant: String, CaseIterable, Sendable {
    case acknowledgeEarly = "acknowledge-early"
    case forgetHint = "forget-hint"
    case skipLogSync = "skip-log-sync"
    case believeFailedSync = "believe-failed-sync"
    case dropTombstone = "drop-tombstone"
    case acceptOlderBallot = "accept-older-ballot"
    case leafIgnoresTombstones = "leaf-ignores-tombstones"
    case purgeBeforeWatermark = "purge-before-watermark"
    case handOverEarly = "hand-over-early"
    case takeForeignTime = "take-foreign-time"
    case keepOldRights = "keep-old-rights"
    case rateLimitPerShard = "rate-limit-per-shard"
    case confirmRulesEarly = "confirm-rules-early"
    case forgetSilentNodes = "forget-silent-nodes"
    case forgetRestOfMerge = "forget-rest-of-merge"
    case overlookRevival = "overlook-revival"
    case loseIndexEntries = "lose-index-entries"
    case batchOverlooksVersions = "batch-overlooks-versions"
    case writeOnAnyShard = "write-on-any-shard"
    case believeAnyPage = "believe-any-page"
    case believeFetchedRow = "believe-fetched-row"
    case trustAnyShortcut = "trust-any-shortcut"
    case skipWriteAdmission = "skip-write-admission"
    case cleanUpWithoutProof = "clean-up-without-proof"
    case healDropsHealthyRows = "heal-drops-healthy-rows"
    case countIncompleteReplica = "count-incomplete-replica"
    case ignoreRemoteSources = "ignore-remote-sources"
    case alterWithoutStreaming = "alter-without-streaming"
    case hintOutlivesTruncation = "hint-outlives-truncation"
    case acknowledgeWhenStale = "acknowledge-when-stale"
    case loseViewUpdate = "lose-view-update"
    case storeChangeBehindClosedTime = "store-change-behind-closed-time"
    case stopRowReadEarly = "stop-row-read-early"
    case digestOmitsCells = "digest-omits-cells"
    case indexCountsDuplicates = "index-counts-duplicates"
    case cancelReturnsPartialResult = "cancel-returns-partial-result"
    case historyLostOnRestart = "history-lost-on-restart"
    case keepReplacedFunction = "keep-replaced-function"
    case backupOmitsRange = "backup-omits-range"
    case archiveHidesGap = "archive-hides-gap"

    /// The one that is on. Set before a world begins and by the simulator alone, in its one thread.
    package nonisolated(unsafe) static var active: Plant?

    package static func isOn(_ plant: Plant) -> Bool { active == plant }

    package var words: String {
        switch self {
        case .acknowledgeEarly: "a write is acknowledged when one replica has it, whatever the level"
        case .forgetHint: "nothing is kept for a replica that has missed a write"
        case .skipLogSync: "a write is acknowledged before the commit log is on the disk"
        case .believeFailedSync: "a sync of the commit log that has failed is taken for one that has done its work"
        case .dropTombstone: "a compaction drops tombstones, however young"
        case .acceptOlderBallot: "a replica accepts a proposal though it has promised a newer ballot"
        case .leafIgnoresTombstones: "the hashes that repair compares leave out tombstones"
        case .purgeBeforeWatermark: "a compaction drops tombstones past their grace that no repair has spread yet"
        case .handOverEarly: "a range is handed over to a new owner that has not fetched its data"
        case .takeForeignTime: "a server takes its time for data from another node, however far ahead that one is"
        case .keepOldRights: "a session goes by the rights that its user had when he logged in"
        case .rateLimitPerShard: "each shard admits the whole of a rate limit that is set for the node"
        case .confirmRulesEarly: "a node says that it goes by new rules of access while its shards go by the old ones"
        case .overlookRevival: "reads pass over rows that were dead and have been written again"
        case .loseIndexEntries: "the file of an index lacks some of the rows of its table's file"
        case .batchOverlooksVersions:
            "a read takes rows of one file by the batch without a look at what other files have"
        case .writeOnAnyShard: "a replica keeps a write on the shard that has the connection, not the partition"
        case .believeAnyPage: "a coordinator shows its own rows of a slice, whatever digest another replica has"
        case .believeFetchedRow:
            "a coordinator that is no replica shows what one of them has sent, whatever the others say"
        case .trustAnyShortcut: "a memtable takes the partition that a shortcut leads to, whatever its key"
        case .forgetSilentNodes: "a change of access is confirmed without a word of the nodes that have not heard of it"
        case .forgetRestOfMerge: "a merge removes its inputs when the first piece of the result is written"
        case .skipWriteAdmission: "a replica applies a mutation without checking it against the present schema"
        case .cleanUpWithoutProof: "cleanup removes ranges that were never streamed to their new owners"
        case .healDropsHealthyRows: "self-healing drops rows of healthy SSTables"
        case .countIncompleteReplica: "a replica answers reads for ranges whose data it has lost"
        case .ignoreRemoteSources: "a replacement node streams only from its own datacenter"
        case .alterWithoutStreaming: "ALTER KEYSPACE hands ranges to new replicas without streaming them"
        case .hintOutlivesTruncation: "a replica applies hints that are older than a TRUNCATE"
        case .acknowledgeWhenStale: "a write is acknowledged although its coordinator used an outdated schema"
        case .loseViewUpdate: "a replica omits some updates of materialized views"
        case .storeChangeBehindClosedTime: "a replica stores a late change at a time that a reader has passed"
        case .stopRowReadEarly: "a single-row read skips older SSTables once it has the row's newest marker"
        case .digestOmitsCells: "the digest of a row omits the selected cells"
        case .indexCountsDuplicates: "an index search counts a row once for each time that it was written"
        case .cancelReturnsPartialResult: "a cancelled read returns the rows that it has so far as its result"
        case .historyLostOnRestart: "a node starts without the metric history that it has stored"
        case .keepReplacedFunction: "a node keeps running the old body of a function that was replaced"
        case .backupOmitsRange: "a backup leaves out a token range"
        case .archiveHidesGap: "the archive claims to be continuous after it has dropped writes"
        }
    }
}
#endif
