/*
 * A serial read that uses the ballot of another (docs/decisions/transactions.md), for the Spin model checker.
 *
 * Three writes are decided in order, each of another row. The host has seen the first on replica 2, and the others follow its
 * empty value. The guest's quorum is replicas 0 and 1. A replica reads its rows at any time after its promise.
 *
 * Each of these definitions removes a rule, and must make the check fail:
 *   NO_SAME_DECISION   the guest's quorum may lack the host's last decision
 *   NO_EQUAL_PAGES     pages that arrive after the host's proposal may differ
 */

/* One bit for each write. */
byte rows[3], page[2], decidedCount;
bool reportsFirst[2], hasAnswered[2], isEarly;

#define HAS(replica, write) ((rows[replica] >> write) & 1)
#define MERGED (page[0] | page[1])

#ifdef NO_SAME_DECISION
#define HAS_DECISION true
#else
#define HAS_DECISION (reportsFirst[0] || reportsFirst[1])
#endif

#ifdef NO_EQUAL_PAGES
#define IS_OF_ONE_MOMENT true
#else
#define IS_OF_ONE_MOMENT (isEarly || page[0] == page[1])
#endif

active [2] proctype read() {
    atomic { reportsFirst[_pid] = HAS(_pid, 0) };
    atomic { page[_pid] = rows[_pid]; hasAnswered[_pid] = true }
}

/* A commit may reach a replica at any time, or never. */
active [9] proctype commit() {
    byte replica = (_pid - 2) % 3, write = (_pid - 2) / 3;
end:
    atomic { write < decidedCount -> rows[replica] = rows[replica] | (1 << write) }
}

/* A quorum records each decision before the next. */
active proctype host() {
    decidedCount = 1;
    HAS(2, 0);
    isEarly = hasAnswered[0] && hasAnswered[1];
    HAS(0, 0) + HAS(1, 0) + HAS(2, 0) >= 2 -> decidedCount = 2;
    HAS(0, 1) + HAS(1, 1) + HAS(2, 1) >= 2 -> decidedCount = 3;
    hasAnswered[0] && hasAnswered[1];
    /* The rows are those after the decision that the host has seen, or after a later one. */
    assert(!HAS_DECISION || !IS_OF_ONE_MOMENT || MERGED == 1 || MERGED == 3 || MERGED == 7)
}
