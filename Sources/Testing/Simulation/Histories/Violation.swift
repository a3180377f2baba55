/// An invariant that every history must satisfy, regardless of faults.
package enum Rule: String, Sendable, CaseIterable {
    case serialIsLinearizable = "every operation at SERIAL is linearizable"
    case transactionsAreSerializable = "transactions, conditional writes and serial reads are strictly serializable"
    case transactionsAreAtomic = "a transaction is applied in all its partitions or in none, as its client was told"
    case transactionsApplyOnce = "a transaction is applied once, and a retry with its ID returns the first result"
    case quorumWriteIsVisible = "an acknowledged QUORUM write is seen by every later QUORUM read"
    case quorumReadsAreMonotonic = "no QUORUM read sees less than an earlier one saw"
    case nothingFromNowhere = "only what somebody wrote is read"
    case counterIsExact = "a counter shows every acknowledged increment once, and nothing else"
    case nothingDeletedReturns = "nothing deleted returns"
    case batchesAreWhole = "a logged batch happens as a whole or not at all"
    case lifetimesAreKept = "a value is seen until its time to live has passed, and not after"
    case scansAreComplete = "a scan has every row that is there, once, and no other"
    case laterWriteWins = "a later write wins over an earlier one, as far as clocks are right"
    case columnsKeepTheirValues = "a column has what was written since it was added, and nothing older"
    case whatIsRevokedIsForbidden = "what was taken from somebody, and confirmed, does not succeed any more"
    case rateLimitHolds = "a node admits no more requests than a rate limit allows"
    case rateLimitIsFair = "a request within its rate limit is not refused"
    case refusedWriteIsNotApplied = "a write that a rate limit refused is applied nowhere"
    case whatIsGrantedWorks = "what was given to somebody, and confirmed, works"
    case acknowledgedWriteIsReadable = "an acknowledged write is readable unless all its replicas were destroyed"
    case viewsMatchBase = "in a quiet cluster, a view has the rows that its base table implies"
    case feedIsComplete = "a feed reader that has caught up has every write acknowledged before it asked"
    case changesArriveOnce = "a change arrives exactly once when nothing fails"
    case changesKeepTheirIDs = "a change has one ID, which no other change has"
    case feedShowsWrites = "a feed shows what was written, and nothing else"
    case feedResumes = "a feed resumes from a position on any node, in order and within its token range"
    case changesAreRetained = "a feed position expires only after the retention time"
    case readersDoNotBlockWrites = "writes succeed however far feed readers are behind"
    case diskUseFalls = "disk use falls after data has expired"
    case operationsEnd = "every operation ends, or says what it waits for"
    case readIsWholeOrFails = "a read that is being cancelled fails or returns its full result"
    case memoryIsBounded = "reads stay within their share of the memory budget, and return all of it"
    case cancellingIsExact = "a confirmed cancellation ends its read, and no other"
    case metricHistorySurvives = "stored metric history survives a restart"
    case outageIsAGap = "metric history is in order, and has a gap where its node was down"
    case restoreIsComplete = "a restored table has every write acknowledged at QUORUM before its backup or time"
    case restoreIsExact = "a restored table has the original timestamps and expiry times, and no later write"
    case restoreIsAtomic = "a restore creates all its tables if it succeeds, and none otherwise"
    case listedBackupIsIntact = "a successful backup is listed, and a listed backup has all its objects"
    case backupJobsSucceed = "backup jobs succeed once the faults have healed"
    case healthyQuorumAnswers = "requests succeed while a healthy quorum exists"
    case sickIsNoWorseThanDead = "a sick node at most doubles the p99 latency that a dead one causes"
    case recoveredReplicaIsUsed = "a replica that has recovered gets its share of the reads"
    case sparesAddLittleLoad = "at most 3% extra replica reads are sent while no replica is behind the others"
    case nobodyIsShunned = "no node is avoided while all are equally slow"
    case hungDiskIsReported = "a node whose disk hangs says so, and no second replica may stop"
    case localWritesKeepTheirPace = "LOCAL_QUORUM keeps 90% of its throughput whatever the other region does"
    case replicasAgree = "replicas agree once the faults have healed"
    case schemasAgree = "all nodes have the same schema"
    case clusterRecovers = "the cluster works again once the faults have healed"
}

/// A violated rule, with the shortest history that demonstrates it.
package struct Violation: Sendable, CustomStringConvertible {
    package let rule: Rule
    /// The affected register, row or counter.
    package let subject: String
    package let reason: String
    package let history: [String]

    package init(_ rule: Rule, subject: String, reason: String, history: [String]) {
        self.rule = rule
        self.subject = subject
        self.reason = reason
        self.history = history
    }

    package var description: String {
        let lines: [String] = history.map { "    " + $0 }
        return (["violated: \(rule.rawValue)", "  \(subject): \(reason)"] + lines).joined(separator: "\n")
    }
}
