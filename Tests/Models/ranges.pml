/*
 * The range states (docs/decisions/range-states.md), for the Spin model checker.
 *
 * One range with FACTOR replicas has one row, which is written and deleted at QUORUM and then purged. Up to CHANGES ring
 * changes each move one replica, with or without a stream, and may be aborted. One node at a time is late: it answers no
 * request, acts on its old metadata, and then applies only the latest. With IMAGE, one node returns to an older disk image.
 * With STRICT, every change streams and no abort leaves rows without proof. IMAGE without STRICT has errors: self-healing
 * can keep a deleted row of the image, or end without a write that only a former replica has.
 *
 * Requests, streams, repairs and manifest edits are atomic, and requests are routed by the latest placement. Left out are
 * removals, replacements, forced changes, changes of replication, datacenters, corruption, and formats before 15.
 *
 * Each of these definitions removes a rule, and must make the check fail:
 *   NO_DISCARD     a new ownership keeps the rows of an earlier one
 *   NO_RETENTION   a node that loses the range without a stream may delete it
 *   NO_PURGE_HOLD  tombstones are purged although a former replica has rows without proof
 *   NO_UNSTREAMED  a gain without a stream counts as complete (FACTOR > 1)
 *   NO_OUTDATED    an older disk image counts as complete (IMAGE)
 */

#ifndef FACTOR
#define FACTOR 1
#endif
#ifndef CHANGES
#define CHANGES 2
#endif
#ifndef STRICT
#define STRICT 0
#endif
#if FACTOR < 3
#define NODES 3
#else
#define NODES 4
#endif
#define NOBODY NODES
#define QUORUM (FACTOR / 2 + 1)

/* The versions of the row. A merge keeps the greater. */
#define NOTHING 0
#define ROW 1
#define TOMBSTONE 2

mtype = { notOwned, receiving, complete, unstreamed, outdated };    /* a retained range has its proof as its state */
mtype = { handover, quorum, missing };
mtype = { pending, owner };                                         /* a former replica has its proof as its role */
mtype = { idle, streaming, finishing, closing };

typedef Handover { mtype proof = handover; byte staleBefore; bool lacksWrites };

/* The metadata. Only the epochs in which changes begin are compared, so only those are counted. */
byte epoch;
byte before = (1 << FACTOR) - 1;    /* sets of nodes are bit masks */
byte after = (1 << FACTOR) - 1;
mtype phase = idle;
byte gainer, loser;
bool isStrict, isJoin;
Handover entries[NODES];
bool hasStreamed, isLoserBypassed;  /* in the gainer's memory */

/* The disks. */
mtype states[NODES] = notOwned;
byte rows[NODES];
byte appliedEpochs[NODES];
bool hasWatermark[NODES];           /* one that is later than the deletion */

/* What each node knows of the metadata. */
mtype roles[NODES];
byte knownFilled[NODES];            /* WatermarkScope */
bool knowsHolder[NODES], knowsChange[NODES], isPurgeHeld[NODES];

byte late = NOBODY;
bool hasMissedEpoch;                /* of the late node */
byte acknowledged = NOTHING;
bool startedEmpty;                  /* a sole replica got the range without a stream, and rows are still to be recovered */
byte imageNode = NOBODY, imageRow, imageEpoch;
mtype imageState;
bool wasRestored;

byte i, j, set, merged, start, sources;  /* zero between steps */

#define BIT(n) (1 << (n))
#define HAS(nodes, n) (((nodes) >> (n)) & 1)
#define COUNT(nodes) (HAS(nodes, 0) + HAS(nodes, 1) + HAS(nodes, 2) + HAS(nodes, 3))
#define THOSE(is) (is(0) | is(1) << 1 | is(2) << 2 | is(NODES - 1) << (NODES - 1))
#define EACH(n) for (n : 0 .. NODES - 1)
#define WHEN(condition, action) if :: condition -> action :: else fi

#define IS_COMPLETE(n) (states[n] == complete)
#define IS_INCOMPLETE(n) (states[n] == unstreamed || states[n] == outdated)
#define IS_NEEDED(n) (states[n] != notOwned && states[n] != handover && states[n] != quorum)
#define IS_HOLDER(n) (entries[n].proof == missing)
#define IS_UNCONFIRMED(n) (entries[n].staleBefore > 0 || entries[n].lacksWrites)

/* Derived sets of nodes. */
byte natural, holders, up, whole, serving;

inline merge(nodes) {
    merged = NOTHING;
    EACH(j) { WHEN(HAS(nodes, j) && states[j] != notOwned && rows[j] > merged, merged = rows[j]) }
}

inline check() {
    up = (BIT(NODES) - 1) & ~BIT(late);
    whole = up & ~THOSE(IS_INCOMPLETE);
    serving = natural & up & THOSE(IS_COMPLETE);
    startedEmpty = startedEmpty && holders != 0;
    /* An acknowledged write is on a replica, or on a node from which the replicas will fetch it. */
    merge(before | after | holders);
    assert(acknowledged != ROW || merged == ROW);
    /* Any replicas that serve reads and intersect every quorum have the write, and do not return the deleted row. */
    for (set : 1 .. BIT(NODES) - 1) {
        if
        :: (set & ~serving) == 0 && COUNT(set) == FACTOR - QUORUM + 1 && !startedEmpty ->
            merge(set);
            assert(merged == ROW || acknowledged != ROW);
            assert(merged != ROW || acknowledged != TOMBSTONE)
        :: else
        fi
    };
    i = 0; j = 0; set = 0; merged = 0; start = 0; sources = 0
}

/* ReplicaState.after(.assigned) */
inline assign(n) {
    if
    :: roles[n] == missing -> WHEN(states[n] != outdated, states[n] = missing)
    :: roles[n] == handover || roles[n] == quorum -> WHEN(states[n] != notOwned, states[n] = roles[n])
    :: roles[n] == pending && !IS_INCOMPLETE(n) -> states[n] = receiving
    :: roles[n] == owner && !IS_INCOMPLETE(n) ->
        states[n] = (IS_NEEDED(n) || entries[n].staleBefore > 0 -> complete : outdated)
    :: else
    fi
}

/* ClusterMetadata.assignments, RangeAssignment.applied, and what NodeRepair derives from the metadata. */
inline apply(n) {
    roles[n] = (HAS(before | natural, n) -> owner : (HAS(after, n) -> pending : entries[n].proof));
    start = (roles[n] == pending && !IS_HOLDER(n) -> epoch : entries[n].staleBefore);
    if
    :: start > appliedEpochs[n] ->
#ifndef NO_DISCARD
        rows[n] = NOTHING;
#endif
        states[n] = notOwned
    :: else
    fi;
    assign(n);
    if
    :: roles[n] == owner && entries[n].lacksWrites && states[n] != outdated ->
        states[n] = (start == 0 -> outdated : unstreamed)
    :: else
    fi;
    appliedEpochs[n] = epoch;
    if
    :: !HAS(before | after, n) || (natural & ~knownFilled[n] & ~BIT(n)) != 0 || knowsHolder[n] -> hasWatermark[n] = false
    :: else
    fi;
    knownFilled[n] = (isStrict -> before | after : natural);
    knowsHolder[n] = holders != 0;
    knowsChange[n] = phase != idle;
#ifdef NO_PURGE_HOLD
    isPurgeHeld[n] = !HAS(natural, n)
#else
    isPurgeHeld[n] = !HAS(natural, n) || holders != 0
#endif
}

inline publish() {
    natural = (phase == finishing -> after : before);
    holders = THOSE(IS_HOLDER);
    hasMissedEpoch = late != NOBODY;
    EACH(i) { WHEN(i != late, apply(i)) }
}

/* Handover.lose */
inline lose(n, evidence) {
    WHEN(!IS_HOLDER(n), entries[n].proof = evidence)
}

/* ChangePlan.record and Handover.gain */
inline handOver() {
    if
    :: isStrict ->
        lose(loser, (isLoserBypassed || loser == late -> quorum : handover));
        WHEN(entries[gainer].proof == quorum, entries[gainer].proof = handover)
    :: else ->
#ifndef NO_RETENTION
        lose(loser, missing);
#endif
        WHEN(!IS_HOLDER(gainer), entries[gainer].proof = handover; entries[gainer].staleBefore = epoch);
#ifndef NO_UNSTREAMED
        entries[gainer].lacksWrites = FACTOR > 1;
#endif
        startedEmpty = FACTOR == 1
    fi;
    enter(finishing)
}

inline enter(next) {
    phase = next;
    hasStreamed = false;
    isLoserBypassed = false;
    WHEN(phase == idle, gainer = 0; loser = 0; isStrict = false; isJoin = false);
    publish()
}

/* The gainer streams from the loser or, if that is down, from a quorum of the others. */
#define STREAM_SOURCES (loser == late -> before & up : BIT(loser))
#define CAN_STREAM (gainer != late && (STREAM_SOURCES & ~whole) == 0 && (loser != late || FACTOR > 2))

inline stream() {
    sources = STREAM_SOURCES;
    merge(sources | BIT(gainer));
    rows[gainer] = merged;
    hasWatermark[gainer] = true;
    EACH(i) { WHEN(HAS(sources, i) && !hasWatermark[i], hasWatermark[gainer] = false) };
    hasStreamed = true;
    isLoserBypassed = loser == late
}

/* The slot of a rolled-back joiner stands for a new node afterward. */
inline forget(n) {
    states[n] = notOwned;
    rows[n] = NOTHING;
    entries[n].proof = handover;
    entries[n].staleBefore = 0;
    entries[n].lacksWrites = false;
    WHEN(late == n, late = NOBODY);
    WHEN(imageNode == n, dropImage())
}

inline dropImage() {
    imageNode = NOBODY;
    imageState = 0;
    imageRow = NOTHING;
    imageEpoch = 0
}

inline repair(nodes) {
    merge(nodes);
    EACH(i) { WHEN(HAS(natural, i), rows[i] = merged; hasWatermark[i] = FACTOR > 1 && acknowledged == TOMBSTONE) }
}

/* HealingPlan.obstacle. A node that is not a replica has nothing to fetch. */
#define IS_COVERED (!HAS(natural, late) || COUNT(natural & whole) >= QUORUM)
#define IS_UNION_ENOUGH(n) (!HAS(holders, late) && (states[n] == outdated || (holders & whole) != 0))
#define CAN_HEAL(n) (!HAS(before | after, n) || IS_COVERED && ((natural & whole) != 0 || IS_UNION_ENOUGH(n)))

inline heal(n) {
    sources = (HAS(before | after, n) -> (natural | holders) & up & ~BIT(n) : 0);
    WHEN((sources & ~whole) != 0, states[n] = outdated);
    merge(sources | BIT(n));
    rows[n] = merged;
    /* HealingProof: what is older than the watermark of a complete source is replaced. */
    merge(sources & whole);
    EACH(i) { WHEN(states[n] == outdated && rows[n] == ROW && HAS(sources & whole, i) && hasWatermark[i], rows[n] = merged) };
    states[n] = complete;
    assign(n)
}

inline restore(n) {
    states[n] = imageState;
    rows[n] = imageRow;
    appliedEpochs[n] = imageEpoch;
    hasWatermark[n] = false;
    WHEN(n == gainer, hasStreamed = false);
#ifndef NO_OUTDATED
    WHEN(IS_NEEDED(n), states[n] = outdated);
#endif
    apply(n);
    wasRestored = true;
    dropImage()
}

#define STEP(name, guard, action) \
    d_step { natural != 0 && (guard) -> printf(name); printf(" (process %d)\n", _pid); action; check() }
#define HAS_QUORUMS (COUNT(before & up) >= QUORUM && COUNT(after & up) >= QUORUM)

inline begin(n, offset, streams) {
    epoch++;
    gainer = n;
    loser = (n + offset) % NODES;
    printf("%d takes over from %d\n", gainer, loser);
    after = before & ~BIT(loser) | BIT(gainer);
    isStrict = streams;
    isJoin = states[n] == notOwned && rows[n] == NOTHING && entries[n].proof == handover && !IS_UNCONFIRMED(n);
    enter(streaming)
}

/* By symmetry, one choice of nodes is enough for the first change. */
#define CAN_BEGIN(offset) (phase == idle && epoch < CHANGES && !HAS(before, _pid) && HAS(before, (_pid + offset) % NODES) \
    && (epoch > 0 || _pid == NODES - 1 && offset == 1))
#define BEGIN(offset) \
    STEP("begin strictly", CAN_BEGIN(offset), begin(_pid, offset, true)) \
    :: STEP("begin without a stream", !STRICT && CAN_BEGIN(offset), begin(_pid, offset, false))

/* ClusterMetadata.confirming */
#define CAN_CONFIRM(n) (n != late || !hasMissedEpoch)

active [NODES] proctype node() {
    do
    :: STEP("fall behind", late == NOBODY, late = _pid)
    :: STEP("catch up", late == _pid, late = NOBODY; WHEN(hasMissedEpoch, apply(_pid)); hasMissedEpoch = false)
    :: BEGIN(1)
    :: BEGIN(2)
    :: BEGIN(3)
    :: STEP("confirm", IS_UNCONFIRMED(_pid) && CAN_CONFIRM(_pid),
        entries[_pid].staleBefore = 0; entries[_pid].lacksWrites = false; publish())
    :: STEP("heal", _pid != late && IS_INCOMPLETE(_pid) && !IS_UNCONFIRMED(_pid) && CAN_HEAL(_pid), heal(_pid))
    :: STEP("have its rows recovered",
        phase == idle && HAS(holders & whole, _pid) && serving == natural && (natural & THOSE(IS_UNCONFIRMED)) == 0,
        repair(natural | BIT(_pid)); entries[_pid].proof = handover; publish())
    :: STEP("purge",
        rows[_pid] == TOMBSTONE && IS_COMPLETE(_pid) && !isPurgeHeld[_pid]
            && (hasWatermark[_pid] || FACTOR == 1 && !knowsChange[_pid]),
        rows[_pid] = NOTHING)
    :: STEP("nodetool cleanup", _pid != late && phase == idle && entries[_pid].proof == quorum,
        entries[_pid].proof = handover; publish())
    :: STEP("release", states[_pid] == handover && !knowsChange[_pid], states[_pid] = notOwned; rows[_pid] = NOTHING)
#ifdef IMAGE
    :: STEP("take an image", imageNode == NOBODY && !wasRestored,
        imageNode = _pid; imageState = states[_pid]; imageRow = rows[_pid]; imageEpoch = appliedEpochs[_pid])
    :: STEP("start from the image", imageNode == _pid && _pid != late, restore(_pid))
#endif
    od
}

active proctype cluster() {
    d_step { EACH(i) { WHEN(HAS(before, i), states[i] = complete) }; publish(); check() };
    do
    :: STEP("write, or delete what was written", acknowledged < TOMBSTONE && HAS_QUORUMS,
        acknowledged++; EACH(i) { WHEN(HAS((before | after) & up, i), rows[i] = acknowledged) })
    :: STEP("repair", phase == idle && serving == natural, repair(natural))
    :: STEP("stream", phase == streaming && isStrict && !hasStreamed && HAS_QUORUMS && CAN_STREAM, stream())
    :: STEP("hand over", phase == streaming && (!isStrict || hasStreamed && !IS_INCOMPLETE(gainer)), handOver())
    :: STEP("end", phase == finishing && (!isStrict || HAS_QUORUMS), before = after; enter(idle))
    :: STEP("abort", phase == streaming || phase == finishing, isStrict = true; enter(closing))
    :: STEP("drop", phase == closing, after = before; enter(idle))
    :: STEP("roll the joiner back", phase == closing && isJoin, forget(gainer); after = before; enter(idle))
    /* ChangePlan.recordAbort, when the driver believes that most old replicas are down. */
    :: STEP("abort and retain", !STRICT && phase == finishing, lose(gainer, missing); isStrict = true; enter(closing))
    :: STEP("drop and retain", !STRICT && phase == closing && gainer != late,
        lose(gainer, missing); after = before; enter(idle))
    od
}
