# What requests cost inside the process. A part of Benchmarks/run.

# figure KIND UNITS: a sum of the last counts, for each request or row; KIND is total, portable or calls.
figure() { awk -v kind="$1" -v units="$2" '$1 == kind { sum += $2 } END { printf "%.2f", sum / units }' "$folder/counts.last"; }

# profile UNITS: the functions that cost most by themselves.
profile() {
    awk -v units="$1" '$1 == "cost" { printf "%10.1f  %s\n", $2 / units, $3 }' "$folder/counts.last" |
        sort -rn | sed -n 1,15p | swift demangle --simplified
}

# compare NAME INSTRUCTIONS ALLOCATIONS: prints the recorded counts, and keeps the measured ones for check_counts.
compare() {
    awk -F '\t' -v name="$1" '$1 == name { printf " %10s %8s", $2, $3 }' "$root/Benchmarks/counts"
    printf '%s\t%s\t%s\n' "$@" >>"$folder/measured"
}

# check_counts MODE: compares the measured counts with Benchmarks/counts, and records them as counts.awk describes.
check_counts() {
    local status=0
    awk -f "$root/Benchmarks/counts.awk" -v mode="$1" "$root/Benchmarks/counts" "$folder/measured" >"$folder/recorded" || status=$?
    [ "$1" = check ] || [ "$status" -gt 1 ] || cp "$folder/recorded" "$root/Benchmarks/counts"
    [ "$status" = 0 ] ||
        die "The requests above do not match Benchmarks/counts. A count is never raised: find the added cost with --profile."
}

# counted SYNC WHO STEP…: runs martlet-measure under callgrind, and prints a line for each step.
counted() {
    local sync=$1 who=$2 step number=0 place="" kind burst units reads budget name instructions mallocs portable
    shift 2
    rm -rf "$folder/data" "$folder"/callgrind*
    # Callgrind would count the one instruction that copies a long run once for each byte.
    GLIBC_TUNABLES=glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff \
        valgrind --tool=callgrind --callgrind-out-file="$folder/callgrind" --zero-before=getppid --dump-before=getpgrp -q \
        "$folder/martlet-measure" "$sync" "$folder/data" "$who" "$@" >"$folder/said" 2>&1 || {
        cat "$folder/said" >&2
        die "martlet-measure $sync $who $* failed."
    }
    [[ $who =~ ^(anybody|quiet)$ ]] || place=", $who"
    for step in "$@"; do
        [ "$step" != flush ] || { place=", from files"; continue; }
        number=$((number + 1))
        awk -f "$root/Benchmarks/callgrind.awk" "$folder/callgrind.$number" >"$folder/counts.last"
        IFS=: read -r kind burst units reads <<<"$step"
        name="$kind, a row$place"
        case "$kind" in
            page) units=$((units * 100)) budget=500 ;;
            scan) units=$((units * 5000)) budget=250 ;;
            count | filter) units=$((units * 8192)) budget=250 ;;
            batch) name="batch of ten, a row" units=$((units * 10)) budget=- ;;
            select* | matches* | share-* | slice* | threads*) name=$kind$place budget=- ;;
            insert* | update-* | delete-* | *logged-* | transaction) name=$kind$place budget=- ;;
            collections | payload-read) name="$kind, $burst at once" budget=- ;;
            delete) name="$kind, $sync, $burst at once" budget=5000 ;;
            text-*) name="$kind, $burst at once" budget=20000 ;;
            *) name="$kind, $sync, $burst at once$place${reads:+, $reads in flight}" budget=5000 ;;
        esac
        instructions=$(figure total "$units") mallocs=$(figure calls "$units")
        portable=$(printf '%.0f' "$(figure portable "$units")")
        printf '%-40s %12.0f %8s %8.2f %10s' "$name" "$instructions" "$budget" "$mallocs" "$portable"
        compare "$name" "$portable" "$mallocs"
        echo
        [ "$budget" != - ] || budget=null
        note "{\"figure\":\"in_process\",\"name\":\"$name\",\"instructions\":$instructions,\"budget\":$budget,\"mallocs\":$mallocs}"
        if [ -n "$shows_profile" ]; then profile "$units"; fi
    done
}

measure_in_process() {
    command -v valgrind >/dev/null || need_packages valgrind
    # Callgrind cannot read the debugging information of newer compilers.
    strip -g -o "$folder/martlet-measure" "$binaries/martlet-measure"
    printf '\n%-40s %12s %8s %8s %10s %10s %8s\n' "inside the process" "instructions" "budget" "mallocs" "portable" "recorded" "mallocs"
    # Each is 100 million instructions and more: what the node does by its clocks meanwhile hardly counts.
    local rows=(page:1:2560 scan:1:80 count:1:160 filter:1:48)
    counted periodic anybody read:32:40960 write:32:32768 read:1:32768 write:1:32768 text-read:32:16384 text-write:32:8192 \
        "${rows[@]}" flush read:32:32768 "${rows[@]}" delete:32:32768
    counted periodic anybody payload-read:32:24576 collections:32:8192 batch:8:2048
    counted periodic anybody select{,-named,-v3,-writetime,-json}:32:16384 select-{in-10,index}:32:2048 \
        slice{,-in-5,-second-page,-filter,-count}:32:4096 insert{,-v3,-now,-json,-static}:32:8192 \
        {update-{map,set,counter},delete-range,unlogged-1}:32:8192 {insert-view,update-if,unlogged-10,logged-2}:32:2048
    counted periodic anybody select-{timeout,in-1}:32:16384 insert-timeout:32:8192
    counted periodic anybody matches-10:32:1024
    counted periodic replicated matches-10:32:512
    # A quarter of the rows are scanned in spite of their index. At 4 %, both plans cost about the same.
    counted periodic quiet share-25{,-index}:4:128 share-4{,-index}:4:256
    counted periodic replicated share-{25,4}{,-index}:4:32
    # A page ahead of range tombstones may cost twice as much as one without them.
    counted periodic anybody threads{,-before-ranges}:32:4096 flush threads{,-before-ranges}:32:4096
    counted periodic replicated threads{,-before-ranges}:32:2048
    counted periodic anybody transaction:8:1024
    # These count all three replicas, and their simulated network and disks.
    counted periodic replicated {select,insert}:32:16384 slice:32:4096 {logged-2,update-if}:32:2048 transaction:8:512
    counted periodic role read:32:40960 write:32:32768
    # What a write costs that has a sync of its own depends on how threads meet: it is shown, and not held against a count.
    local synced=(write:32:32768 write:1:32768:32)
    [ -n "$checks" ] || synced+=(write:1:4096)
    counted batch anybody "${synced[@]}"
}

# fastest SHARDS STEP FOLDER: nanoseconds for a request of each shard. The best of four: the first fills the log, and others on the
# machine can only make it slower.
fastest() {
    rm -rf "$3"
    "$binaries/martlet-measure" periodic "$3" "shards=$1" "$2" "$2" "$2" "$2" | awk '{ print $(NF - 2) }' | sort -n | sed -n 1p
}

# measure_shards: requests a second of one shard and of two, each with a client of its own that sends it only its own rows; and of
# two processes with one each, which share nothing: that is what the machine allows.
measure_shards() {
    printf '\n%-16s %14s %12s %8s %8s %14s\n' "shards" "one, a second" "two" "ratio" "budget" "two processes"
    local kind one two apart ratio
    for kind in read:32:4000000 write:32:3000000; do
        one=$(fastest 1 "$kind" "$folder/data")
        two=$(fastest 2 "$kind" "$folder/data")
        apart=$({ fastest 1 "$kind" "$folder/data" & fastest 1 "$kind" "$folder/other"; wait; } |
            awk -v one="$one" '{ sum += one / $1 } END { printf "%.2f", sum }')
        ratio=$(awk -v one="$one" -v two="$two" 'BEGIN { printf "%.2f", 2 * one / two }')
        printf '%-16s %14d %12d %8s %8s %14s\n' "${kind%%:*}" $((1000000000 / one)) $((2000000000 / two)) "$ratio" 1.8 "$apart"
        note "{\"figure\":\"shards\",\"kind\":\"${kind%%:*}\",\"ratio\":$ratio,\"two_processes\":$apart}"
    done
}
