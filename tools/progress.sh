# shellcheck shell=bash
# Reports the progress of a release build by time. The package manager counts files instead, and its last few files take
# most of the time.

# Modules that finish in this order, each with the percentage of a clean build's wall time that has passed by then.
milestones=(DataModel:16 Tables:26 Storage:39 Coordination:60 ChangeFeeds:70 Query:87 NodeCore:96 martlet:100)

# count_milestones FOLDER: prints the number of the last milestone that has object files.
count_milestones() {
    local index count=0
    for index in "${!milestones[@]}"; do
        if compgen -G "$1/*-linux-*/release/${milestones[index]%:*}.build/*.swift.o" >/dev/null; then count=$((index + 1)); fi
    done
    echo "$count"
}

# estimate ELAPSED COUNT REACHED_AT: describes a clean build that reached its milestone number COUNT at second REACHED_AT.
estimate() {
    local elapsed=$1 count=$2 reached_at=$3 total next
    [ "$count" -gt 0 ] || { echo "estimating the time left"; return; }
    [ "$count" -lt "${#milestones[@]}" ] || { echo "linking"; return; }
    total=$((100 * reached_at / ${milestones[count - 1]#*:}))
    # If the next milestone is overdue, the whole build takes longer.
    next=${milestones[count]#*:}
    [ $((100 * elapsed)) -lt $((next * total)) ] || total=$((100 * elapsed / next + 1))
    echo "$((100 * elapsed / total)) %, about $(((total - elapsed + 59) / 60)) min left"
}

# report_progress FOLDER OWNER: prints the elapsed time, and for a clean build the time left, while the process OWNER lives.
report_progress() {
    local folder=$1 began=$SECONDS count reached=0 reached_at=0 is_clean line printed=0 elapsed
    is_clean=$(($(count_milestones "$folder" 2>/dev/null) == 0))
    while sleep 1 && kill -0 "$2" 2>/dev/null; do
        elapsed=$((SECONDS - began))
        line="$((elapsed / 60)) min $((elapsed % 60)) s"
        if [ "$is_clean" -eq 1 ]; then
            count=$(count_milestones "$folder" 2>/dev/null)
            [ "$count" -eq "$reached" ] || reached=$count reached_at=$elapsed
            line+=": $(estimate "$elapsed" "$reached" "$reached_at")"
        fi
        if [ -t 2 ]; then
            printf '\r\e[K    %s' "$line" >&2
        elif [ $((elapsed - printed)) -ge 60 ]; then
            printed=$elapsed
            printf '    %s\n' "$line" >&2
        fi
    done
}

# with_progress FOLDER COMMAND…: runs a build in the scratch folder FOLDER. Its output is shown only if it fails.
with_progress() {
    local folder=$1 began=$SECONDS owner=$BASHPID reporter status=0
    shift
    report_progress "$folder" "$owner" >/dev/null 9>&- &
    reporter=$!
    "$@" >"$folder/build.log" 2>&1 || status=$?
    kill "$reporter" 2>/dev/null || true
    wait "$reporter" 2>/dev/null || true
    [ ! -t 2 ] || printf '\r\e[K' >&2
    if [ "$status" -eq 0 ]; then
        say "Built in $(((SECONDS - began) / 60)) min $(((SECONDS - began) % 60)) s"
    else
        grep -avE '^(\[[0-9]+/[0-9]+\]|(Fetch|Comput)(ing|ed) |Creating working|Working copy)' "$folder/build.log" | tail -n 200 >&2
    fi
    return "$status"
}
