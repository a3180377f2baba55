# The part `examples` of tools/test, which sources this: Examples/ as a package of somebody else's, that depends on this one
# by a git URL, against a node. It compiles the two library products and nothing else.

examples_folder="$root/.build-examples"

# swift_blocks PAGE: the blocks of a page that are Swift, one behind the other with an empty line between them.
swift_blocks() {
    awk '/^```swift$/ { if (count++) print ""; inside = 1; next } /^```$/ { inside = 0 } inside' "$1"
}

# build_examples FOLDER: builds them from the present state of the files that git knows.
build_examples() {
    local url="$1/martlet.git" commit
    mkdir -p "$1"
    # A commit of what is there, which no branch knows; empty when nothing was changed.
    commit=$(git -C "$root" stash create)
    [ -d "$url" ] || git init --quiet --bare "$url"
    # Fetched and not pushed, so that it works in a clone without the whole history too.
    git -C "$url" fetch --quiet --update-shallow "$root" "+${commit:-HEAD}:refs/heads/main" || return 1
    local flags=(--package-path "$root/Examples" --scratch-path "$1/build")
    # It names the URL of the last time, which is gone when the clone was moved.
    rm -f "$root/Examples/Package.resolved"
    # The second time only what has changed is compiled again.
    export MARTLET_URL="file://$url"
    [ ! -d "$1/build/checkouts" ] || tidied swift package "${flags[@]}" update >&2 || return 1
    tidied limited 1800 swift build "${flags[@]}" -debug-info-format none --disable-index-store >&2
}

# check_examples FOLDER MARTLET: runs them against a node of their own and compares what they print.
check_examples() {
    local binaries="$1/build/debug" martlet=$2 port=19142 address
    while is_open "$port" || is_open $((port + 1)) || is_open $((port + 2)); do port=$((port + 3)); done
    address="127.0.0.1:$port"
    rm -rf "$1/cluster"
    "$martlet" cluster up --dir "$1/cluster" --nodes 1 --native-port "$port" --internode-port $((port + 1)) \
        --admin-port $((port + 2)) >&2 || return 1
    local status=0
    "$root/tools/sample" | grep '^CREATE' | "$martlet" cql "$address" >&2 &&
        "$martlet" cql "$address" -e "INSERT INTO unicode.characters_by_script (script, code_point, name)
            VALUES ('Ogham', 5760, 'OGHAM SPACE MARK')" >&2 &&
        diff >&2 <("$binaries/Scripts" Ogham "$address") - <<<'Character(name: "OGHAM SPACE MARK", codePoint: 5760)' &&
        diff >&2 <("$binaries/Types" "$address") - <<<'What was written is what is read.' &&
        diff >&2 <("$binaries/Embedded") - <<<'swift: 42 cm' &&
        diff >&2 <("$binaries/Guide" "$address") - <<<$'[2]\nneedletail 50\nswift 42' || status=1
    "$martlet" cluster down --dir "$1/cluster" >&2
    return "$status"
}

# check_version: whether a commit with a tag is the release that programs say they are.
check_version() {
    local tag version
    tag=$(git -C "$root" tag --points-at HEAD | grep -E '^v?[0-9]+\.' | head -n 1) || return 0
    version=$(sed -n 's/.*static let name = "\(.*\)"/\1/p' "$root/Sources/Foundation/Primitives/Identity/Release.swift")
    # Tags of Swift packages have three numbers.
    [[ "${tag#v}" == "$version" || "${tag#v}" == "$version".* ]] || {
        warn "This is $tag, but Release.name is $version."
        return 1
    }
}

run_examples() {
    local folder=$examples_folder martlet="${MARTLET_BINARY:-$release_binaries/martlet}" failed=0
    need_build_tools
    need_packages unicode-data
    [ -n "${MARTLET_BINARY:-}" ] || (build_release) || failed=1
    say "Building Examples as a package that depends on this one by a URL"
    diff >&2 <(swift_blocks "$root/docs/client.md") "$root/Examples/Sources/Guide/main.swift" || {
        warn "The program of docs/client.md is not Examples/Sources/Guide/main.swift."
        failed=1
    }
    diff >&2 <(swift_blocks "$root/docs/embedded.md") "$root/Examples/Sources/Embedded/main.swift" || {
        warn "The program of docs/embedded.md is not Examples/Sources/Embedded/main.swift."
        failed=1
    }
    check_version || failed=1
    if [ "$failed" -eq 0 ]; then
        { (build_examples "$folder") && check_examples "$folder" "$martlet"; } || failed=1
    fi
    part examples "$((1 - failed))" "$failed"
}
