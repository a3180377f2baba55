# Compares measured costs with the recorded ones: awk -f counts.awk -v mode=MODE RECORDED MEASURED
#
# A line of either file has a name, instructions and allocations, separated by tabs. The modes are
#   check   fails if a cost is above its limit, is not recorded, or was not measured
#   new     prints the recorded costs, and adds the missing rows and columns
#   lower   also lowers the costs that have fallen
# No mode raises a cost, and all of them fail if one is above its limit, or too far above that of the plain request.
function fail(message) {
    print message > "/dev/stderr"
    failed = 1
}

function settle(name, column, unit, margin,    old, now) {
    old = recorded[name, column]
    now = measured[name, column]
    if (now == "") {
        if (column == 2) fail(name ": not measured")
        return old
    }
    if (old == "") {
        if (mode == "check") fail(name ": no " unit " are recorded; run Benchmarks/run --record new")
        return now
    }
    if (now + 0 > old * 1.05 + margin) fail(name ": " now " " unit ", over 5% more than the recorded " old)
    return mode == "lower" && now + 0 < old + 0 ? now : old
}

function limit_ratio(name, plain, ratio) {
    if (measured[name, 2] + 0 > ratio * measured[plain, 2]) fail(name ": over " ratio " times the instructions of " plain)
}

BEGIN { FS = OFS = "\t" }
!($1 in seen) { seen[$1]; names[++count] = $1 }
FILENAME == ARGV[1] { recorded[$1, 2] = $2; recorded[$1, 3] = $3; next }
{ measured[$1, 2] = $2; measured[$1, 3] = $3 }
END {
    for (row = 1; row <= count; row++) {
        # The margin covers the allocations of the node's timers.
        print names[row], settle(names[row], 2, "instructions", 0), settle(names[row], 3, "allocations", 0.5)
    }
    limit_ratio("select-timeout", "select", 1.2)
    limit_ratio("insert-timeout", "insert", 1.2)
    limit_ratio("select-in-1", "select", 2)
    limit_ratio("matches-10", "select-in-10", 2.5)
    split("share-25 share-4", shares, " ")
    for (row in shares) {
        limit_ratio(shares[row] "-index", shares[row], 1.5)
        limit_ratio(shares[row] "-index, replicated", shares[row] ", replicated", 1.5)
    }
    exit failed
}
