/*
 * The quorums of a range during a plan of ring changes (docs/decisions/range-states.md), for the Spin model checker.
 *
 * Three replicas, one in each rack, are exchanged for any three of six nodes. The plan may be revised any number of times
 * before the handover. One value is written, at any moment, to any set of nodes that meets the rule. It stands for a write at
 * QUORUM and for an accepted Paxos proposal alike: both are streamed, and both must be seen by every later quorum.
 *
 * Requests and fetches are atomic, and use the latest placement. Barriers and placement stamps ensure that in the code.
 *
 * Each of these definitions changes a rule, and must make the check fail:
 *   NO_OLD_QUORUM  a quorum of the new replicas is enough
 *   NO_NEW_QUORUM  a quorum of the old replicas is enough
 *   NO_REFETCH     a node keeps what it has fetched whenever it gains the range in both versions of the plan
 *   NO_JOINT       each pending replica raises the count by one, which is safe, but fails when a rack is down
 */

#define NODES 6
#define OLD 7   /* sets of nodes are bit masks */
#define ALL 63

mtype = { streaming, finishing, ended };

mtype phase = streaming;
byte after = OLD;
byte holders;               /* the nodes that have the value */
bool isAcknowledged;
byte fetchedFrom[NODES];    /* ReplicaState.received: the sources of a node's last fetch */

byte i, j, set, choice;     /* zero between steps */

#define BIT(n) (1 << (n))
#define HAS(nodes, n) (((nodes) >> (n)) & 1)
#define COUNT(nodes) (HAS(nodes, 0) + HAS(nodes, 1) + HAS(nodes, 2) + HAS(nodes, 3) + HAS(nodes, 4) + HAS(nodes, 5))
#define RACK(n) (BIT(n) | BIT((n) + 3))
#define WHEN(condition, action) if :: condition -> action :: else fi

#define GAINERS(new) ((new) & ~OLD)
#define LOSERS(new) (OLD & ~(new))
#define IS_QUORUM(nodes, replicas) (COUNT((nodes) & (replicas)) >= 2)

/* ExchangeRule */
#if defined(NO_OLD_QUORUM)
#define MEETS_RULE(nodes) IS_QUORUM(nodes, after)
#elif defined(NO_NEW_QUORUM)
#define MEETS_RULE(nodes) IS_QUORUM(nodes, OLD)
#elif defined(NO_JOINT)
#define MEETS_RULE(nodes) (COUNT((nodes) & (OLD | after)) >= 2 + COUNT(GAINERS(after)))
#else
#define MEETS_RULE(nodes) (IS_QUORUM(nodes, OLD) && IS_QUORUM(nodes, after))
#endif

/* Before the handover, only the rows of the old replicas count. After it, reads meet the rule of writes. */
#define CAN_READ(nodes) (phase == streaming -> IS_QUORUM(nodes, OLD) && ((nodes) & ~OLD) == 0 \
    : (phase == finishing -> MEETS_RULE(nodes) : IS_QUORUM(nodes, after) && ((nodes) & ~after) == 0))

/* Every gainer has fetched from another loser, or from a quorum of the old replicas. */
#define SOLE_SOURCE(n) (COUNT(fetchedFrom[n]) == 1 -> fetchedFrom[n] : 0)
#define HAS_FETCHED(n) (!HAS(after, n) || COUNT(fetchedFrom[n]) == 2 || (SOLE_SOURCE(n) & LOSERS(after)) != 0)
#define SHARE_SOURCE(a, b) (HAS(after, a) && HAS(after, b) && (SOLE_SOURCE(a) & SOLE_SOURCE(b)) != 0)
#define IS_FETCHED (HAS_FETCHED(3) && HAS_FETCHED(4) && HAS_FETCHED(5) \
    && !SHARE_SOURCE(3, 4) && !SHARE_SOURCE(3, 5) && !SHARE_SOURCE(4, 5))

inline check() {
    for (set : 1 .. ALL) { assert(!isAcknowledged || !CAN_READ(set) || (set & holders) != 0) };
    /* If the new replicas are in three racks too, any two racks can write. */
    if
    :: (after & RACK(0)) != 0 && (after & RACK(1)) != 0 && (after & RACK(2)) != 0 ->
        for (i : 0 .. 2) { assert(MEETS_RULE(ALL & ~RACK(i))) }
    :: else
    fi;
    i = 0; j = 0; set = 0; choice = 0
}

/* ClusterMetadata.revisePlan, and StreamReceiver.Part.sourceFingerprint */
inline revise(new) {
#ifndef NO_REFETCH
    j = COUNT(GAINERS(after)) > 1 || (GAINERS(after) & ~GAINERS(new)) != 0 || (LOSERS(after) & ~LOSERS(new)) != 0;
#endif
    for (i : 3 .. NODES - 1) {
        WHEN(j || !HAS(after & new, i), holders = holders & ~BIT(i); fetchedFrom[i] = 0);
        WHEN(COUNT(fetchedFrom[i]) > 1, fetchedFrom[i] = 0)
    };
    after = new
}

inline fetch(n, sources) {
    WHEN((holders & sources) != 0, holders = holders | BIT(n));
    fetchedFrom[n] = sources
}

#define CAN_FETCH(n) (phase == streaming && HAS(after, n) && (choice & ~OLD) == 0 \
    && (COUNT(choice) == 2 || COUNT(choice) == 1 && (choice & LOSERS(after)) != 0))

#define PICK(n) if :: choice = choice | BIT(n) :: skip fi

active proctype cluster() {
    do
    :: atomic {
        PICK(0); PICK(1); PICK(2); PICK(3); PICK(4); PICK(5);
        if
        :: d_step { phase == streaming && COUNT(choice) == 3 && choice != after -> revise(choice); check() }
        :: d_step { phase != ended && !isAcknowledged && (choice & ~(OLD | after)) == 0 && MEETS_RULE(choice) ->
            holders = choice; isAcknowledged = true; check() }
        :: d_step { CAN_FETCH(3) -> fetch(3, choice); check() }
        :: d_step { CAN_FETCH(4) -> fetch(4, choice); check() }
        :: d_step { CAN_FETCH(5) -> fetch(5, choice); check() }
        :: d_step { phase == streaming && IS_FETCHED -> phase = finishing; check() }
        :: d_step { phase == finishing -> phase = streaming; check() }  /* an abort gives the range back */
        :: d_step { phase == finishing -> phase = ended; check() }
        :: choice = 0
        fi
    }
    od
}
