/*
 * Conditional writes that share a round (docs/decisions/transactions.md), for the Spin model checker.
 *
 * A host and a guest each try to take one lock. Before its request, the guest's client may make a plain write. A value whose
 * proposer has failed may be decided by the next ballot, or never. A rival's ballot may come at any time.
 *
 * Each of these definitions removes a rule, and must make the check fail:
 *   NO_ORDER     the guest is evaluated without the host's write
 *   NO_WAITING   a guest may join after the read
 *   NO_UNKNOWN   a guest starts again although its write may be decided
 *   NO_RESTART   a guest that writes nothing keeps its result although the value may be lost
 */

mtype = { waiting, taken, again, applied, refused, unknown };
mtype answer[2];
bool holds[2], hasPlainRow, isPromised;
/* The value that some replica has accepted. */
bool isOpen, writes[2];
bool sawPlainRow;
byte endedCount;

inline apply() {
    holds[0] = holds[0] || writes[0];
    holds[1] = holds[1] || writes[1];
    isOpen = false
}

/* A new ballot finishes the open value, or overwrites it. */
inline prepare() {
    if :: isOpen -> apply() :: isOpen = false fi;
    isPromised = false
}

inline takeGuest() {
    if :: answer[1] == waiting -> answer[1] = taken :: else fi
}

active proctype host() {
    bool isFree, hasRow, wants;
    atomic { takeGuest(); prepare(); isPromised = true; isFree = !holds[0] && !holds[1]; hasRow = hasPlainRow };
#ifdef NO_WAITING
    takeGuest();
#endif
    atomic {
        /* Its condition may also fail for another reason. */
        if :: wants = true :: wants = false fi;
        writes[0] = isFree && wants;
#ifdef NO_ORDER
        writes[1] = answer[1] == taken && isFree;
#else
        writes[1] = answer[1] == taken && isFree && !writes[0];
#endif
        if :: answer[1] == taken -> sawPlainRow = hasRow :: else fi;
        isOpen = isPromised
    };
    atomic {
        if
        :: isOpen && isPromised ->
            apply();
            answer[0] = (writes[0] -> applied : unknown);
            if :: answer[1] == taken -> answer[1] = (writes[1] -> applied : refused) :: else fi
        :: answer[0] = unknown;
            if
#ifdef NO_UNKNOWN
            :: answer[1] == taken && writes[1] -> answer[1] = again
#else
            :: answer[1] == taken && writes[1] -> answer[1] = unknown
#endif
#ifdef NO_RESTART
            :: answer[1] == taken && !writes[1] -> answer[1] = refused
#else
            :: answer[1] == taken && !writes[1] -> answer[1] = again
#endif
            :: else
            fi
        fi
    };
    endedCount++
}

active proctype guest() {
    if :: hasPlainRow = true :: skip fi;
    answer[1] = waiting;
    endedCount == 1;
    atomic {
        if
        :: answer[1] == waiting || answer[1] == again ->
            prepare();
            sawPlainRow = hasPlainRow;
            if :: holds[0] || holds[1] -> answer[1] = refused :: else -> holds[1] = true; answer[1] = applied fi
        :: else
        fi
    };
    atomic { prepare() };
    assert(!holds[0] || !holds[1]);
    assert(answer[0] != applied || holds[0]);
    assert(answer[1] != applied || holds[1]);
    assert(answer[1] != refused || holds[0] && !holds[1]);
    assert(sawPlainRow == hasPlainRow)
}

active proctype rival() {
    atomic { prepare() }
}
