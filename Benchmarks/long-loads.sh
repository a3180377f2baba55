# Writes of new rows of 1,000 bytes, with flushes and merges beside them. A part of Benchmarks/run.

start_loaded_node() {
    port=$(free_port "$port")
    rm -rf "$folder/data"
    start_server "$binaries/martlet" node --data-dir "$folder/data" --native-port "$port" --internode-port 0 --admin-port 0 --shards 1 \
        --set commitlog_sync=periodic --set memtable_heap_space=256MiB --set file_cache_size=256MiB --set compaction_throughput=0
}

# latencies NAME JSON
latencies() {
    printf '%-34s %10s %10.0f %10.0f %10.0f %10.0f\n' "$1" "$(field requests_per_second "$2")" "$(field p50 "$2")" "$(field p99 "$2")" \
        "$(field p99.9 "$2")" "$(field max "$2")"
}

# new_rows NAME OPTION…: a load, and how late a process wakes meanwhile that only sleeps; leaves the load's figures in json.
new_rows() {
    local name=$1 sleeper status=0
    shift
    python3 "$root/Benchmarks/lateness.py" >"$folder/late" &
    sleeper=$!
    json=$("$binaries/martlet" bench write "127.0.0.1:$port" --rows 1000000000 --value-size 200 --connections 8 --in-flight 8 \
        --format json "$@" 2>"$folder/bench.log") || status=$?
    kill "$sleeper"
    wait "$sleeper"
    [ "$status" -eq 0 ] || die "Not all writes of $name were taken: $(tail -n 3 "$folder/bench.log")"
    printf '\n%-34s %10s %10s %10s %10s %10s\n' "$name" "a second" "p50 µs" "p99 µs" "p99.9 µs" "max µs"
    latencies writes "$json"
    latencies "a process that sleeps is late by" "$(<"$folder/late")"
    note "{\"figure\":\"new_rows\",\"name\":\"$name\",\"late_us\":$(<"$folder/late"),\"bench\":$json}"
}

measure_tails() {
    local json peak
    start_loaded_node
    new_rows "the peak rate" --duration "$((seconds * 6))s" --warmup 2s
    peak=$(field requests_per_second "$json")
    new_rows "half of the peak rate" --duration "$((seconds * 6))s" --warmup 2s --rate "$((${peak%.*} / 2))"
    echo "budgets: p99 at most 3 times p50; p99.9 at most 10,000 µs above that of the process that sleeps"
    stop_server
    start_server "$binaries/martlet-floor" "$port"
    new_rows "the floor server at that rate" --duration "$((seconds * 6))s" --warmup 2s --rate "$((${peak%.*} / 2))"
    stop_server
}

measure_large() {
    local json watcher memory depth waited
    start_loaded_node
    while awk '/^RssAnon:/ { print int($2 / 1024) }' "/proc/$server/status" 2>/dev/null; do sleep 0.5; done >"$folder/memory" &
    watcher=$!
    new_rows "20 GiB" --count 21474837 --warmup 0s
    echo "budget: the longest at most 100,000 µs above that of the process that sleeps"
    for ((waited = 0; waited <= 600; waited += 5)); do
        depth=$("$binaries/martlet" cql "127.0.0.1:$port" --csv -e \
            "SELECT read_depth FROM system_views.compaction_state WHERE keyspace_name = 'bench' ALLOW FILTERING" | tr -dc '0-9')
        [ "$depth" -gt 5 ] || break
        sleep 5
    done
    kill "$watcher"
    memory=$(sort -n "$folder/memory" | tail -n 1)
    echo "memory without mapped files: $memory MiB (budget 600); files that a read looks into, $waited s later: $depth (budget 5)"
    note "{\"figure\":\"large\",\"memory_mib\":$memory,\"read_depth\":$depth,\"after_seconds\":$waited}"
    stop_server
}
