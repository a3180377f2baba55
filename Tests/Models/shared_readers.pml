/*
 * Transactions that read a partition without a ballot (docs/decisions/transactions.md), for the Spin model checker.
 *
 * Each of two transactions writes one partition and reads the other, although the second may also write blindly. An observer
 * reads both partitions, one after the other. A partition's quorum is one acceptor.
 *
 * Each of these definitions removes a rule, and must make the check fail:
 *   NO_RECHECK       a shared partition is not checked again once the promises are there
 *   NO_QUIET         a read without a ballot ignores an open promise
 *   NO_READ_BALLOT   a serial read that meets an open promise leaves it in force
 */

bool isPromised[2], isAccepted[2], hasRows[2];
bool sawOther[2], isBlind;
byte endedCount;

#ifdef NO_QUIET
#define IS_QUIET(p) (!isAccepted[p])
#else
#define IS_QUIET(p) (!isPromised[p] && !isAccepted[p])
#endif

inline readShared() {
    atomic { if :: IS_QUIET(other) -> sawOther[_pid] = hasRows[other] :: else -> goto stopped fi }
}

/* A ballot finishes an accepted intent, or rules out one that has not been proposed yet. */
inline readSerially(p) {
    atomic {
        hasRows[p] = hasRows[p] || isAccepted[p];
        isAccepted[p] = false;
#ifndef NO_READ_BALLOT
        isPromised[p] = false;
#endif
        seen[p] = hasRows[p]
    }
}

active [2] proctype transaction() {
    byte other = 1 - _pid;
    if
    :: isPromised[_pid] = true; readShared()
    :: skip; readShared(); isPromised[_pid] = true
    :: _pid == 1 -> isBlind = true; isPromised[_pid] = true; goto propose
    fi;
#ifndef NO_RECHECK
    atomic { if :: IS_QUIET(other) && sawOther[_pid] == hasRows[other] :: else -> goto stopped fi };
#endif
propose:
    atomic { if :: isPromised[_pid] -> isAccepted[_pid] = true :: else -> goto stopped fi };
    if
    :: atomic { hasRows[_pid] = true; isAccepted[_pid] = false; isPromised[_pid] = false }
    :: skip
    fi;
stopped:
    endedCount++
}

active proctype observer() {
    bool seen[2], sawOnlySecond;
    readSerially(1);
    readSerially(0);
    sawOnlySecond = seen[1] && !seen[0];
    endedCount == 2;
    readSerially(0);
    readSerially(1);
    /* No write skew, and the order that the observer has seen is the order of the reads. */
    assert(!hasRows[0] || !hasRows[1] || isBlind || sawOther[0] != sawOther[1]);
    assert(!hasRows[0] || !sawOnlySecond || sawOther[0])
}
